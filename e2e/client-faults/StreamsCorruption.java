import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.GroupState;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.errors.TaskCorruptedException;
import org.apache.kafka.streams.processor.TaskId;

/**
 * BOOTSTRAP provoke|control: prints whether Kafka Streams with exactly_once_v2 `loses` or `keeps` the output of one task when
 * another task of the same thread is reported as corrupted. With `provoke`, this happens during a rebalance.
 */
public final class StreamsCorruption {
    private static final int ORDERS = 8;
    private static final Duration PATIENCE = Duration.ofMinutes(3);
    private static final Set<String> PROCESSED = ConcurrentHashMap.newKeySet();
    private static final CompletableFuture<Void> UNBLOCK = new CompletableFuture<>();

    private StreamsCorruption() {}

    public static void main(String[] arguments) {
        try {
            System.out.println(run(arguments[0], "corruption-" + arguments[1], arguments[1].equals("provoke")));
            Runtime.getRuntime().halt(0);
        } catch (Exception failure) {
            failure.printStackTrace();
            Runtime.getRuntime().halt(1);
        }
    }

    private static String run(String bootstrap, String name, boolean rebalances) throws Exception {
        Map<String, Object> cluster = Map.of("bootstrap.servers", bootstrap);
        Admin admin = Admin.create(cluster);
        admin.createTopics(List.of(new NewTopic(name, 4, (short) 1), new NewTopic(name + "-out", 1, (short) 1))).all().get();
        var producer = new KafkaProducer<>(cluster, new StringSerializer(), new StringSerializer());
        KafkaStreams streams = start(bootstrap, name);
        await("two tasks for each thread", () -> partitionsByThread(streams).size() == 2);
        List<List<Integer>> threads = partitionsByThread(streams);
        int healthy = threads.get(0).get(0);
        if (rebalances) {
            // A thread that does not poll keeps the rebalance from ending. The other thread continues to process.
            process(producer, name, threads.get(1).get(0), "block");
            streams.addStreamThread();
            await("a rebalance", () ->
                admin.describeConsumerGroups(List.of(name)).all().get().get(name).groupState() == GroupState.PREPARING_REBALANCE);
            // Many heartbeats, so that the other thread has noticed it.
            Thread.sleep(5000);
        }
        for (int order = 0; order < ORDERS; order++) {
            process(producer, name, healthy, "order " + order);
        }
        process(producer, name, threads.get(0).get(1), "corrupt " + threads.get(0).get(1));
        UNBLOCK.complete(null);
        process(producer, name, healthy, "end");
        long orders = committedOutput(bootstrap, name + "-out").stream().filter(value -> value.startsWith("order")).count();
        System.err.println(orders + " of " + ORDERS + " orders are in the output");
        return orders == ORDERS ? "keeps" : orders < ORDERS ? "loses" : "duplicates";
    }

    private static KafkaStreams start(String bootstrap, String name) {
        Properties settings = new Properties();
        settings.put("bootstrap.servers", bootstrap);
        settings.put("application.id", name);
        settings.put("state.dir", "target/e2e/streams/" + name);
        settings.put("processing.guarantee", "exactly_once_v2");
        settings.put("num.stream.threads", 2);
        settings.put("default.key.serde", Serdes.StringSerde.class);
        settings.put("default.value.serde", Serdes.StringSerde.class);
        settings.put("consumer.heartbeat.interval.ms", 200);
        // No transaction ends by a timeout.
        settings.put("producer.transaction.timeout.ms", 600_000);
        StreamsBuilder builder = new StreamsBuilder();
        builder.<String, String>stream(name).peek((key, value) -> obey(value)).to(name + "-out");
        KafkaStreams streams = new KafkaStreams(builder.build(), settings);
        streams.start();
        return streams;
    }

    /** Kafka Streams throws the same exception for a task that has the stores of a killed instance. */
    private static void obey(String value) {
        boolean isFirstTime = PROCESSED.add(value);
        if (value.equals("block")) {
            UNBLOCK.join();
        } else if (isFirstTime && value.startsWith("corrupt ")) {
            throw new TaskCorruptedException(Set.of(new TaskId(0, Integer.parseInt(value.split(" ")[1]))));
        }
    }

    /** Of the running threads with two tasks. */
    private static List<List<Integer>> partitionsByThread(KafkaStreams streams) {
        return streams.metadataForLocalThreads().stream()
            .filter(thread -> thread.threadState().equals("RUNNING") && thread.activeTasks().size() == 2)
            .map(thread -> thread.activeTasks().stream().map(task -> task.taskId().partition()).toList())
            .toList();
    }

    private static void process(KafkaProducer<String, String> producer, String topic, int partition, String value) throws Exception {
        producer.send(new ProducerRecord<>(topic, partition, null, value)).get();
        await(value, () -> PROCESSED.contains(value));
    }

    private static List<String> committedOutput(String bootstrap, String topic) throws Exception {
        Map<String, Object> settings =
            Map.of("bootstrap.servers", bootstrap, "isolation.level", "read_committed", "auto.offset.reset", "earliest");
        var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        consumer.assign(List.of(new TopicPartition(topic, 0)));
        List<String> values = new ArrayList<>();
        await("the end of the output", () -> {
            consumer.poll(Duration.ofMillis(100)).forEach(record -> values.add(record.value()));
            return values.contains("end");
        });
        return values;
    }

    private static void await(String what, Callable<Boolean> condition) throws Exception {
        long deadline = System.nanoTime() + PATIENCE.toNanos();
        while (!condition.call()) {
            if (System.nanoTime() > deadline) {
                throw new IllegalStateException("waited in vain for " + what);
            }
            Thread.sleep(50);
        }
    }
}
