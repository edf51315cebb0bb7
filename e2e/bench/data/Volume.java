import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * A producer and a tailing consumer, both at default settings. Arguments: BOOTSTRAP TOPIC BYTES BYTES_PER_SECOND, where
 * a rate of 0 is no limit. It prints "ready" and waits for a line. Then it produces until it has sent BYTES or another
 * line arrives, waits until the consumer has read everything, and prints "done NAME=NUMBER...".
 */
public final class Volume {
    private static final int RECORD_BYTES = 1000;
    /** The producer's default delivery timeout, after which a record fails. */
    private static final int MAX_MILLIS = 120_000;
    private static final long SILENCE_NANOS = Duration.ofSeconds(60).toNanos();

    /** The number of records for each latency in milliseconds. */
    private final long[] latencies = new long[MAX_MILLIS + 1];
    private final AtomicLong consumed = new AtomicLong();
    private long inFirstPartition;
    private volatile Exception failure;

    private Volume() { }

    public static void main(String[] arguments) throws Exception {
        Map<String, Object> settings = Map.of("bootstrap.servers", arguments[0]);
        String topic = arguments[1];
        long records = Long.parseLong(arguments[2]) / RECORD_BYTES;
        double rate = Double.parseDouble(arguments[3]) / RECORD_BYTES;
        BufferedReader lines = new BufferedReader(new InputStreamReader(System.in));
        Volume load = new Volume();
        load.startConsumer(arguments[0], topic);
        try (var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer())) {
            producer.partitionsFor(topic);
            System.out.println("ready");
            lines.readLine();
            CompletableFuture<String> stop = CompletableFuture.supplyAsync(() -> readLine(lines));
            long begun = System.nanoTime();
            long sent = load.produce(producer, topic, records, rate, stop);
            double seconds = (System.nanoTime() - begun) / 1e9;
            load.awaitConsumer(sent);
            System.out.println("done " + load.report(sent, seconds));
        } catch (Exception error) {
            System.out.println("error " + error.toString().replace('\n', ' '));
        }
        // The consumer's thread never ends.
        System.exit(0);
    }

    private static String readLine(BufferedReader lines) {
        try {
            return lines.readLine();
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
    }

    /** Returns once the consumer has its partitions and its positions. */
    private void startConsumer(String bootstrap, String topic) {
        Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap, "group.id", topic);
        var consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
        consumer.subscribe(List.of(topic));
        while (consumer.assignment().isEmpty()) {
            consumer.poll(Duration.ofMillis(100));
        }
        consumer.assignment().forEach(consumer::position);
        new Thread(() -> {
            try {
                while (true) {
                    consumed.addAndGet(consumer.poll(Duration.ofSeconds(1)).count());
                }
            } catch (RuntimeException error) {
                failure = error;
            }
        }).start();
    }

    private long produce(
            KafkaProducer<byte[], byte[]> producer, String topic, long records, double rate, CompletableFuture<?> stop)
            throws InterruptedException {
        byte[] value = new byte[RECORD_BYTES];
        new Random(1).nextBytes(value);
        long begun = System.nanoTime();
        long sent = 0;
        while (sent < records && !stop.isDone() && failure == null) {
            long now = System.nanoTime();
            // At a fixed rate, a record's latency counts from the time at which it was due.
            long due = rate > 0 ? begun + (long) (sent / rate * 1e9) : now;
            if (due > now) {
                Thread.sleep(1);
                continue;
            }
            producer.send(new ProducerRecord<>(topic, value), (metadata, error) -> acknowledge(due, metadata, error));
            sent++;
        }
        producer.flush();
        return sent;
    }

    private synchronized void acknowledge(long due, RecordMetadata metadata, Exception error) {
        if (error != null) {
            failure = error;
            return;
        }
        latencies[(int) Math.min((System.nanoTime() - due) / 1_000_000, MAX_MILLIS)]++;
        if (metadata.partition() == 0) {
            inFirstPartition++;
        }
    }

    private void awaitConsumer(long sent) throws Exception {
        long lastProgress = System.nanoTime();
        while (failure == null && consumed.get() < sent) {
            long before = consumed.get();
            Thread.sleep(50);
            if (consumed.get() > before) {
                lastProgress = System.nanoTime();
            } else if (System.nanoTime() - lastProgress > SILENCE_NANOS) {
                throw new IllegalStateException("the consumer has read only " + before + " of " + sent + " records");
            }
        }
        if (failure != null) {
            throw failure;
        }
    }

    private synchronized String report(long sent, double seconds) {
        return String.format(
                Locale.ROOT,
                "requests=%d records=%d bytes=%d seconds=%f p50=%d p99=%d in_first_partition=%d",
                sent, sent, sent * RECORD_BYTES, seconds, microsOf(sent / 2), microsOf(sent * 99 / 100), inFirstPartition);
    }

    /** The latency of the record with this rank, rounded up to a millisecond. */
    private long microsOf(long rank) {
        int millis = 0;
        long faster = latencies[0];
        while (faster <= rank && millis < MAX_MILLIS) {
            faster += latencies[++millis];
        }
        return (millis + 1) * 1000L;
    }
}
