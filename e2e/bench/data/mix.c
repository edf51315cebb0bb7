// The librdkafka producers of a mix. They run until the process is killed, or a record fails.
//   mix HOST:PORT [TOPIC RECORDS_PER_SECOND FEATURES]...
// The features may contain "lz4" and "keys"; everything else is at its default.
// The declarations are those of librdkafka's stable interface, so that only the library itself is needed.
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

typedef struct rd_kafka_s rd_kafka_t;
typedef struct rd_kafka_conf_s rd_kafka_conf_t;
typedef struct rd_kafka_topic_s rd_kafka_topic_t;
// Only its leading field.
typedef struct {
    int err;
} rd_kafka_message_t;
rd_kafka_conf_t *rd_kafka_conf_new(void);
int rd_kafka_conf_set(rd_kafka_conf_t *, const char *, const char *, char *, size_t);
void rd_kafka_conf_set_dr_msg_cb(rd_kafka_conf_t *, void (*)(rd_kafka_t *, const rd_kafka_message_t *, void *));
rd_kafka_t *rd_kafka_new(int, rd_kafka_conf_t *, char *, size_t);
rd_kafka_topic_t *rd_kafka_topic_new(rd_kafka_t *, const char *, void *);
int rd_kafka_produce(rd_kafka_topic_t *, int32_t, int, void *, size_t, const void *, size_t, void *);
int rd_kafka_poll(rd_kafka_t *, int);

enum { PRODUCER = 0, ANY_PARTITION = -1, RECORD_BYTES = 1000, KEYS = 20000, MAX_PRODUCERS = 64 };
// Enough different values that no batch can be compressed.
enum { VALUES = 1024 };

typedef struct {
    rd_kafka_t *client;
    rd_kafka_topic_t *topic;
    double rate;
    int has_keys;
    long sent;
} producer_t;

static unsigned char values[VALUES][RECORD_BYTES];

static double now(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return time.tv_sec + time.tv_nsec / 1e9;
}

static void require(int holds, const char *otherwise) {
    if (holds) return;
    fprintf(stderr, "%s\n", otherwise);
    _Exit(1);
}

static void report(rd_kafka_t *client, const rd_kafka_message_t *message, void *opaque) {
    (void)client, (void)opaque;
    require(!message->err, "a record was not delivered");
}

static producer_t open_producer(const char *broker, char **words) {
    char why[256];
    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    rd_kafka_conf_set_dr_msg_cb(conf, report);
    require(!rd_kafka_conf_set(conf, "bootstrap.servers", broker, why, sizeof why), why);
    if (strstr(words[2], "lz4")) require(!rd_kafka_conf_set(conf, "compression.type", "lz4", why, sizeof why), why);
    rd_kafka_t *client = rd_kafka_new(PRODUCER, conf, why, sizeof why);
    require(client != NULL, why);
    rd_kafka_topic_t *topic = rd_kafka_topic_new(client, words[0], NULL);
    return (producer_t){client, topic, atof(words[1]), strstr(words[2], "keys") != NULL, 0};
}

// Stops early if the producer's queue is full.
static void send_due(producer_t *producer, double seconds) {
    for (; producer->sent < seconds * producer->rate; producer->sent++) {
        int64_t key = random() % KEYS;
        void *value = values[producer->sent % VALUES];
        size_t key_bytes = producer->has_keys ? sizeof key : 0;
        if (rd_kafka_produce(producer->topic, ANY_PARTITION, 0, value, RECORD_BYTES, key_bytes ? &key : NULL, key_bytes, NULL)) break;
    }
    rd_kafka_poll(producer->client, 0);
}

int main(int count, char **words) {
    int topics = (count - 2) / 3;
    require(count % 3 == 2 && topics <= MAX_PRODUCERS, "usage: mix HOST:PORT [TOPIC RECORDS_PER_SECOND FEATURES]...");
    for (size_t at = 0; at < sizeof values; at++) values[at / RECORD_BYTES][at % RECORD_BYTES] = random();
    producer_t producers[MAX_PRODUCERS];
    for (int next = 0; next < topics; next++) producers[next] = open_producer(words[1], words + 2 + 3 * next);
    for (double begun = now();; usleep(1000)) {
        for (int next = 0; next < topics; next++) send_due(&producers[next], now() - begun);
    }
}
