import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.StringDeserializer;

/** The scenario of share groups. */
final class Queues {
    private static final int RECORDS = 40;
    /** The delivery counts of a record, by its number modulo 4. */
    private static final List<List<Integer>> COUNTS = List.of(List.of(1), List.of(1, 2), List.of(1), List.of(1, 2, 3));
    private final Map<Integer, List<Integer>> deliveries = new TreeMap<>();
    /** The poll after a renewal returns the same record again. */
    private boolean hasRenewed;

    static String run(Main.Env env) throws Exception {
        prepare(env);
        Queues scenario = new Queues();
        Map<Integer, List<Integer>> expected = new HashMap<>();
        for (int i = 0; i < RECORDS; i++) {
            expected.put(i, COUNTS.get(i % 4));
        }
        try (var a = consumer(env, "explicit", "record_limit"); var b = consumer(env, "explicit", "batch_optimized")) {
            Kit.until("all deliveries", () -> {
                scenario.poll(a);
                scenario.poll(b);
                return scenario.deliveries.values().stream().mapToInt(List::size).sum() >= RECORDS / 4 * 7;
            });
        }
        Kit.equal(scenario.deliveries, expected, "delivery counts");
        for (String last : List.of("implicit", "end")) {
            try (var producer = Kit.producer(env, Map.of()); var late = consumer(env, "implicit", "batch_optimized")) {
                new Kit.Sender(producer, env.runId()).send(0, last);
                List<String> values = new ArrayList<>();
                Kit.until("the record " + last, () -> {
                    late.poll(Kit.POLL).forEach(record -> values.add(record.value()));
                    return values.contains(last);
                });
                commit(late);
                Kit.equal(values, List.of(last), "records of a later member");
            }
        }
        return "";
    }

    private static void prepare(Main.Env env) throws Exception {
        Kit.create(env, env.runId(), 1);
        try (Admin admin = Kit.admin(env); var producer = Kit.producer(env, Map.of())) {
            var entries = Stream.of(new ConfigEntry("share.auto.offset.reset", "earliest"), new ConfigEntry("share.delivery.count.limit", "3"));
            var changes = entries.map(entry -> new AlterConfigOp(entry, AlterConfigOp.OpType.SET)).toList();
            admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.GROUP, env.runId() + "-g"), changes)).all().get();
            Kit.Sender sender = new Kit.Sender(producer, env.runId());
            sender.numbers(0, RECORDS, 1);
            sender.flush();
        }
    }

    private static KafkaShareConsumer<String, String> consumer(Main.Env env, String acknowledgement, String acquisition) {
        Map<String, Object> settings = Kit.security();
        settings.putAll(Map.of("bootstrap.servers", env.bootstrap(), "group.id", env.runId() + "-g", "fetch.max.wait.ms", 50,
            "max.poll.records", 7, "share.acknowledgement.mode", acknowledgement, "share.acquire.mode", acquisition));
        var consumer = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(env.runId()));
        return consumer;
    }

    private void poll(KafkaShareConsumer<String, String> consumer) {
        for (ConsumerRecord<String, String> record : consumer.poll(Kit.POLL)) {
            consumer.acknowledge(record, process(Integer.parseInt(record.value()), record.deliveryCount().orElseThrow()));
        }
        commit(consumer);
    }

    private AcknowledgeType process(int number, int count) {
        if (!hasRenewed) {
            hasRenewed = true;
            return AcknowledgeType.RENEW;
        }
        deliveries.computeIfAbsent(number, key -> new ArrayList<>()).add(count);
        if (number % 4 == 3 || (number % 4 == 1 && count == 1)) {
            return AcknowledgeType.RELEASE;
        }
        return number % 4 == 2 ? AcknowledgeType.REJECT : AcknowledgeType.ACCEPT;
    }

    private static void commit(KafkaShareConsumer<String, String> consumer) {
        consumer.commitSync().forEach((partition, error) -> Kit.check(error.isEmpty(), "acknowledgement: " + error));
    }
}
