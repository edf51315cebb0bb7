import java.util.Map;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.Topology;
import org.apache.kafka.streams.processor.api.ContextualProcessor;
import org.apache.kafka.streams.processor.api.Record;
import org.apache.kafka.streams.state.KeyValueStore;
import org.apache.kafka.streams.state.Stores;

/**
 * Copies the input with Kafka Streams. It rebuilds each value from a count per partition in RocksDB, so the output is exact
 * only if the state is.
 */
public final class Copy extends ContextualProcessor<String, String, String, String> {
    @Override
    public void process(Record<String, String> record) {
        KeyValueStore<String, Long> counts = context().getStateStore("counts");
        String partition = String.valueOf(context().taskId().partition());
        Long stored = counts.get(partition);
        long count = stored == null ? 0 : stored;
        counts.put(partition, count + 1);
        context().forward(record.withValue(record.value().replaceFirst("[0-9]+-[0-9]+", partition + "-" + count)));
    }

    public static void main(String[] arguments) {
        String name = System.getenv("NAME");
        var store = Stores.keyValueStoreBuilder(Stores.persistentKeyValueStore("counts"), Serdes.String(), Serdes.Long());
        Topology topology = new Topology()
                .addSource("source", "input")
                .addProcessor("count", Copy::new, "source")
                .addStateStore(store, "count")
                .addSink("sink", name, "count");
        Properties settings = new Properties();
        settings.putAll(Map.of(
                "bootstrap.servers", System.getenv("BOOTSTRAP"),
                "application.id", name,
                "group.protocol", System.getenv("GROUP_PROTOCOL").equals("classic") ? "classic" : "streams",
                "state.dir", System.getenv("STATE_DIR"),
                "processing.guarantee", "exactly_once_v2",
                "default.key.serde", Serdes.StringSerde.class,
                "default.value.serde", Serdes.StringSerde.class));
        var streams = new KafkaStreams(topology, settings);
        streams.setStateListener((state, previous) -> {
            if (state == KafkaStreams.State.ERROR) {
                Runtime.getRuntime().halt(1);
            }
        });
        streams.start();
    }
}
