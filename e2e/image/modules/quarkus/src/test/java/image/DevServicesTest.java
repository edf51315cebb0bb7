package image;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.quarkus.test.junit.QuarkusTest;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.eclipse.microprofile.config.inject.ConfigProperty;
import org.junit.jupiter.api.Test;

/** Quarkus starts the container by itself, and a transaction passes through it. */
@QuarkusTest
class DevServicesTest {
    @ConfigProperty(name = "kafka.bootstrap.servers")
    String bootstrap;

    @Test
    void aTransactionIsCommitted() {
        Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap, "transactional.id", "check",
            "group.id", "check", "auto.offset.reset", "earliest", "isolation.level", "read_committed");
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
            var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            producer.initTransactions();
            producer.beginTransaction();
            producer.send(new ProducerRecord<>("orders", "book"));
            producer.commitTransaction();
            consumer.subscribe(List.of("orders"));
            assertEquals("book", consumer.poll(Duration.ofSeconds(60)).iterator().next().value());
        }
    }
}
