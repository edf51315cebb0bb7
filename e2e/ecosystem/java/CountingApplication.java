import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.Properties;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.CloseOptions;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.processor.StateRestoreListener;

/**
 * Counts the values `PREFIX-NUMBER` of `input` by their last digit, exactly once, in RocksDB behind a repartition topic. It writes each
 * `DIGIT=COUNT` to `counts-PROTOCOL`. One application runs for each group protocol. Arguments: the broker, and a file that ends them.
 */
public class CountingApplication implements StateRestoreListener {
    public static void main(String[] arguments) throws Exception {
        KafkaStreams[] applications = {start(arguments[0], "classic"), start(arguments[0], "streams")};
        while (!Files.exists(Path.of(arguments[1]))) {
            Thread.sleep(100);
        }
        for (var application : applications) {
            application.close(CloseOptions.groupMembershipOperation(CloseOptions.GroupMembershipOperation.LEAVE_GROUP));
        }
    }

    private static KafkaStreams start(String broker, String protocol) {
        var builder = new StreamsBuilder();
        builder.<String, String>stream("input")
                .groupBy((key, value) -> value.substring(value.length() - 1))
                .count()
                .toStream()
                .mapValues((digit, count) -> digit + "=" + count)
                .to("counts-" + protocol);
        var settings = new Properties();
        settings.putAll(Map.of("bootstrap.servers", broker, "application.id", "counter-" + protocol, "group.protocol", protocol));
        settings.putAll(Map.of("processing.guarantee", "exactly_once_v2", "producer.transaction.timeout.ms", 600_000));
        settings.putAll(Map.of("state.dir", "state", "statestore.cache.max.bytes", 0, "repartition.purge.interval.ms", 100));
        settings.putAll(Map.of("default.key.serde", Serdes.StringSerde.class, "default.value.serde", Serdes.StringSerde.class));
        var application = new KafkaStreams(builder.build(), settings);
        application.setGlobalStateRestoreListener(new CountingApplication());
        application.setStateListener((state, previous) -> {
            if (state == KafkaStreams.State.ERROR) {
                Runtime.getRuntime().halt(1);
            }
        });
        application.start();
        return application;
    }

    @Override
    public void onRestoreStart(TopicPartition partition, String store, long start, long end) {
        System.out.println(partition + " is restored from offset " + start + " to " + end);
    }

    @Override
    public void onBatchRestored(TopicPartition partition, String store, long end, long count) {
        System.out.println("restored " + count + " records of " + partition);
    }

    @Override
    public void onRestoreEnd(TopicPartition partition, String store, long total) {
        System.out.println(partition + " is ready");
    }
}
