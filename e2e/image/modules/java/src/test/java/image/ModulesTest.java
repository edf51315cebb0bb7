package image;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.function.Supplier;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.testcontainers.DockerClientFactory;
import org.testcontainers.containers.GenericContainer;
import org.testcontainers.images.builder.Transferable;
import org.testcontainers.kafka.ConfluentKafkaContainer;
import org.testcontainers.kafka.KafkaContainer;
import org.testcontainers.utility.DockerImageName;

/** A transaction through both classes of the module. */
class ModulesTest {
    private static final DockerImageName IMAGE = DockerImageName.parse(System.getProperty("image"));

    /** The search for a container engine would otherwise count as a part of the first start. */
    @BeforeAll
    static void connect() {
        DockerClientFactory.instance().client();
    }

    @Test
    void inPlaceOfApacheKafka() {
        try (var kafka = new KafkaContainer(IMAGE.asCompatibleSubstituteFor("apache/kafka"))) {
            commitAndRead(kafka, kafka::getBootstrapServers);
        }
    }

    @Test
    void inPlaceOfConfluent() {
        try (var kafka = new ConfluentKafkaContainer(IMAGE.asCompatibleSubstituteFor("confluentinc/cp-kafka"))) {
            commitAndRead(kafka, kafka::getBootstrapServers);
        }
    }

    @Test
    void withDeclarationsAndTheRegistry() throws IOException {
        var declarations = "schemas: [{subject: orders-value, type: avro, schema: '\"string\"'}]";
        try (var kafka = new KafkaContainer(IMAGE.asCompatibleSubstituteFor("apache/kafka"))) {
            kafka.withCopyToContainer(Transferable.of(declarations), "/shop.yaml").withEnv("OTTLA_APPLY", "/shop.yaml");
            kafka.addExposedPort(8081);
            kafka.start();
            var subjects = URI.create("http://%s:%d/subjects".formatted(kafka.getHost(), kafka.getMappedPort(8081)));
            try (var body = subjects.toURL().openStream()) {
                assertEquals("[\"orders-value\"]", new String(body.readAllBytes(), StandardCharsets.UTF_8).strip());
            }
        }
    }

    private static void commitAndRead(GenericContainer<?> container, Supplier<String> bootstrap) {
        long begun = System.nanoTime();
        container.start();
        Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap.get(), "transactional.id", "check",
            "group.id", "check", "auto.offset.reset", "earliest", "isolation.level", "read_committed");
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            producer.initTransactions();
            producer.beginTransaction();
            producer.send(new ProducerRecord<>("orders", "book"));
            producer.commitTransaction();
        }
        long millis = Duration.ofNanos(System.nanoTime() - begun).toMillis();
        System.out.printf("Java's %s: committed after %d ms%n", container.getClass().getSimpleName(), millis);
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of("orders"));
            assertEquals("book", consumer.poll(Duration.ofSeconds(60)).iterator().next().value());
        }
    }
}
