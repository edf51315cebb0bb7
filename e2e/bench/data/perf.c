// Produces with librdkafka as fast as it goes: one run, one line of NAME=NUMBER words on stdout.
//   perf HOST:PORT TOPIC RECORD_BYTES MILLISECONDS [SETTING=VALUE...]
// All other settings of the producer are defaults. The clock starts when a first record has been
// acknowledged, and stops when the last one has.
// The few functions of librdkafka's stable C interface that are used are declared here, so that only the library itself is needed.
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <time.h>

typedef struct rd_kafka_s rd_kafka_t;
typedef struct rd_kafka_conf_s rd_kafka_conf_t;
typedef struct rd_kafka_topic_s rd_kafka_topic_t;
typedef struct {
    int err;
    rd_kafka_topic_t *topic;
    int32_t partition;
    void *payload;
    size_t length;
    void *key;
    size_t key_length;
    int64_t offset;
    void *opaque;
} rd_kafka_message_t;
rd_kafka_conf_t *rd_kafka_conf_new(void);
int rd_kafka_conf_set(rd_kafka_conf_t *, const char *, const char *, char *, size_t);
void rd_kafka_conf_set_dr_msg_cb(rd_kafka_conf_t *, void (*)(rd_kafka_t *, const rd_kafka_message_t *, void *));
rd_kafka_t *rd_kafka_new(int, rd_kafka_conf_t *, char *, size_t);
rd_kafka_topic_t *rd_kafka_topic_new(rd_kafka_t *, const char *, void *);
int rd_kafka_produce(rd_kafka_topic_t *, int32_t, int, void *, size_t, const void *, size_t, void *);
int rd_kafka_poll(rd_kafka_t *, int);
int64_t rd_kafka_message_latency(const rd_kafka_message_t *);

enum { PRODUCER = 0, ANY_PARTITION = -1, COPY = 2, PATIENCE_SECONDS = 60 };
// The latency of one record in SAMPLING is kept.
enum { SAMPLING = 100, MAX_SAMPLES = 10000000 };

static long delivered, failed, samples;
static uint32_t latency_micros[MAX_SAMPLES];

static double now(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return time.tv_sec + time.tv_nsec / 1e9;
}

static double cpu_seconds(void) {
    struct rusage used;
    getrusage(RUSAGE_SELF, &used);
    return used.ru_utime.tv_sec + used.ru_stime.tv_sec + (used.ru_utime.tv_usec + used.ru_stime.tv_usec) / 1e6;
}

static void report(rd_kafka_t *client, const rd_kafka_message_t *message, void *opaque) {
    (void)client, (void)opaque;
    if (message->err) failed++;
    else if (++delivered % SAMPLING == 0 && samples < MAX_SAMPLES) latency_micros[samples++] = rd_kafka_message_latency(message);
}

static int by_size(const void *a, const void *b) {
    uint32_t one = *(const uint32_t *)a, other = *(const uint32_t *)b;
    return (one > other) - (one < other);
}

static rd_kafka_t *open_producer(const char *broker, char **settings) {
    char why[256] = "a setting is not NAME=VALUE";
    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    rd_kafka_conf_set_dr_msg_cb(conf, report);
    int bad = rd_kafka_conf_set(conf, "bootstrap.servers", broker, why, sizeof why)
        || rd_kafka_conf_set(conf, "log_level", "2", why, sizeof why);
    for (; !bad && *settings; settings++) {
        char *equals = strchr(*settings, '=');
        if (equals) *equals = 0;
        bad = !equals || rd_kafka_conf_set(conf, *settings, equals + 1, why, sizeof why);
    }
    rd_kafka_t *client = bad ? NULL : rd_kafka_new(PRODUCER, conf, why, sizeof why);
    if (!client) fprintf(stderr, "client: %s\n", why);
    return client;
}

// Returns whether all records that were sent have been delivered.
static int await_reports(rd_kafka_t *client, long sent) {
    double deadline = now() + PATIENCE_SECONDS;
    while (delivered + failed < sent && now() < deadline) rd_kafka_poll(client, 10);
    if (delivered < sent) fprintf(stderr, "%ld of %ld records were delivered, %ld failed\n", delivered, sent, failed);
    return delivered == sent;
}

static int produce(const char *broker, const char *topic, size_t size, double seconds, char **settings) {
    rd_kafka_t *client = open_producer(broker, settings);
    char *value = malloc(size);
    if (!client || !value) return 1;
    rd_kafka_topic_t *handle = rd_kafka_topic_new(client, topic, NULL);
    for (size_t i = 0; i < size; i++) value[i] = i % 2 ? 'x' : rand();
    if (rd_kafka_produce(handle, ANY_PARTITION, COPY, value, size, NULL, 0, NULL) || !await_reports(client, 1)) return 1;

    delivered = 0;
    long sent = 0;
    double begun = now(), cpu_before = cpu_seconds();
    while (now() < begun + seconds) {
        int is_full = 0;
        for (int i = 0; i < 1000 && !is_full; i++) {
            is_full = rd_kafka_produce(handle, ANY_PARTITION, COPY, value, size, NULL, 0, NULL) != 0;
            sent += !is_full;
        }
        rd_kafka_poll(client, is_full ? 10 : 0);
    }
    if (!await_reports(client, sent)) return 1;
    double elapsed = now() - begun, cpu = cpu_seconds() - cpu_before;

    qsort(latency_micros, samples, sizeof *latency_micros, by_size);
    printf("seconds=%.6f requests=%ld records=%ld bytes=%.0f p50=%u p99=%u client_cpu=%.3f\n", elapsed, sent, sent,
           (double)sent * size, latency_micros[samples / 2], latency_micros[samples * 99 / 100], cpu);
    return 0;
}

int main(int count, char **words) {
    int outcome = 1;
    if (count >= 5) outcome = produce(words[1], words[2], atol(words[3]), atol(words[4]) / 1e3, words + 5);
    else fprintf(stderr, "usage: perf HOST:PORT TOPIC RECORD_BYTES MILLISECONDS [SETTING=VALUE...]\n");
    fflush(stdout);
    // Everything is measured; shutting the client down takes seconds and tells nothing.
    _Exit(outcome);
}
