/* Loaded before libc: loses one write to the log, and reports that as Linux reports a writeback error, which is once for
 * each descriptor. It arranges for the thread that writes zeros to sync first.
 *
 * WRITEBACK names a file. Once that exists, the next sync of zeros removes it, and waits for a write that contains LOST.
 * That write is dropped. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/types.h>
#include <unistd.h>

#define LOST "this record never reaches the device"

/* Where this thread has just written zeros, or 0. */
static _Thread_local off64_t zeros_at;
static _Atomic off64_t log_end;
static _Thread_local int wrote_lost;
static atomic_int is_lost;
/* The descriptor that has reported the error to the thread of the zeros. */
static atomic_int reported_by = -1;
static atomic_int writer_has_synced;

static void pause_briefly(void) { usleep(1000); }

ssize_t pwrite64(int file, const void *bytes, size_t count, off64_t at)
{
    static const char zeros[4096];
    ssize_t (*next)(int, const void *, size_t, off64_t) = dlsym(RTLD_NEXT, "pwrite64");
    zeros_at = count > sizeof zeros && !memcmp(bytes, zeros, sizeof zeros) ? at : 0;
    if (!zeros_at)
        log_end = at + count;
    if (!memmem(bytes, count, LOST, strlen(LOST)))
        return next(file, bytes, count, at);
    wrote_lost = 1;
    is_lost = 1;
    return count;
}

int fdatasync(int file)
{
    int (*next)(int) = dlsym(RTLD_NEXT, "fdatasync");
    /* The writer would wait for zeros that are directly ahead of it. */
    if (zeros_at > log_end + (256 << 10) && unlink(getenv("WRITEBACK")) == 0) {
        while (!is_lost)
            pause_briefly();
        reported_by = file;
        /* This thread is slow to act on the error, so that only the writer's own sync can save the record. */
        while (!writer_has_synced)
            pause_briefly();
        sleep(1);
        errno = ENOSPC;
        return -1;
    }
    if (wrote_lost) {
        wrote_lost = 0;
        while (reported_by < 0)
            pause_briefly();
        writer_has_synced = 1;
        if (reported_by != file) {
            errno = ENOSPC;
            return -1;
        }
    }
    return next(file);
}
