import java.nio.charset.StandardCharsets;
import java.util.Map;
import java.util.concurrent.Future;
import org.apache.kafka.clients.producer.Callback;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** A stock producer that prints the lines of ../../README.md. */
final class ReportingProducer extends KafkaProducer<byte[], byte[]> {
    ReportingProducer(Map<String, Object> settings) {
        super(settings, new ByteArraySerializer(), new ByteArraySerializer());
    }

    @Override
    public Future<RecordMetadata> send(ProducerRecord<byte[], byte[]> record, Callback callback) {
        return super.send(record, (sent, error) -> {
            if (error == null && !record.topic().endsWith("-changelog")) {
                System.out.println("acked " + new String(record.value(), StandardCharsets.UTF_8));
            }
            if (callback != null) {
                callback.onCompletion(sent, error);
            }
        });
    }

    @Override
    public void commitTransaction() {
        try {
            super.commitTransaction();
            System.out.println("committed");
        } catch (KafkaException error) {
            System.out.println("refused " + error);
            throw error;
        }
    }
}
