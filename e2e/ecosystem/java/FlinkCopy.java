import java.util.Map;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

/**
 * Copies the topic `input` to `output` with the default exactly-once sink, and takes checkpoints as fast as it can.
 * Arguments: the broker, the folder of the checkpoints, and optionally the checkpoint to resume from.
 */
public final class FlinkCopy {
    private static final int SUBTASKS = 3;

    private FlinkCopy() {}

    public static void main(String[] arguments) throws Exception {
        String broker = arguments[0];
        var configuration = Configuration.fromMap(Map.of(
                "execution.checkpointing.interval", "10 ms",
                "execution.checkpointing.dir", arguments[1],
                "execution.checkpointing.externalized-checkpoint-retention", "RETAIN_ON_CANCELLATION",
                "restart-strategy.type", "none",
                "pekko.ask.timeout", "5 min",
                "heartbeat.timeout", "5 min",
                "rest.bind-address", "127.0.0.1"));
        if (arguments.length > 2) {
            configuration.setString("execution.state-recovery.path", arguments[2]);
        }
        var environment = StreamExecutionEnvironment.createLocalEnvironment(SUBTASKS, configuration);
        var source = KafkaSource.<String>builder()
                .setBootstrapServers(broker)
                .setTopics("input")
                .setGroupId("flink")
                .setValueOnlyDeserializer(new SimpleStringSchema())
                .build();
        var sink = KafkaSink.<String>builder()
                .setBootstrapServers(broker)
                .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE)
                .setTransactionalIdPrefix("billing")
                .setProperty("retry.backoff.ms", "5")
                .setRecordSerializer(KafkaRecordSerializationSchema.<String>builder()
                        .setTopic("output")
                        .setValueSerializationSchema(new SimpleStringSchema())
                        .build())
                .build();
        environment.fromSource(source, WatermarkStrategy.noWatermarks(), "input").sinkTo(sink);
        environment.execute();
    }
}
