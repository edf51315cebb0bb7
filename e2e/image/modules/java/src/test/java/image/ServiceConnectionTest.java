package image;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.SpringBootConfiguration;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.boot.testcontainers.service.connection.ServiceConnection;
import org.springframework.context.annotation.Bean;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.core.KafkaTemplate;
import org.testcontainers.kafka.KafkaContainer;
import org.testcontainers.utility.DockerImageName;

/** A Spring Boot application finds the container by itself, and sends a transaction through it. */
@SpringBootTest(properties = {
    "spring.kafka.producer.transaction-id-prefix=check-",
    "spring.kafka.consumer.auto-offset-reset=earliest",
    "spring.kafka.consumer.isolation-level=read_committed",
})
class ServiceConnectionTest {
    private static final BlockingQueue<String> RECEIVED = new LinkedBlockingQueue<>();

    @SpringBootConfiguration
    @EnableAutoConfiguration
    static class Application {
        @Bean
        @ServiceConnection
        KafkaContainer kafka() {
            return new KafkaContainer(DockerImageName.parse(System.getProperty("image")).asCompatibleSubstituteFor("apache/kafka"));
        }

        @KafkaListener(id = "check", topics = "orders")
        void receive(String value) {
            RECEIVED.add(value);
        }
    }

    @Test
    void aTransactionReachesTheListener(@Autowired KafkaTemplate<String, String> template) throws InterruptedException {
        template.executeInTransaction(operations -> operations.send("orders", "book"));
        assertEquals("book", RECEIVED.poll(60, TimeUnit.SECONDS));
    }
}
