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
 * A producer and a tailing consumer, both at default settings. Arguments: BOOTSTRAP TOPICS BYTES BYTES_PER_SECOND
 * RECORD_BYTES. The topics are separated by commas and get the records in turn, and a rate of 0 is no limit. It prints
 * "ready" and waits for a line. Then it produces until it has sent BYTES or another line arrives, waits until the
 * consumer has read everything, and prints "done NAME=NUMBER...".
 */
public final class Volume {
    /** The producer's default delivery timeout, after which a record fails. */
    private static final int MAX_MILLIS = 120_000;
    private static final long SILENCE_NANOS = Duration.ofSeconds(60).toNanos();

    /** The number of records for each latency in milliseconds. */
    private final long[] latencies = new long[MAX_MILLIS + 1];
    private final AtomicLong consumed = new AtomicLong();
    private final int recordBytes;
    private long inFirstPartition;
    private volatile Exception failure;

    private Volume(int recordBytes) {
        this.recordBytes = recordBytes;
    }

    public static void main(String[] arguments) throws Exception {
        Map<String, Object> settings = Map.of("bootstrap.servers", arguments[0]);
        List<String> topics = List.of(arguments[1].split(","));
        int recordBytes = Integer.parseInt(arguments[4]);
        long records = Long.parseLong(arguments[2]) / recordBytes;
        double rate = Double.parseDouble(arguments[3]) / recordBytes;
        BufferedReader lines = new BufferedReader(new InputStreamReader(System.in));
        Volume load = new Volume(recordBytes);
        load.startConsumer(arguments[0], topics);
        try (var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer())) {
            topics.forEach(producer::partitionsFor);
            System.out.println("ready");
            lines.readLine();
            CompletableFuture<String> stop = CompletableFuture.supplyAsync(() -> readLine(lines));
            long begun = System.nanoTime();
            long sent = load.produce(producer, topics, records, rate, stop);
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
    private void startConsumer(String bootstrap, List<String> topics) {
        Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap, "group.id", topics.get(0));
        var consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
        consumer.subscribe(topics);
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
            KafkaProducer<byte[], byte[]> producer, List<String> topics, long records, double rate,
            CompletableFuture<?> stop) throws InterruptedException {
        byte[] value = new byte[recordBytes];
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
            String topic = topics.get((int) (sent % topics.size()));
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
                sent, sent, sent * recordBytes, seconds, microsOf(sent / 2), microsOf(sent * 99 / 100), inFirstPartition);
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
