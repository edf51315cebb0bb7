import java.io.IOException;
import java.util.Map;
import java.util.Properties;
import java.util.stream.Stream;
import org.apache.kafka.clients.producer.Producer;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.Topology;
import org.apache.kafka.streams.processor.api.ContextualProcessor;
import org.apache.kafka.streams.processor.api.Record;
import org.apache.kafka.streams.processor.internals.DefaultKafkaClientSupplier;
import org.apache.kafka.streams.state.KeyValueStore;
import org.apache.kafka.streams.state.Stores;

/**
 * The workload with Kafka Streams as its pipeline. It counts the records in RocksDB, and spoils a copy whose number differs
 * from the count. So the output is exact only if the state is.
 */
public final class Counter extends ContextualProcessor<String, String, String, String> {
    @Override
    public void process(Record<String, String> record) {
        KeyValueStore<String, Long> counts = context().getStateStore("counts");
        String key = keyFor(context().taskId().partition());
        Long stored = counts.get(key);
        long count = stored == null ? 0 : stored;
        counts.put(key, count + 1);
        // The numbers begin at -1.
        String copy = Long.parseLong(record.value()) == count - 1 ? record.value() : record.value() + "-with-count-" + count;
        context().forward(record.withKey(key).withValue(copy + " " + System.nanoTime()));
    }

    /** A key that the producer sends to this partition. The interface of a custom partitioner differs between the versions. */
    private static String keyFor(int partition) {
        return Stream.iterate("k", key -> key + "k")
                .filter(key -> Utils.toPositive(Utils.murmur2(Workload.bytes(key))) % Workload.PARTITIONS == partition)
                .findFirst()
                .orElseThrow();
    }

    public static void main(String[] arguments) throws IOException {
        new Workload(arguments).run(Counter::start);
    }

    private static void start(Workload workload, int number) {
        var store = Stores.keyValueStoreBuilder(Stores.persistentKeyValueStore("counts"), Serdes.String(), Serdes.Long());
        Topology topology = new Topology()
                .addSource("source", workload.input)
                .addProcessor("count", Counter::new, "source")
                .addStateStore(store, "count")
                .addSink("sink", workload.output, "count");
        Properties settings = new Properties();
        settings.putAll(workload.settings(Map.of(
                "application.id", workload.name + "-pipeline",
                "state.dir", System.getenv("WORKLOAD_STATE") + "/" + number,
                "processing.guarantee", "exactly_once_v2",
                "default.key.serde", Serdes.StringSerde.class,
                "default.value.serde", Serdes.StringSerde.class)));
        var streams = new KafkaStreams(topology, settings, new DefaultKafkaClientSupplier() {
            @Override
            public Producer<byte[], byte[]> getProducer(Map<String, Object> config) {
                return new ReportingProducer(config);
            }
        });
        streams.setStateListener((state, previous) -> {
            if (state == KafkaStreams.State.PENDING_ERROR) {
                Runtime.getRuntime().halt(1);
            }
        });
        streams.start();
    }
}
