import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.functions.MapFunction;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.api.common.state.CheckpointListener;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.sink.TransactionNamingStrategy;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.runtime.state.FunctionInitializationContext;
import org.apache.flink.runtime.state.FunctionSnapshotContext;
import org.apache.flink.streaming.api.checkpoint.CheckpointedFunction;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

/** Copies the topic `input` to one topic for each naming strategy of transactions. Argument: the broker. */
public class FlinkJob {
    public static void main(String[] arguments) throws Exception {
        String broker = arguments[0];
        var environment = StreamExecutionEnvironment.createLocalEnvironment(2, Configuration.fromMap(Map.of(
                "execution.checkpointing.interval", "2 s",
                "execution.checkpointing.min-pause", "1 s",
                "restart-strategy.type", "fixed-delay",
                "restart-strategy.fixed-delay.attempts", "10",
                "pekko.ask.timeout", "5 min",
                "heartbeat.timeout", "5 min",
                "rest.bind-address", "127.0.0.1")));
        var source = KafkaSource.<String>builder()
                .setBootstrapServers(broker)
                .setTopics("input")
                .setGroupId("flink")
                .setValueOnlyDeserializer(new SimpleStringSchema())
                .build();
        var stream = environment.fromSource(source, WatermarkStrategy.noWatermarks(), "input").map(new Failures());
        for (var strategy : TransactionNamingStrategy.values()) {
            stream.sinkTo(sink(broker, strategy));
        }
        environment.execute();
    }

    private static KafkaSink<String> sink(String broker, TransactionNamingStrategy strategy) {
        return KafkaSink.<String>builder()
                .setBootstrapServers(broker)
                .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE)
                .setTransactionNamingStrategy(strategy)
                .setTransactionalIdPrefix(strategy.name())
                // Flink's default of one hour exceeds the default of transaction.max.timeout.ms.
                .setProperty("transaction.timeout.ms", "900000")
                .setRecordSerializer(KafkaRecordSerializationSchema.<String>builder()
                        .setTopic(strategy.name())
                        .setValueSerializationSchema(new SimpleStringSchema())
                        .build())
                .build();
    }

    /** Passes records through. Two values make the task fail, each of them once. */
    static class Failures implements MapFunction<String, String>, CheckpointedFunction, CheckpointListener {
        private static final Set<String> PAST_FAILURES = ConcurrentHashMap.newKeySet();
        private final Set<String> values = new HashSet<>();
        private final Set<String> checkpointedValues = new HashSet<>();

        @Override
        public String map(String value) {
            values.add(value);
            return value;
        }

        @Override
        public void initializeState(FunctionInitializationContext context) {}

        /** The sinks have flushed at this point, so the recovery must abort their transactions. */
        @Override
        public void snapshotState(FunctionSnapshotContext context) {
            failOnce(values, "fail-in-checkpoint");
            checkpointedValues.addAll(values);
        }

        /** The recovery must commit the transactions of this checkpoint again, with new producers. */
        @Override
        public void notifyCheckpointComplete(long checkpoint) {
            failOnce(checkpointedValues, "fail-after-checkpoint");
        }

        private static void failOnce(Set<String> values, String trigger) {
            if (values.contains(trigger) && PAST_FAILURES.add(trigger)) {
                System.out.println("planned failure: " + trigger);
                throw new IllegalStateException(trigger);
            }
        }
    }
}
