import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Random;
import java.util.Scanner;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import java.util.function.LongConsumer;
import java.util.stream.IntStream;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.Producer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.processor.internals.DefaultKafkaClientSupplier;

/**
 * The loads of `cargo xtask bench pipeline`. The argument is a folder for Kafka Streams.
 *
 * <p>A request is a line `KIND BOOTSTRAP NAME MILLIS RECORDS_PER_SECOND`, and the topics NAME-0 to NAME-3 exist. The program prints
 * `measuring`, then `done` with a sample, and `closed` when its clients have ended. After a failure it prints `error`.
 */
public record Pipeline(String folder, String bootstrap, String name, long nanos, int rate) {
    private static final int PARTITIONS = 6;
    private static final int RECORD_BYTES = 1000;
    private static final int BACKLOG_RECORDS = 600_000;
    private static final long WARM_UP_NANOS = 2_000_000_000L;
    private static final byte[] NOISE = new byte[RECORD_BYTES];

    /** How many records were committed at a time. */
    private record Progress(long time, long records) { }

    public static void main(String[] arguments) {
        new Random(1).nextBytes(NOISE);
        Scanner input = new Scanner(System.in);
        while (input.hasNext()) {
            String kind = input.next();
            Pipeline load = new Pipeline(arguments[0], input.next(), input.next(), input.nextLong() * 1_000_000, input.nextInt());
            try {
                switch (kind) {
                    case "transact" -> load.transact();
                    case "copy" -> load.copy();
                    case "stages" -> load.endToEnd(3);
                    case "tail" -> load.endToEnd(0);
                    case "produce" -> load.produce();
                    default -> throw new IllegalArgumentException(kind);
                }
                System.out.println("closed");
            } catch (Exception error) {
                System.out.println("error " + error);
            }
        }
    }

    private String topic(int stage) {
        return name + "-" + stage;
    }

    private KafkaProducer<byte[], byte[]> producer(Map<String, Object> further) {
        Map<String, Object> settings = new HashMap<>(further);
        settings.put("bootstrap.servers", bootstrap);
        return new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer());
    }

    private KafkaConsumer<byte[], byte[]> consumer() {
        Map<String, Object> settings = Map.of(
                "bootstrap.servers", bootstrap, "group.id", name, "isolation.level", "read_committed", "auto.offset.reset", "earliest");
        return new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
    }

    /** An input record whose value begins with a time. */
    private ProducerRecord<byte[], byte[]> input(long key, long time) {
        byte[] value = ByteBuffer.wrap(NOISE.clone()).putLong(time).array();
        return new ProducerRecord<>(topic(0), ByteBuffer.allocate(8).putLong(key).array(), value);
    }

    /** Starts an application that copies one topic to the next. It reports the number of records so far after each commit. */
    private KafkaStreams startStage(int stage, LongConsumer onCommit) {
        AtomicLong copied = new AtomicLong();
        StreamsBuilder builder = new StreamsBuilder();
        builder.stream(topic(stage), Consumed.with(Serdes.ByteArray(), Serdes.ByteArray()))
                .peek((key, value) -> copied.incrementAndGet())
                .to(topic(stage + 1));
        Properties settings = new Properties();
        settings.putAll(Map.of("bootstrap.servers", bootstrap, "application.id", topic(stage), "state.dir", folder));
        settings.put("processing.guarantee", "exactly_once_v2");
        KafkaStreams streams = new KafkaStreams(builder.build(), settings, new DefaultKafkaClientSupplier() {
            @Override
            public Producer<byte[], byte[]> getProducer(Map<String, Object> config) {
                return new KafkaProducer<>(config, new ByteArraySerializer(), new ByteArraySerializer()) {
                    @Override
                    public void commitTransaction() {
                        super.commitTransaction();
                        onCommit.accept(copied.get());
                    }

                    @Override
                    public void abortTransaction() {
                        System.out.println("error Kafka Streams has aborted a transaction");
                        super.abortTransaction();
                    }
                };
            }
        });
        streams.start();
        return streams;
    }

    private static String percentiles(String prefix, List<Long> nanos) {
        long[] micros = nanos.stream().mapToLong(time -> time / 1000).sorted().toArray();
        return " " + prefix + "p50=" + micros[micros.length / 2] + " " + prefix + "p99=" + micros[micros.length * 99 / 100];
    }

    private static void report(long count, long nanos, String further) {
        System.out.println("done requests=" + count + " seconds=" + nanos / 1e9 + further);
    }

    private void transact() {
        try (var producer = producer(Map.of("transactional.id", name)); var consumer = consumer()) {
            producer.initTransactions();
            transactFor(WARM_UP_NANOS, producer, consumer);
            System.out.println("measuring");
            List<Long> times = transactFor(nanos, producer, consumer);
            long total = times.stream().mapToLong(time -> time).sum();
            report(times.size(), total, " transactions=" + times.size() + percentiles("", times));
        }
    }

    private List<Long> transactFor(long duration, Producer<byte[], byte[]> producer, KafkaConsumer<byte[], byte[]> consumer) {
        List<Long> times = new ArrayList<>();
        long end = System.nanoTime() + duration;
        for (long begun = System.nanoTime(); begun < end; begun = System.nanoTime()) {
            producer.beginTransaction();
            for (byte key = 0; key < 10; key++) {
                producer.send(new ProducerRecord<>(topic(1), new byte[] {key}, new byte[100]));
            }
            var offsets = Map.of(new TopicPartition(topic(0), 0), new OffsetAndMetadata(times.size()));
            producer.sendOffsetsToTransaction(offsets, consumer.groupMetadata());
            producer.commitTransaction();
            times.add(System.nanoTime() - begun);
        }
        return times;
    }

    private void copy() throws InterruptedException {
        try (var filler = producer(Map.of("batch.size", 500_000, "max.request.size", 4_000_000, "linger.ms", 50))) {
            for (int key = 0; key < BACKLOG_RECORDS; key++) {
                filler.send(input(key, 0), (sent, error) -> {
                    if (error != null) {
                        System.out.println("error " + error);
                    }
                });
            }
        }
        var commits = new LinkedBlockingQueue<Progress>();
        KafkaStreams streams = startStage(0, records -> commits.add(new Progress(System.nanoTime(), records)));
        Progress first = commits.take();
        long warm = first.time + WARM_UP_NANOS;
        // A fast broker must not use up its backlog in the warm-up.
        while (first.time < warm && first.records < BACKLOG_RECORDS / 6) {
            first = commits.take();
        }
        System.out.println("measuring");
        Progress last = first;
        while (last.time < first.time + nanos && last.records < BACKLOG_RECORDS) {
            last = commits.take();
        }
        long records = last.records - first.records;
        report(records, last.time - first.time, " bytes=" + records * RECORD_BYTES);
        streams.close();
    }

    private void endToEnd(int stageCount) {
        List<KafkaStreams> stages = IntStream.range(0, stageCount).mapToObj(stage -> startStage(stage, records -> { })).toList();
        try (var producer = producer(Map.of()); var consumer = consumer()) {
            consumer.assign(IntStream.range(0, PARTITIONS).mapToObj(index -> new TopicPartition(topic(stageCount), index)).toList());
            // One record shows that every stage has started.
            producer.send(input(0, 0));
            int arrived = 0;
            while (arrived == 0) {
                arrived = consumer.poll(Duration.ofSeconds(1)).count();
            }
            long start = System.nanoTime() + WARM_UP_NANOS;
            var acknowledgements = CompletableFuture.supplyAsync(() -> sendSteadily(producer, start));
            List<Long> times = new ArrayList<>();
            while (times.size() < recordsIn(nanos)) {
                for (var record : consumer.poll(Duration.ofSeconds(1))) {
                    long due = ByteBuffer.wrap(record.value()).getLong();
                    if (due >= start) {
                        times.add(System.nanoTime() - due);
                    }
                }
            }
            report(times.size(), System.nanoTime() - start, percentiles("", times) + percentiles("ack_", acknowledgements.join()));
        }
        stages.forEach(KafkaStreams::close);
    }

    private long recordsIn(long duration) {
        return duration * rate / 1_000_000_000;
    }

    /** Returns the time until each acknowledgement, for the records from the start on. */
    private List<Long> sendSteadily(Producer<byte[], byte[]> producer, long start) {
        List<Long> times = new ArrayList<>();
        for (long number = -recordsIn(WARM_UP_NANOS); number < recordsIn(nanos); number++) {
            long due = start + number * 1_000_000_000 / rate;
            while (System.nanoTime() < due) {
                LockSupport.parkNanos(500_000);
            }
            if (number == 0) {
                System.out.println("measuring");
            }
            producer.send(input(number, due), (sent, error) -> {
                if (error != null) {
                    System.out.println("error " + error);
                } else if (due >= start) {
                    times.add(System.nanoTime() - due);
                }
            });
        }
        producer.flush();
        return times;
    }

    private void produce() {
        var producer = producer(Map.of());
        AtomicLong acknowledged = new AtomicLong();
        produceFor(WARM_UP_NANOS, producer, acknowledged);
        System.out.println("measuring");
        Progress first = new Progress(System.nanoTime(), acknowledged.get());
        produceFor(nanos, producer, acknowledged);
        long records = acknowledged.get() - first.records;
        report(records, System.nanoTime() - first.time, " bytes=" + records * RECORD_BYTES);
        producer.close(Duration.ZERO);
    }

    private void produceFor(long duration, Producer<byte[], byte[]> producer, AtomicLong acknowledged) {
        long end = System.nanoTime() + duration;
        for (long key = 0; System.nanoTime() < end; key++) {
            producer.send(input(key, 0), (sent, error) -> acknowledged.addAndGet(error == null ? 1 : 0));
        }
    }
}
