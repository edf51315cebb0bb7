import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.LocalTime;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.ObjIntConsumer;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.DescribeConsumerGroupsOptions;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaFuture;
import org.apache.kafka.common.serialization.ByteArraySerializer;
import org.apache.kafka.common.serialization.StringDeserializer;

/** The workload with the Java client. ../../README.md describes the arguments and the activities. */
public final class Workload {
    static final int PARTITIONS = 3;

    final String name;
    final String input;
    final String output;
    private final String bootstrap;
    private final List<String> activities;
    private final int workers;
    private final byte[] key;
    private final long pauseMillis;
    private volatile boolean isStopping;

    interface Action {
        void run() throws Exception;
    }

    Workload(String[] arguments) {
        bootstrap = arguments[0];
        name = arguments[1];
        input = name + "-input";
        output = name + "-output";
        activities = List.of(arguments[2].split(","));
        workers = Integer.parseInt(arguments[3]);
        key = new byte[Integer.parseInt(arguments[4])];
        pauseMillis = Long.parseLong(arguments[5]);
    }

    public static void main(String[] arguments) throws IOException {
        new Workload(arguments).run(Transactions::startWorker);
    }

    /** Runs the activities until stdin closes. The argument starts the pipeline's worker with a given number. */
    void run(ObjIntConsumer<Workload> startWorker) throws IOException {
        for (String activity : activities) {
            switch (activity) {
                case "produce" -> new Thread(this::produce).start();
                case "consume" -> consume(activity, input);
                case "quiet" -> consume(activity, "quiet");
                case "transaction" -> Transactions.startWithoutInput(this);
                case "pipeline" -> {
                    for (int number = 0; number < workers; number++) {
                        startWorker.accept(this, number);
                    }
                }
                case "admin" -> administer();
                default -> throw new IllegalArgumentException(activity);
            }
        }
        System.in.read();
        isStopping = true;
        System.in.readAllBytes();
        Runtime.getRuntime().halt(0);
    }

    /** Runs the action in a thread until the process ends, whether or not it fails. */
    static void repeat(String title, long pauseMillis, Action action) {
        new Thread(() -> {
            while (true) {
                try {
                    Thread.sleep(pauseMillis);
                    action.run();
                } catch (Exception error) {
                    System.err.println(LocalTime.now() + " " + title + ": " + error);
                }
            }
        }).start();
    }

    /** Prints the line for an error, with the class of its root cause. */
    static void reportError(String word, Throwable error) {
        Throwable cause = error;
        while (cause.getCause() != null) {
            cause = cause.getCause();
        }
        System.err.println(LocalTime.now() + " " + word + ": " + cause);
        System.out.println(word + " " + cause.getClass().getSimpleName());
    }

    static byte[] bytes(String text) {
        return text.getBytes(StandardCharsets.UTF_8);
    }

    Map<String, Object> settings(Map<String, Object> further) {
        Map<String, Object> settings = new HashMap<>(further);
        settings.put("bootstrap.servers", bootstrap);
        return settings;
    }

    KafkaProducer<byte[], byte[]> producer(Map<String, Object> further) {
        return new KafkaProducer<>(settings(further), new ByteArraySerializer(), new ByteArraySerializer());
    }

    KafkaConsumer<String, String> consumer(String activity, Map<String, Object> further) {
        Map<String, Object> settings = settings(further);
        settings.putAll(Map.of("group.id", name + "-" + activity, "auto.offset.reset", "earliest"));
        settings.put("client.rack", System.getenv().getOrDefault("WORKLOAD_RACK", ""));
        return new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
    }

    private void produce() {
        try (var producer = producer(Map.of())) {
            for (int number = 0; !isStopping; number++) {
                for (int partition = 0; partition < PARTITIONS; partition++) {
                    send(producer, partition, String.valueOf(number));
                }
                Thread.sleep(activities.contains("pipeline") ? ThreadLocalRandom.current().nextLong(2 * pauseMillis) : pauseMillis);
            }
        } catch (InterruptedException error) {
            throw new IllegalStateException(error);
        }
        System.out.println("flushed");
    }

    private void send(KafkaProducer<byte[], byte[]> producer, int partition, String value) {
        long begun = System.nanoTime();
        producer.send(new ProducerRecord<>(input, partition, key, bytes(value)), (sent, error) -> {
            if (error == null) {
                System.out.println("produce " + partition + " " + value + " " + (System.nanoTime() - begun) / 1_000_000);
            } else {
                reportError("failed", error);
            }
        });
    }

    private void consume(String activity, String topic) {
        var consumer = consumer(activity, Map.of());
        consumer.subscribe(List.of(topic));
        repeat(activity, 10, () -> {
            for (var record : consumer.poll(Duration.ofSeconds(1))) {
                System.out.println(activity + " " + record.partition() + " " + record.value());
            }
        });
    }

    // The successor of listConsumerGroups is missing from the older versions.
    @SuppressWarnings("removal")
    private void administer() {
        Admin admin = Admin.create(settings(Map.of()));
        repeat("admin", 1000, () -> {
            var topics = admin.describeTopics(List.of(input));
            // Version 3.0 lacks this method. It must compile the program, but never runs this activity.
            ((KafkaFuture<?>) topics.getClass().getMethod("allTopicNames").invoke(topics)).get();
            admin.listConsumerGroups().all().get();
            var options = new DescribeConsumerGroupsOptions().timeoutMs(5000);
            admin.describeConsumerGroups(List.of(name + "-consume"), options).all().get();
            System.out.println("admin");
        });
    }
}
