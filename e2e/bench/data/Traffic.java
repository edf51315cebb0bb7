import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.locks.LockSupport;
import java.util.function.LongConsumer;
import java.util.stream.IntStream;
import java.util.stream.LongStream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * Writes a topic at a fixed rate, and measures what other clients notice: a producer and a tailing consumer of a second
 * topic, both at default settings. Arguments: BOOTSTRAP TOPIC BYTES_PER_SECOND. For each line on stdin it prints their
 * latencies since the previous line, in microseconds from the time at which a record was due.
 */
public final class Traffic {
    /** Large records keep this program from taking the cores of the brokers. */
    private static final int LOAD_RECORD_BYTES = 16_000;
    /** A load that is further behind its schedule does not arrive at the stated rate. */
    private static final Duration MAX_LOAD_DELAY = Duration.ofSeconds(10);
    private static final String OTHER_TOPIC = "other";
    private static final int OTHER_PARTITIONS = 6;
    private static final int OTHER_RECORD_BYTES = 1024;
    private static final int OTHER_RECORDS_PER_SECOND = 200;
    private static final Latencies ACKNOWLEDGED = new Latencies();
    private static final Latencies RECEIVED = new Latencies();

    private Traffic() { }

    private static final class Latencies {
        private LongStream.Builder micros = LongStream.builder();

        synchronized void add(long dueNanos) {
            micros.add((System.nanoTime() - dueNanos) / 1000);
        }

        synchronized LongStream take() {
            LongStream taken = micros.build();
            micros = LongStream.builder();
            return taken;
        }
    }

    private static void fail(Throwable error) {
        error.printStackTrace();
        System.out.println("error " + error.toString().replace('\n', ' '));
        Runtime.getRuntime().halt(1);
    }

    private static void produce(Map<String, Object> settings, String topic, int recordBytes, long perSecond, LongConsumer onAcknowledged) {
        try (var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer())) {
            int partitions = producer.partitionsFor(topic).size();
            long start = System.nanoTime();
            for (long count = 0; ; count++) {
                long due = start + count * 1_000_000_000L / perSecond;
                while (System.nanoTime() < due) {
                    LockSupport.parkNanos(5_000_000);
                }
                byte[] value = ByteBuffer.allocate(recordBytes).putLong(due).array();
                producer.send(new ProducerRecord<>(topic, (int) (count % partitions), null, value), (metadata, error) -> {
                    if (error != null) {
                        fail(error);
                    }
                    onAcknowledged.accept(due);
                });
            }
        }
    }

    /** The settings are those that docs/guide/performance.md recommends for a bucket. */
    private static void load(String bootstrap, String topic, long bytesPerSecond) {
        Map<String, Object> settings = Map.of(
                "bootstrap.servers", bootstrap, "batch.size", 256 << 10, "linger.ms", 100,
                "max.request.size", 8 << 20, "buffer.memory", 128 << 20);
        produce(settings, topic, LOAD_RECORD_BYTES, bytesPerSecond / LOAD_RECORD_BYTES, due -> {
            if (System.nanoTime() - due > MAX_LOAD_DELAY.toNanos()) {
                fail(new IllegalStateException("the load is more than " + MAX_LOAD_DELAY.toSeconds() + " s behind its schedule"));
            }
        });
    }

    private static void tail(Map<String, Object> settings) {
        List<TopicPartition> partitions =
                IntStream.range(0, OTHER_PARTITIONS).mapToObj(index -> new TopicPartition(OTHER_TOPIC, index)).toList();
        try (var consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            consumer.assign(partitions);
            consumer.seekToBeginning(partitions);
            while (true) {
                for (ConsumerRecord<byte[], byte[]> record : consumer.poll(Duration.ofSeconds(1))) {
                    RECEIVED.add(ByteBuffer.wrap(record.value()).getLong());
                }
            }
        }
    }

    private static String p99(String name, long[] sorted) {
        return sorted.length == 0 ? "" : " " + name + "=" + sorted[(int) (sorted.length * 0.99)];
    }

    public static void main(String[] arguments) throws IOException, ExecutionException, InterruptedException {
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> fail(error));
        Map<String, Object> settings = Map.of("bootstrap.servers", arguments[0]);
        try (Admin admin = Admin.create(settings)) {
            admin.createTopics(List.of(new NewTopic(OTHER_TOPIC, Optional.of(OTHER_PARTITIONS), Optional.empty()))).all().get();
        }
        new Thread(() -> load(arguments[0], arguments[1], Long.parseLong(arguments[2]))).start();
        new Thread(() -> tail(settings)).start();
        new Thread(() -> produce(settings, OTHER_TOPIC, OTHER_RECORD_BYTES, OTHER_RECORDS_PER_SECOND, ACKNOWLEDGED::add)).start();
        BufferedReader lines = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        while (lines.readLine() != null) {
            long[] acknowledged = ACKNOWLEDGED.take().sorted().toArray();
            long[] received = RECEIVED.take().sorted().toArray();
            System.out.println("done requests=" + acknowledged.length + p99("produce_p99", acknowledged) + p99("tail_p99", received));
        }
        Runtime.getRuntime().halt(0);
    }
}
