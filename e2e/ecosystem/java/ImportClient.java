import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewPartitionReassignment;
import org.apache.kafka.clients.consumer.CommitFailedException;
import org.apache.kafka.clients.consumer.ConsumerGroupMetadata;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.quota.ClientQuotaAlteration;
import org.apache.kafka.common.quota.ClientQuotaEntity;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Kafka's Java clients for the checks of the import, in one JVM. Each line of the input is `ADDRESS COMMAND ARGUMENT...`, where `-` is
 * null. The answer is any number of lines, and then the line `done`. The caller sets the deadlines. An exception ends the program.
 */
public class ImportClient {
    static final Duration POLL = Duration.ofMillis(100);
    private static final PrintStream ANSWERS = System.out;

    private final String address;
    private final Admin admin;
    private final Map<String, KafkaProducer<String, String>> producers = new HashMap<>();
    private final Map<String, KafkaConsumer<String, String>> consumers = new HashMap<>();

    private ImportClient(String address) {
        this.address = address;
        admin = Admin.create(settings(Map.of()));
    }

    public static void main(String[] arguments) throws Exception {
        System.setOut(System.err);
        var clients = new HashMap<String, ImportClient>();
        var input = new BufferedReader(new InputStreamReader(System.in));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            var words = new ArrayList<>(List.of(line.split(" ")));
            words.replaceAll(word -> word.equals("-") ? null : word);
            var client = clients.computeIfAbsent(words.remove(0), ImportClient::new);
            client.execute(words.remove(0), words.toArray(String[]::new));
            ANSWERS.println("done");
        }
    }

    Map<String, Object> settings(Map<String, Object> own) {
        var settings = new HashMap<>(own);
        settings.put("bootstrap.servers", address);
        settings.put("default.api.timeout.ms", 300_000);
        settings.put("fetch.max.wait.ms", 50);
        return settings;
    }

    private void execute(String command, String[] words) throws Exception {
        switch (command) {
            case "begin" -> producers.computeIfAbsent(words[0], this::producer).beginTransaction();
            case "send" -> producers.get(words[0]).send(new ProducerRecord<>(words[1], Integer.valueOf(words[2]), words[3], words[4]));
            case "send-offset" -> sendOffset(words[0], new TopicPartition(words[1], 0), Long.parseLong(words[2]));
            case "flush" -> producers.get(words[0]).flush();
            case "commit" -> producers.get(words[0]).commitTransaction();
            case "abort" -> producers.get(words[0]).abortTransaction();
            case "consume" -> consume(words[0], words[1], Integer.parseInt(words[2]));
            case "follow" -> follow(words[0], words[1], Integer.parseInt(words[2]));
            case "share" -> share(words[0], words[1], Integer.parseInt(words[2]));
            case "quota" -> setQuota(words[0], words[1], words[2], words[3] == null ? null : Double.valueOf(words[3]));
            case "move" -> move(new TopicPartition(words[0], Integer.parseInt(words[1])), Integer.parseInt(words[2]));
            case "describe" -> new ClusterFacts(this, admin).collect().forEach((name, value) -> ANSWERS.println(name + "\t" + value));
            case "groups" -> admin.listGroups().all().get().forEach(group ->
                    ANSWERS.println(group.groupId() + "\t" + group.groupState().orElseThrow()));
            default -> throw new IllegalArgumentException(command);
        }
    }

    private KafkaProducer<String, String> producer(String id) {
        var settings = settings(Map.of("transactional.id", id, "transaction.timeout.ms", 900_000, "max.block.ms", 300_000));
        var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
        producer.initTransactions();
        return producer;
    }

    /** The group has the name of the transactional id, and no members. */
    @SuppressWarnings("removal")
    private void sendOffset(String id, TopicPartition partition, long offset) {
        producers.get(id).sendOffsetsToTransaction(Map.of(partition, new OffsetAndMetadata(offset)), new ConsumerGroupMetadata(id));
    }

    /** Joins the group `java-PROTOCOL`, prints values, commits with leader epochs and metadata, and leaves. */
    private void consume(String protocol, String topic, int count) {
        var settings = settings(Map.of("group.id", "java-" + protocol, "group.protocol", protocol, "max.poll.records", 1,
                "enable.auto.commit", false, "auto.offset.reset", "earliest", "isolation.level", "read_committed"));
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(Set.of(topic));
            var offsets = new HashMap<TopicPartition, OffsetAndMetadata>();
            for (int remaining = count; remaining > 0;) {
                for (var record : consumer.poll(POLL)) {
                    ANSWERS.println(record.value());
                    var next = new OffsetAndMetadata(record.offset() + 1, record.leaderEpoch(), "after \u00e9 " + record.value());
                    offsets.put(new TopicPartition(topic, record.partition()), next);
                    remaining--;
                }
            }
            consumer.commitSync(offsets);
        }
    }

    /** Prints at least this many values and commits. The consumer stays in the group `running-PROTOCOL` for the next call. */
    private void follow(String protocol, String topic, int count) {
        var consumer = consumers.computeIfAbsent(protocol, unused -> {
            var settings = settings(Map.of("group.id", "running-" + protocol, "group.protocol", protocol,
                    "enable.auto.commit", false, "auto.offset.reset", "earliest"));
            var created = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
            created.subscribe(Set.of(topic));
            return created;
        });
        var values = new ArrayList<String>();
        while (true) {
            consumer.poll(POLL).forEach(record -> values.add(record.value()));
            if (values.size() >= count) {
                try {
                    consumer.commitSync();
                    break;
                } catch (CommitFailedException notAMember) {
                    // An import copies no members. The consumer joins again, and returns to the committed offsets.
                    values.clear();
                }
            }
        }
        values.forEach(ANSWERS::println);
    }

    /** Prints and accepts at least this many values as a member of a share group. */
    private void share(String group, String topic, int count) {
        var settings = settings(Map.of("group.id", group));
        try (var consumer = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(Set.of(topic));
            for (int remaining = count; remaining > 0;) {
                var records = consumer.poll(POLL);
                records.forEach(record -> ANSWERS.println(record.value()));
                remaining -= records.count();
            }
            for (var error : consumer.commitSync().values()) {
                if (error.isPresent()) {
                    throw error.get();
                }
            }
        }
    }

    private void setQuota(String type, String name, String key, Double value) throws Exception {
        var entity = new HashMap<String, String>();
        entity.put(type, name);
        var change = new ClientQuotaAlteration(new ClientQuotaEntity(entity), List.of(new ClientQuotaAlteration.Op(key, value)));
        admin.alterClientQuotas(List.of(change)).all().get();
    }

    /** Starts to make this node the only replica. */
    private void move(TopicPartition partition, int node) throws Exception {
        admin.alterPartitionReassignments(Map.of(partition, Optional.of(new NewPartitionReassignment(List.of(node))))).all().get();
    }
}
