import java.nio.charset.StandardCharsets;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.Future;
import org.apache.kafka.clients.consumer.ConsumerGroupMetadata;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.Callback;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** A stock producer that prints the lines of a pipeline, also inside Kafka Streams. */
final class ReportingProducer extends KafkaProducer<byte[], byte[]> {
    private Set<TopicPartition> inputs = Set.of();

    ReportingProducer(Map<String, Object> settings) {
        super(settings, new ByteArraySerializer(), new ByteArraySerializer());
    }

    @Override
    public Future<RecordMetadata> send(ProducerRecord<byte[], byte[]> record, Callback callback) {
        return super.send(record, (sent, error) -> {
            if (error == null && record.topic().endsWith("-output")) {
                System.out.println("acked " + sent.partition() + " " + new String(record.value(), StandardCharsets.UTF_8));
            }
            if (callback != null) {
                callback.onCompletion(sent, error);
            }
        });
    }

    @Override
    public void sendOffsetsToTransaction(Map<TopicPartition, OffsetAndMetadata> offsets, ConsumerGroupMetadata group) {
        inputs = Set.copyOf(offsets.keySet());
        super.sendOffsetsToTransaction(offsets, group);
    }

    @Override
    public void commitTransaction() {
        try {
            super.commitTransaction();
            inputs.forEach(input -> System.out.println("pipeline " + input.partition()));
        } catch (KafkaException error) {
            Workload.reportError("refused", error);
            throw error;
        }
    }
}
