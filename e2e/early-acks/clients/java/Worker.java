import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Copies the input with one producer, and rewinds from memory. ../../README.md describes the programs. */
public final class Worker {
    public static void main(String[] arguments) throws InterruptedException {
        String bootstrap = arguments[0];
        String name = arguments[1];
        var producer = new ReportingProducer(Map.of("bootstrap.servers", bootstrap, "transactional.id", name));
        Map<String, Object> settings = Map.of(
                "bootstrap.servers", bootstrap, "group.id", name, "enable.auto.commit", false, "auto.offset.reset", "earliest");
        var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of("input"));
        producer.initTransactions();
        for (long attempt = 0; true; attempt++) {
            var batch = consumer.poll(Duration.ofSeconds(1));
            if (batch.isEmpty()) {
                continue;
            }
            producer.beginTransaction();
            Map<TopicPartition, OffsetAndMetadata> offsets = new HashMap<>();
            for (var record : batch) {
                String value = record.partition() + " " + record.offset() + " " + record.value() + " " + attempt;
                producer.send(new ProducerRecord<>(name, record.partition(), null, value.getBytes(StandardCharsets.UTF_8)));
                offsets.put(new TopicPartition(record.topic(), record.partition()), new OffsetAndMetadata(record.offset() + 1));
            }
            producer.flush();
            Thread.sleep(attempt % 3 * 10);
            producer.sendOffsetsToTransaction(offsets, consumer.groupMetadata());
            try {
                producer.commitTransaction();
            } catch (KafkaException refused) {
                producer.abortTransaction();
                batch.partitions().forEach(partition -> consumer.seek(partition, batch.records(partition).get(0).offset()));
            }
        }
    }
}
