import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.springframework.kafka.core.DefaultKafkaConsumerFactory;
import org.springframework.kafka.core.DefaultKafkaProducerFactory;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.kafka.listener.BatchMessageListener;
import org.springframework.kafka.listener.ConcurrentMessageListenerContainer;
import org.springframework.kafka.listener.ContainerProperties;
import org.springframework.kafka.listener.MessageListener;
import org.springframework.kafka.transaction.KafkaTransactionManager;

/** Copies the input with a transactional listener of Spring Kafka. The argument is a mode of ../../README.md. */
public final class Copy {
    private static final String BOOTSTRAP = System.getenv("BOOTSTRAP");
    private static final String NAME = System.getenv("NAME");
    /** One listener per partition. Their producers outnumber the ten attempts that Spring gives a record. */
    private static final int HIGH_CONCURRENCY = 12;

    public static void main(String[] arguments) {
        String mode = arguments[0];
        var producers = new DefaultKafkaProducerFactory<>(
                Map.of("bootstrap.servers", BOOTSTRAP), new StringSerializer(), new StringSerializer());
        producers.setTransactionIdPrefix(NAME + "-");
        var template = new KafkaTemplate<>(producers);
        var consumers = new DefaultKafkaConsumerFactory<>(
                Map.of("bootstrap.servers", BOOTSTRAP, "group.id", NAME, "group.protocol", System.getenv("GROUP_PROTOCOL"),
                        "isolation.level", "read_committed", "auto.offset.reset", "earliest"),
                new StringDeserializer(), new StringDeserializer());

        var properties = new ContainerProperties("input");
        properties.setKafkaAwareTransactionManager(new KafkaTransactionManager<>(producers));
        properties.setMessageListener(switch (mode) {
            case "record", "cached" -> recordListener(template);
            case "batch" -> batchListener(template);
            case "shared" -> auditingListener(template);
            default -> throw new IllegalArgumentException("unknown mode " + mode);
        });
        var container = new ConcurrentMessageListenerContainer<>(consumers, properties);
        container.setConcurrency(mode.equals("cached") ? HIGH_CONCURRENCY : 1);
        container.start();
    }

    private static MessageListener<String, String> recordListener(KafkaTemplate<String, String> template) {
        return record -> template.send(NAME, record.value());
    }

    private static BatchMessageListener<String, String> batchListener(KafkaTemplate<String, String> template) {
        return records -> records.forEach(record -> template.send(NAME, record.value()));
    }

    /** Also has another thread write each value to a second topic, in a transaction without offsets that nothing repeats. */
    private static MessageListener<String, String> auditingListener(KafkaTemplate<String, String> template) {
        Executor auditor = Executors.newSingleThreadExecutor();
        Set<String> audited = ConcurrentHashMap.newKeySet();
        return record -> {
            String value = record.value();
            template.send(NAME, value);
            if (audited.add(value)) {
                auditor.execute(() -> template.executeInTransaction(inside -> inside.send(NAME + "-audit", value).join()));
            }
        };
    }
}
