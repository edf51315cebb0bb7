package copy;

import io.micronaut.configuration.kafka.annotation.KafkaListener;
import io.micronaut.configuration.kafka.annotation.OffsetReset;
import io.micronaut.configuration.kafka.annotation.OffsetStrategy;
import io.micronaut.configuration.kafka.annotation.Topic;
import io.micronaut.messaging.annotation.SendTo;
import io.micronaut.runtime.Micronaut;
import java.util.Map;
import org.apache.kafka.common.IsolationLevel;
import org.apache.kafka.common.serialization.ByteArraySerializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Copies the input with Micronaut Kafka, one transaction per record. */
@KafkaListener(
        groupId = "${name}",
        producerClientId = "${name}-producer",
        producerTransactionalId = "${name}-producer",
        offsetReset = OffsetReset.EARLIEST,
        offsetStrategy = OffsetStrategy.SEND_TO_TRANSACTION,
        isolation = IsolationLevel.READ_COMMITTED)
public class Copy {
    @Topic("input")
    @SendTo("${name}")
    public String copy(String value) {
        return value;
    }

    public static void main(String[] arguments) {
        // Micronaut would otherwise probe for the cloud that it runs in.
        Micronaut.build(arguments)
                .deduceEnvironment(false)
                .deduceCloudEnvironment(false)
                .banner(false)
                .properties(Map.of(
                        "kafka.bootstrap.servers", System.getenv("BOOTSTRAP"),
                        "kafka.producers.default.key.serializer", ByteArraySerializer.class.getName(),
                        "kafka.producers.default.value.serializer", StringSerializer.class.getName()))
                .start();
    }
}
