import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.IntStream;
import java.util.stream.LongStream;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * A producer at a fixed rate and a tailing consumer, both at default settings. Arguments: BOOTSTRAP TOPIC PARTITIONS
 * BYTES_PER_SECOND. For each line on stdin it prints the latencies since the previous line, in microseconds from the
 * time at which a record was due.
 */
public final class Traffic {
    private static final int RECORD_BYTES = 1024;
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
        System.out.println("error " + error.toString().replace('\n', ' '));
        Runtime.getRuntime().halt(1);
    }

    private static void produce(Map<String, Object> settings, String topic, long bytesPerSecond) {
        try (var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer())) {
            producer.partitionsFor(topic);
            long intervalNanos = 1_000_000_000L * RECORD_BYTES / bytesPerSecond;
            for (long next = System.nanoTime(); ; next += intervalNanos) {
                long due = next;
                while (System.nanoTime() < due) {
                    LockSupport.parkNanos(1_000_000);
                }
                byte[] value = ByteBuffer.allocate(RECORD_BYTES).putLong(due).array();
                producer.send(new ProducerRecord<>(topic, value), (metadata, error) -> {
                    if (error != null) {
                        fail(error);
                    }
                    ACKNOWLEDGED.add(due);
                });
            }
        }
    }

    private static void tail(Map<String, Object> settings, String topic, int count) {
        List<TopicPartition> partitions = IntStream.range(0, count).mapToObj(index -> new TopicPartition(topic, index)).toList();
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

    public static void main(String[] arguments) throws IOException {
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> fail(error));
        Map<String, Object> settings = Map.of("bootstrap.servers", arguments[0]);
        new Thread(() -> tail(settings, arguments[1], Integer.parseInt(arguments[2]))).start();
        new Thread(() -> produce(settings, arguments[1], Long.parseLong(arguments[3]))).start();
        BufferedReader lines = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        while (lines.readLine() != null) {
            long[] acknowledged = ACKNOWLEDGED.take().sorted().toArray();
            long[] received = RECEIVED.take().sorted().toArray();
            System.out.println("done requests=" + acknowledged.length + p99("produce_p99", acknowledged) + p99("tail_p99", received));
        }
        Runtime.getRuntime().halt(0);
    }
}
