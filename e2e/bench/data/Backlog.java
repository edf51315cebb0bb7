import java.time.Duration;
import java.util.BitSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.stream.IntStream;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/**
 * Reads a backlog at default settings, and checks its offsets. Arguments: BOOTSTRAP TOPIC PARTITIONS RECORDS. With 0
 * records, it reads until each partition has delivered a record that is less than two seconds old.
 */
public final class Backlog {
    private static final long FRESH_MILLIS = 2000;
    private static final long SILENCE_NANOS = Duration.ofSeconds(60).toNanos();

    private Backlog() { }

    public static void main(String[] arguments) {
        long[] next = new long[Integer.parseInt(arguments[2])];
        long wanted = Long.parseLong(arguments[3]);
        List<TopicPartition> partitions =
                IntStream.range(0, next.length).mapToObj(index -> new TopicPartition(arguments[1], index)).toList();
        Map<String, Object> settings = Map.of("bootstrap.servers", arguments[0]);
        try (var consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            long begun = System.nanoTime();
            consumer.assign(partitions);
            consumer.seekToBeginning(partitions);
            long records = 0;
            long bytes = 0;
            long lastRecord = begun;
            BitSet caughtUp = new BitSet();
            while (wanted > 0 ? records < wanted : caughtUp.cardinality() < next.length) {
                long before = records;
                for (ConsumerRecord<byte[], byte[]> record : consumer.poll(Duration.ofSeconds(1))) {
                    if (record.offset() != next[record.partition()]++) {
                        throw new IllegalStateException("a record is out of order: " + record);
                    }
                    records++;
                    bytes += record.value().length;
                    if (wanted == 0 && System.currentTimeMillis() - record.timestamp() < FRESH_MILLIS) {
                        caughtUp.set(record.partition());
                    }
                }
                if (records > before) {
                    lastRecord = System.nanoTime();
                } else if (System.nanoTime() - lastRecord > SILENCE_NANOS) {
                    throw new IllegalStateException("no record has arrived for a minute: the load may have failed");
                }
            }
            double seconds = (System.nanoTime() - begun) / 1e9;
            System.out.printf(
                    Locale.ROOT, "requests=1 records=%d bytes=%d seconds=%f duration=%f%n", records, bytes, seconds, seconds);
        }
    }
}
