import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;
import org.apache.kafka.common.serialization.LongSerializer;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StoreQueryParameters;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.state.QueryableStoreTypes;

/**
 * The changelog of a RocksDB store of Kafka Streams. {@code write BOOTSTRAP RECORDS PARTITIONS} fills it with distinct
 * keys. {@code restore BOOTSTRAP RECORDS FOLDER} starts an application at default settings without local state, and
 * checks every entry of its store.
 */
public final class Changelog {
    private static final int RECORD_BYTES = 1024;
    private static final String APPLICATION = "bench";
    private static final String INPUT = "input";
    private static final String STORE = "table";

    private Changelog() { }

    private static byte[] valueOf(long key) {
        return ByteBuffer.allocate(RECORD_BYTES).putLong(key).putLong(RECORD_BYTES - Long.BYTES, ~key).array();
    }

    private static void write(String bootstrap, long records, int partitions) throws ExecutionException, InterruptedException {
        String changelog = APPLICATION + "-" + STORE + "-changelog";
        try (Admin admin = Admin.create(Map.<String, Object>of("bootstrap.servers", bootstrap))) {
            NewTopic compacted = new NewTopic(changelog, partitions, (short) 1).configs(Map.of("cleanup.policy", "compact"));
            admin.createTopics(List.of(compacted, new NewTopic(INPUT, partitions, (short) 1))).all().get();
        }
        // Only the restore is measured, so the producer may have large requests.
        Map<String, Object> settings =
                Map.of("bootstrap.servers", bootstrap, "batch.size", 128 << 10, "max.request.size", 4 << 20, "linger.ms", 100);
        try (var producer = new KafkaProducer<>(settings, new LongSerializer(), new ByteArraySerializer())) {
            for (long key = 0; key < records; key++) {
                producer.send(new ProducerRecord<>(changelog, key, valueOf(key)));
            }
        }
    }

    private static void restore(String bootstrap, long records, String folder) throws ExecutionException, InterruptedException {
        StreamsBuilder builder = new StreamsBuilder();
        builder.table(INPUT, Consumed.with(Serdes.Long(), Serdes.ByteArray()), Materialized.as(STORE));
        Properties settings = new Properties();
        settings.putAll(Map.of("bootstrap.servers", bootstrap, "application.id", APPLICATION, "state.dir", folder));
        try (KafkaStreams streams = new KafkaStreams(builder.build(), settings)) {
            CompletableFuture<Long> running = new CompletableFuture<>();
            streams.setStateListener((state, before) -> {
                if (state == KafkaStreams.State.RUNNING) {
                    running.complete(System.nanoTime());
                } else if (state == KafkaStreams.State.ERROR) {
                    running.completeExceptionally(new IllegalStateException("the application has failed"));
                }
            });
            long begun = System.nanoTime();
            streams.start();
            double seconds = (running.get() - begun) / 1e9;
            long found = countEntries(streams);
            if (found != records) {
                throw new IllegalStateException("the store has " + found + " of " + records + " keys");
            }
            System.out.printf(Locale.ROOT, "requests=1 bytes=%d seconds=%f duration=%f%n", records * RECORD_BYTES, seconds, seconds);
        }
    }

    private static long countEntries(KafkaStreams streams) {
        var store = streams.store(StoreQueryParameters.fromNameAndType(STORE, QueryableStoreTypes.<Long, byte[]>keyValueStore()));
        long count = 0;
        try (var entries = store.all()) {
            for (; entries.hasNext(); count++) {
                var entry = entries.next();
                if (!Arrays.equals(entry.value, valueOf(entry.key))) {
                    throw new IllegalStateException("key " + entry.key + " has a wrong value");
                }
            }
        }
        return count;
    }

    public static void main(String[] arguments) throws ExecutionException, InterruptedException {
        long records = Long.parseLong(arguments[2]);
        if (arguments[0].equals("write")) {
            write(arguments[1], records, Integer.parseInt(arguments[3]));
        } else {
            restore(arguments[1], records, arguments[3]);
        }
    }
}
