// Reads a backlog with librdkafka at its default settings, and prints one line of NAME=NUMBER words.
//   backlog consume HOST:PORT TOPIC PARTITIONS RECORDS   reads the first PARTITIONS partitions, and checks their offsets
//   backlog look-up HOST:PORT TOPIC PARTITIONS 0         finds their first records by timestamp
// With 0 records, `consume` reads until each partition has delivered a record that is less than two seconds old.
// The declarations are those of librdkafka's stable interface, so that only the library itself is needed.
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

typedef struct rd_kafka_s rd_kafka_t;
typedef struct rd_kafka_conf_s rd_kafka_conf_t;
typedef struct rd_kafka_list_s rd_kafka_list_t;
// Only the leading fields of these two.
typedef struct {
    char *topic;
    int32_t partition;
    int64_t offset;
} rd_kafka_position_t;
typedef struct {
    int err;
    void *topic;
    int32_t partition;
    void *payload;
    size_t length;
    void *key;
    size_t key_length;
    int64_t offset;
} rd_kafka_message_t;
rd_kafka_conf_t *rd_kafka_conf_new(void);
int rd_kafka_conf_set(rd_kafka_conf_t *, const char *, const char *, char *, size_t);
rd_kafka_t *rd_kafka_new(int, rd_kafka_conf_t *, char *, size_t);
rd_kafka_list_t *rd_kafka_topic_partition_list_new(int);
rd_kafka_position_t *rd_kafka_topic_partition_list_add(rd_kafka_list_t *, const char *, int32_t);
rd_kafka_position_t *rd_kafka_topic_partition_list_find(const rd_kafka_list_t *, const char *, int32_t);
int rd_kafka_assign(rd_kafka_t *, const rd_kafka_list_t *);
int rd_kafka_offsets_for_times(rd_kafka_t *, rd_kafka_list_t *, int);
rd_kafka_message_t *rd_kafka_consumer_poll(rd_kafka_t *, int);
int64_t rd_kafka_message_timestamp(const rd_kafka_message_t *, void *);
void rd_kafka_message_destroy(rd_kafka_message_t *);

enum { CONSUMER = 1, PATIENCE_MS = 60000, FRESH_MS = 2000 };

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

static rd_kafka_list_t *positions(const char *topic, int partitions, int64_t offset) {
    rd_kafka_list_t *list = rd_kafka_topic_partition_list_new(partitions);
    for (int partition = 0; partition < partitions; partition++)
        rd_kafka_topic_partition_list_add(list, topic, partition)->offset = offset;
    return list;
}

static int is_fresh(const rd_kafka_message_t *message) {
    struct timespec time;
    clock_gettime(CLOCK_REALTIME, &time);
    return time.tv_sec * 1000 + time.tv_nsec / 1000000 - rd_kafka_message_timestamp(message, NULL) < FRESH_MS;
}

static void consume(rd_kafka_t *client, const char *topic, int partitions, long records) {
    int64_t *next = calloc(partitions, sizeof *next);
    char *has_caught_up = calloc(partitions, 1);
    require(next && has_caught_up && !rd_kafka_assign(client, positions(topic, partitions, 0)), "the assignment failed");
    size_t bytes = 0;
    long seen = 0;
    for (int behind = partitions; records > 0 ? seen < records : behind > 0; seen++) {
        rd_kafka_message_t *message = rd_kafka_consumer_poll(client, PATIENCE_MS);
        require(message && !message->err, "no further record has arrived");
        require(message->offset == next[message->partition]++, "a record is out of order");
        bytes += message->length;
        if (records == 0 && !has_caught_up[message->partition] && is_fresh(message)) {
            has_caught_up[message->partition] = 1;
            behind--;
        }
        rd_kafka_message_destroy(message);
    }
    free(next);
    free(has_caught_up);
    printf("records=%ld bytes=%zu ", seen, bytes);
}

static void look_up(rd_kafka_t *client, const char *topic, int partitions) {
    rd_kafka_list_t *list = positions(topic, partitions, 1);
    require(!rd_kafka_offsets_for_times(client, list, PATIENCE_MS), "the lookup failed");
    for (int partition = 0; partition < partitions; partition++)
        require(rd_kafka_topic_partition_list_find(list, topic, partition)->offset == 0, "the lookup found another offset");
}

int main(int count, char **words) {
    require(count == 6, "usage: backlog consume|look-up HOST:PORT TOPIC PARTITIONS RECORDS");
    char why[256];
    char group[64];
    snprintf(group, sizeof group, "backlog-%.9f", now());
    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    require(!rd_kafka_conf_set(conf, "bootstrap.servers", words[2], why, sizeof why), why);
    require(!rd_kafka_conf_set(conf, "group.id", group, why, sizeof why), why);
    rd_kafka_t *client = rd_kafka_new(CONSUMER, conf, why, sizeof why);
    require(client != NULL, why);
    double begun = now();
    if (strcmp(words[1], "consume") == 0) consume(client, words[3], atoi(words[4]), atol(words[5]));
    else look_up(client, words[3], atoi(words[4]));
    double seconds = now() - begun;
    printf("requests=1 seconds=%.6f duration=%.6f\n", seconds, seconds);
    fflush(stdout);
    // Closing the client takes seconds.
    _Exit(0);
}
