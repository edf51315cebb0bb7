// The Java client in `cargo xtask bench cluster`. One process serves all cases, so that its compiler stays warm.
// It reads `KIND TOPIC MILLISECONDS RECORDS_PER_SECOND SETTING=VALUE...`, warms up and answers `ready`.
// After the next line it measures, and answers `done NAME=NUMBER...`. Only `stream` has a rate; 0 is no limit.

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.HashMap;
import java.util.Map;
import java.util.Random;
import java.util.stream.LongStream;
import org.apache.kafka.clients.consumer.ConsumerGroupMetadata;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArraySerializer;

public final class Load {
    private static final int RECORD_BYTES = 1024;
    private static final long WARM_UP_NANOS = 500_000_000;
    @SuppressWarnings("removal") // The other way needs a consumer.
    private static final ConsumerGroupMetadata GROUP = new ConsumerGroupMetadata("bench-group");
    // Too many different values for a compression to find the repetition.
    private static final byte[][] VALUES = new byte[4096][RECORD_BYTES];

    private final KafkaProducer<byte[], byte[]> producer;
    private final String topic;
    private final int partitions;
    private final LongStream.Builder micros = LongStream.builder();
    private volatile Exception failure;
    private int sent;

    private Load(KafkaProducer<byte[], byte[]> producer, String topic) {
        this.producer = producer;
        this.topic = topic;
        partitions = producer.partitionsFor(topic).size();
    }

    private ProducerRecord<byte[], byte[]> record(Integer partition) {
        return new ProducerRecord<>(topic, partition, null, VALUES[sent++ % VALUES.length]);
    }

    private synchronized void finish(long begun, Exception error) {
        if (error != null) failure = error;
        micros.add((System.nanoTime() - begun) / 1000);
    }

    private void step(String kind) throws Exception {
        long begun = System.nanoTime();
        switch (kind) {
            case "stream" -> producer.send(record(null), (metadata, error) -> finish(begun, error));
            case "acknowledge" -> {
                producer.send(record(sent % partitions)).get();
                finish(begun, null);
            }
            case "transact" -> {
                producer.beginTransaction();
                producer.send(record(sent % partitions));
                producer.sendOffsetsToTransaction(Map.of(new TopicPartition(topic, 0), new OffsetAndMetadata(sent)), GROUP);
                producer.commitTransaction();
                finish(begun, null);
            }
            default -> throw new IllegalArgumentException("no load is named " + kind);
        }
    }

    private String run(String kind, long nanos, double rate) throws Exception {
        long begun = System.nanoTime();
        for (long elapsed = 0; elapsed < nanos || sent < partitions; elapsed = System.nanoTime() - begun) {
            if (rate > 0 && sent > rate * elapsed / 1e9) Thread.sleep(1);
            else step(kind);
        }
        producer.flush();
        double seconds = (System.nanoTime() - begun) / 1e9;
        if (failure != null) throw failure;
        long[] sorted = micros.build().sorted().toArray();
        int count = sorted.length;
        return "seconds=" + seconds + " requests=" + count + " bytes=" + (long) count * RECORD_BYTES
            + " p50=" + sorted[count / 2] + " p99=" + sorted[(int) (count * 0.99)] + " longest=" + sorted[count - 1];
    }

    private static String measure(String[] words, BufferedReader lines) throws Exception {
        String kind = words[0];
        String topic = words[1];
        long nanos = Long.parseLong(words[2]) * 1_000_000;
        double rate = Double.parseDouble(words[3]);
        Map<String, Object> settings = new HashMap<>();
        for (int i = 4; i < words.length; i++) {
            String[] setting = words[i].split("=", 2);
            settings.put(setting[0], setting[1]);
        }
        try (var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer())) {
            if (kind.equals("transact")) producer.initTransactions();
            // Each new partition has a leader that serves before the load begins.
            new Load(producer, topic).run(kind.equals("stream") ? "acknowledge" : kind, 0, 0);
            new Load(producer, topic).run(kind, WARM_UP_NANOS, rate);
            System.out.println("ready");
            lines.readLine();
            return new Load(producer, topic).run(kind, nanos, rate);
        }
    }

    public static void main(String[] arguments) throws Exception {
        Random random = new Random(1);
        for (byte[] value : VALUES) random.nextBytes(value);
        BufferedReader lines = new BufferedReader(new InputStreamReader(System.in));
        for (String line = lines.readLine(); line != null; line = lines.readLine()) {
            try {
                System.out.println("done " + measure(line.split(" "), lines));
            } catch (Exception error) {
                System.out.println("error " + error.toString().replace('\n', ' '));
            }
        }
    }
}
