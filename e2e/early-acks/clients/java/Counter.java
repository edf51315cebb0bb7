import java.util.Map;
import java.util.Properties;
import org.apache.kafka.clients.producer.Producer;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.Topology;
import org.apache.kafka.streams.processor.api.ContextualProcessor;
import org.apache.kafka.streams.processor.api.Record;
import org.apache.kafka.streams.processor.internals.DefaultKafkaClientSupplier;
import org.apache.kafka.streams.state.KeyValueStore;
import org.apache.kafka.streams.state.Stores;

/**
 * Copies the input with Kafka Streams. It takes the offset of each input record from a count in RocksDB, so the output is
 * exact only if the state is. ../../README.md describes the programs.
 */
public final class Counter extends ContextualProcessor<String, String, String, String> {
    @Override
    public void process(Record<String, String> record) {
        KeyValueStore<String, Long> counts = context().getStateStore("counts");
        String partition = String.valueOf(context().taskId().partition());
        Long stored = counts.get(partition);
        long count = stored == null ? 0 : stored;
        counts.put(partition, count + 1);
        context().forward(record.withKey(partition).withValue(partition + " " + count + " " + record.value() + " " + System.nanoTime()));
    }

    public static void main(String[] arguments) {
        var store = Stores.keyValueStoreBuilder(Stores.persistentKeyValueStore("counts"), Serdes.String(), Serdes.Long());
        Topology topology = new Topology()
                .addSource("source", "input")
                .addProcessor("count", Counter::new, "source")
                .addStateStore(store, "count")
                .addSink("sink", arguments[1], "count");
        Properties settings = new Properties();
        settings.putAll(Map.of(
                "bootstrap.servers", arguments[0],
                "application.id", arguments[1],
                "state.dir", arguments[2],
                "processing.guarantee", "exactly_once_v2",
                "default.key.serde", Serdes.StringSerde.class,
                "default.value.serde", Serdes.StringSerde.class));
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
