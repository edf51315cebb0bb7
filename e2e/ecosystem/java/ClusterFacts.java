import java.security.MessageDigest;
import java.util.HashMap;
import java.util.HashSet;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.ListShareGroupOffsetsSpec;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.GroupType;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.quota.ClientQuotaFilter;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/** What Kafka's consumer and admin client see of a cluster, as named facts. A copy must have the same facts as its source. */
class ClusterFacts {
    private static final List<String> TOPIC_KEYS = List.of("cleanup.policy", "compression.type", "delete.retention.ms",
            "max.message.bytes", "message.timestamp.type", "min.compaction.lag.ms", "retention.bytes", "retention.ms", "segment.ms");
    private static final List<String> GROUP_KEYS = List.of("consumer.session.timeout.ms", "share.auto.offset.reset");
    private static final int SEARCHED_TIMES = 12;

    private final ImportClient client;
    private final Admin admin;
    private final Map<String, Object> facts = new TreeMap<>();
    private final Map<TopicPartition, TreeSet<Long>> timestamps = new HashMap<>();

    ClusterFacts(ImportClient client, Admin admin) {
        this.client = client;
        this.admin = admin;
    }

    Map<String, Object> collect() throws Exception {
        facts.put("id of the cluster", admin.describeCluster().clusterId().get());
        var partitions = new HashSet<TopicPartition>();
        for (var topic : admin.describeTopics(admin.listTopics().names().get()).allTopicNames().get().values()) {
            facts.put("id of topic " + topic.name(), topic.topicId());
            addConfigs(new ConfigResource(ConfigResource.Type.TOPIC, topic.name()), TOPIC_KEYS);
            topic.partitions().forEach(each -> partitions.add(new TopicPartition(topic.name(), each.partition())));
        }
        addRecords(partitions, "read_uncommitted");
        addRecords(partitions, "read_committed");
        addGroups();
        admin.describeAcls(AclBindingFilter.ANY).values().get().forEach(acl -> facts.put("acl " + acl, "exists"));
        admin.describeClientQuotas(ClientQuotaFilter.all()).entities().get().forEach((entity, values) ->
                facts.put("quota " + new TreeMap<>(entity.entries()), new TreeMap<>(values)));
        return facts;
    }

    private void addConfigs(ConfigResource resource, List<String> keys) throws Exception {
        var config = admin.describeConfigs(Set.of(resource)).all().get().get(resource);
        keys.forEach(key -> facts.put("config " + resource.type() + " " + resource.name() + " " + key, config.get(key).value()));
    }

    private void addGroups() throws Exception {
        for (var group : admin.listGroups().all().get()) {
            String id = group.groupId();
            addConfigs(new ConfigResource(ConfigResource.Type.GROUP, id), GROUP_KEYS);
            if (group.type().orElseThrow() == GroupType.SHARE) {
                var starts = admin.listShareGroupOffsets(Map.of(id, new ListShareGroupOffsetsSpec())).all().get().get(id);
                starts.forEach((partition, start) -> facts.put("share " + id + " " + partition, start.startOffset()));
            } else {
                admin.listConsumerGroupOffsets(id).partitionsToOffsetAndMetadata().get().forEach((partition, offset) -> {
                    facts.put("offset " + id + " " + partition, offset.offset() + " " + offset.metadata());
                    facts.put("epoch " + id + " " + partition, offset.leaderEpoch().orElse(-1));
                });
            }
        }
    }

    private void addRecords(Set<TopicPartition> partitions, String isolation) throws Exception {
        var settings = client.settings(Map.of("isolation.level", isolation, "auto.offset.reset", "none"));
        try (var consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            consumer.assign(partitions);
            var ends = consumer.endOffsets(partitions);
            consumer.beginningOffsets(partitions).forEach((partition, start) -> {
                facts.put("bounds " + isolation + " " + partition, start + " " + ends.get(partition));
                consumer.seek(partition, start);
            });
            while (partitions.stream().anyMatch(partition -> consumer.position(partition) < ends.get(partition))) {
                for (var record : consumer.poll(ImportClient.POLL)) {
                    var partition = new TopicPartition(record.topic(), record.partition());
                    facts.put(isolation + " " + partition + " " + record.offset(), describe(record));
                    timestamps.computeIfAbsent(partition, key -> new TreeSet<>()).add(record.timestamp());
                }
            }
            for (int step = 0; step <= SEARCHED_TIMES; step++) {
                var times = searchedTimes(step);
                consumer.offsetsForTimes(times).forEach((partition, found) ->
                        facts.put("time " + isolation + " " + partition + " " + times.get(partition),
                                found == null ? "none" : found.offset() + " " + found.timestamp()));
            }
        }
    }

    /** The steps go from the earliest to the latest timestamp of each partition. Every second one is a millisecond before a record. */
    private Map<TopicPartition, Long> searchedTimes(int step) {
        var times = new HashMap<TopicPartition, Long>();
        timestamps.forEach((partition, all) ->
                times.put(partition, List.copyOf(all).get((all.size() - 1) * step / SEARCHED_TIMES) - step % 2));
        return times;
    }

    private static String describe(ConsumerRecord<byte[], byte[]> record) throws Exception {
        var text = new StringBuilder(show(record.key()) + " " + show(record.value()));
        text.append(" " + record.timestampType() + " " + record.timestamp());
        for (var header : record.headers()) {
            text.append(" " + header.key() + "=" + show(header.value()));
        }
        return text.toString();
    }

    private static String show(byte[] bytes) throws Exception {
        if (bytes == null) {
            return "null";
        }
        return "x" + HexFormat.of().formatHex(bytes.length <= 32 ? bytes : MessageDigest.getInstance("SHA-256").digest(bytes));
    }
}
