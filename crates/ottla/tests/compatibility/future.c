// Loaded before libc: adds SECONDS_AHEAD to the wall clock of the broker that writes a fixture.
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t clock, struct timespec *time) {
    int result = syscall(SYS_clock_gettime, clock, time);
    if (result == 0 && clock == CLOCK_REALTIME) time->tv_sec += atoll(getenv("SECONDS_AHEAD"));
    return result;
}
