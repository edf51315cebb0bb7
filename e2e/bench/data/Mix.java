import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.atomic.AtomicLong;
import java.util.regex.Pattern;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * The Java producers of a mix, and a group that tails all of its topics. Arguments: BOOTSTRAP, and for each producer
 * TOPIC RECORDS_PER_SECOND FEATURES. The features may contain "lz4", "keys" and "transactions"; everything else is at
 * its default. It prints "ready". For each line with a number of milliseconds, it prints "done NAME=NUMBER..." about the
 * records that are written in that time, and about those that the group reads, which are fewer if it falls behind.
 */
public final class Mix {
    private static final Pattern TOPICS = Pattern.compile("mix-.*");
    private static final int RECORD_BYTES = 1000;
    private static final int KEYS = 20_000;
    private static final int MAX_MILLIS = 120_000;
    /** The default of Kafka Streams. */
    private static final long TRANSACTION_NANOS = Duration.ofMillis(100).toNanos();

    /** The number of records for each time from the producer to the consumer, in milliseconds. */
    private final long[] latencies = new long[MAX_MILLIS + 1];
    private final AtomicLong acknowledged = new AtomicLong();
    /** The partitions that another program writes to, without transactions. Their end offsets count its records. */
    private final List<TopicPartition> otherPartitions;
    private final KafkaConsumer<byte[], byte[]> observer;
    private volatile Throwable failure;

    private Mix(String bootstrap, List<String> arguments) {
        Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap);
        observer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
        otherPartitions = observer.listTopics().values().stream()
                .flatMap(List::stream)
                .filter(partition -> TOPICS.matcher(partition.topic()).matches() && !arguments.contains(partition.topic()))
                .map(partition -> new TopicPartition(partition.topic(), partition.partition()))
                .toList();
    }

    /** Work on a thread of its own. */
    private interface Task {
        void run() throws Exception;
    }

    public static void main(String[] arguments) throws Exception {
        String bootstrap = arguments[0];
        Mix mix = new Mix(bootstrap, List.of(arguments));
        mix.startConsumer(bootstrap);
        for (int next = 1; next < arguments.length; next += 3) {
            String[] words = Arrays.copyOfRange(arguments, next, next + 3);
            mix.start(() -> mix.produce(bootstrap, words[0], Double.parseDouble(words[1]), words[2]));
        }
        System.out.println("ready");
        BufferedReader lines = new BufferedReader(new InputStreamReader(System.in));
        for (String line = lines.readLine(); line != null; line = lines.readLine()) {
            System.out.println(mix.measure(Long.parseLong(line)));
        }
    }

    private void start(Task task) {
        Thread thread = new Thread(() -> {
            try {
                task.run();
            } catch (Exception | OutOfMemoryError error) {
                failure = error;
            }
        });
        thread.setDaemon(true);
        thread.start();
    }

    /** Returns once the consumer has its partitions and its positions. */
    private void startConsumer(String bootstrap) {
        Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap, "group.id", "mix");
        var consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
        consumer.subscribe(TOPICS);
        while (consumer.assignment().isEmpty()) {
            consumer.poll(Duration.ofMillis(100));
        }
        consumer.assignment().forEach(consumer::position);
        start(() -> {
            while (true) {
                count(consumer.poll(Duration.ofSeconds(1)));
            }
        });
    }

    private synchronized void count(Iterable<ConsumerRecord<byte[], byte[]>> records) {
        long now = System.currentTimeMillis();
        for (var record : records) {
            latencies[(int) Math.max(0, Math.min(now - record.timestamp(), MAX_MILLIS))]++;
        }
    }

    private void produce(String bootstrap, String topic, double rate, String features) throws InterruptedException {
        Map<String, Object> settings = new HashMap<>(Map.of("bootstrap.servers", bootstrap));
        if (features.contains("lz4")) {
            settings.put("compression.type", "lz4");
        }
        boolean hasTransactions = features.contains("transactions");
        if (hasTransactions) {
            settings.put("transactional.id", topic);
        }
        // Enough different values that no batch can be compressed.
        byte[][] values = new byte[128][RECORD_BYTES];
        Random random = new Random(topic.hashCode());
        Arrays.stream(values).forEach(random::nextBytes);
        boolean hasKeys = features.contains("keys");
        try (var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer())) {
            if (hasTransactions) {
                producer.initTransactions();
                producer.beginTransaction();
            }
            long begun = System.nanoTime();
            long committed = begun;
            for (long sent = 0; failure == null; sent++) {
                long early = begun + (long) (sent / rate * 1e9) - System.nanoTime();
                if (early > 0) {
                    Thread.sleep(1 + early / 1_000_000);
                }
                byte[] key = hasKeys ? ByteBuffer.allocate(8).putLong(random.nextInt(KEYS)).array() : null;
                producer.send(new ProducerRecord<>(topic, key, values[(int) (sent % values.length)]), (done, error) -> {
                    if (error != null) {
                        failure = error;
                    } else {
                        acknowledged.incrementAndGet();
                    }
                });
                if (hasTransactions && System.nanoTime() - committed > TRANSACTION_NANOS) {
                    producer.commitTransaction();
                    producer.beginTransaction();
                    committed = System.nanoTime();
                }
            }
        }
    }

    private long writtenRecords() {
        long others = observer.endOffsets(otherPartitions).values().stream().mapToLong(Long::longValue).sum();
        return others + acknowledged.get();
    }

    private String measure(long millis) throws InterruptedException {
        long writtenBefore = writtenRecords();
        long begun = System.nanoTime();
        synchronized (this) {
            Arrays.fill(latencies, 0);
        }
        Thread.sleep(millis);
        long written = writtenRecords() - writtenBefore;
        double seconds = (System.nanoTime() - begun) / 1e9;
        return failure != null ? "error " + failure.toString().replace('\n', ' ') : report(written, seconds);
    }

    private synchronized String report(long written, double seconds) {
        long read = Arrays.stream(latencies).sum();
        return String.format(
                Locale.ROOT,
                "done requests=%d records=%d bytes=%d consumed=%d seconds=%f p50=%d p99=%d",
                written, written, written * RECORD_BYTES, read * RECORD_BYTES, seconds, microsOf(read / 2), microsOf(read * 99 / 100));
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
