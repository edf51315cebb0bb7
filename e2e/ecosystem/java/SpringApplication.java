import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.springframework.kafka.core.DefaultKafkaConsumerFactory;
import org.springframework.kafka.core.DefaultKafkaProducerFactory;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.kafka.listener.ConcurrentMessageListenerContainer;
import org.springframework.kafka.listener.ContainerProperties;
import org.springframework.kafka.listener.DeadLetterPublishingRecoverer;
import org.springframework.kafka.listener.DefaultAfterRollbackProcessor;
import org.springframework.kafka.listener.MessageListener;
import org.springframework.kafka.transaction.KafkaTransactionManager;
import org.springframework.util.backoff.FixedBackOff;

/** Copies a topic in transactions. Arguments: the broker, and the group protocol, which names topic and group too. */
public class SpringApplication {
    public static void main(String[] arguments) throws InterruptedException {
        String broker = arguments[0], protocol = arguments[1];
        var producers = new DefaultKafkaProducerFactory<>(
                Map.of("bootstrap.servers", broker), new StringSerializer(), new StringSerializer());
        producers.setTransactionIdPrefix(protocol + "-");
        var template = new KafkaTemplate<>(producers);
        var consumers = new DefaultKafkaConsumerFactory<>(
                Map.of("bootstrap.servers", broker, "group.id", protocol, "group.protocol", protocol,
                        "isolation.level", "read_committed", "auto.offset.reset", "earliest"),
                new StringDeserializer(), new StringDeserializer());

        var properties = new ContainerProperties(protocol);
        properties.setKafkaAwareTransactionManager(new KafkaTransactionManager<>(producers));
        properties.setMessageListener(listener(template));
        var container = new ConcurrentMessageListenerContainer<>(consumers, properties);
        container.setConcurrency(2);
        container.setAfterRollbackProcessor(new DefaultAfterRollbackProcessor<>(
                new DeadLetterPublishingRecoverer(template), new FixedBackOff(0, 3), template, true));
        container.start();
        Thread.currentThread().join();
    }

    /** Throws once for a transient record and always for a poison record, after the broker has stored the copy. */
    private static MessageListener<String, String> listener(KafkaTemplate<String, String> template) {
        Set<String> failures = ConcurrentHashMap.newKeySet();
        return record -> {
            String value = record.value();
            template.send(record.topic() + "-out", value).join();
            if (value.startsWith("poison") || value.startsWith("transient") && failures.add(value)) {
                throw new IllegalStateException("planned failure at " + value);
            }
        };
    }
}
