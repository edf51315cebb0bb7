import java.time.Duration;
import java.time.LocalTime;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.consumer.ConsumerGroupMetadata;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The activities of the failover matrix with the Java client. */
public final class Failover {
    private static final int PARTITIONS = 3;

    private final String bootstrap;
    private final String name;

    private interface Action {
        void run() throws Exception;
    }

    private Failover(String bootstrap, String name) {
        this.bootstrap = bootstrap;
        this.name = name;
    }

    public static void main(String[] arguments) throws Exception {
        Failover client = new Failover(arguments[0], arguments[1]);
        client.produce();
        client.consume(client.name, client.name);
        client.consume("quiet", client.name + "-quiet");
        client.transact();
        client.administer();
        System.in.readAllBytes();
        Runtime.getRuntime().halt(0);
    }

    /** Runs the action in a thread until the process ends, whether or not it fails. */
    private static void repeat(String title, long pauseMillis, Action action) {
        new Thread(() -> {
            while (true) {
                try {
                    Thread.sleep(pauseMillis);
                    action.run();
                } catch (Exception error) {
                    System.err.println(LocalTime.now() + " " + title + ": " + error);
                }
            }
        }).start();
    }

    private Map<String, Object> settings(Map<String, Object> further) {
        Map<String, Object> settings = new HashMap<>(further);
        settings.put("bootstrap.servers", bootstrap);
        return settings;
    }

    private KafkaProducer<String, String> producer(Map<String, Object> further) {
        return new KafkaProducer<>(settings(further), new StringSerializer(), new StringSerializer());
    }

    private KafkaConsumer<String, String> consumer(String group) {
        Map<String, Object> settings = settings(Map.of("group.id", group, "auto.offset.reset", "earliest"));
        return new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
    }

    private void produce() {
        KafkaProducer<String, String> producer = producer(Map.of());
        repeat("produce", 1000, () -> {
            for (int partition = 0; partition < PARTITIONS; partition++) {
                producer.send(new ProducerRecord<>(name, partition, null, "busy"), (sent, error) -> {
                    if (error == null) {
                        System.out.println("produce " + sent.partition());
                    }
                });
            }
        });
    }

    private void consume(String topic, String group) {
        KafkaConsumer<String, String> consumer = consumer(group);
        consumer.subscribe(List.of(topic));
        repeat(group, 10, () -> {
            for (var record : consumer.poll(Duration.ofSeconds(1))) {
                System.out.println(record.value() + " " + record.partition());
            }
        });
    }

    private void transact() {
        ConsumerGroupMetadata group;
        try (KafkaConsumer<String, String> consumer = consumer(name + "-offsets")) {
            group = consumer.groupMetadata();
        }
        repeat("transaction", 1000, () -> {
            KafkaProducer<String, String> producer = producer(Map.of("transactional.id", name));
            try {
                producer.initTransactions();
                while (true) {
                    producer.beginTransaction();
                    for (int partition = 0; partition < PARTITIONS; partition++) {
                        producer.send(new ProducerRecord<>("output", partition, null, "value"));
                    }
                    producer.sendOffsetsToTransaction(Map.of(new TopicPartition(name, 0), new OffsetAndMetadata(0)), group);
                    producer.commitTransaction();
                    System.out.println("transaction");
                    Thread.sleep(1000);
                }
            } finally {
                producer.close(Duration.ZERO);
            }
        });
    }

    // The successor of listConsumerGroups is missing from the older version.
    @SuppressWarnings("removal")
    private void administer() {
        Admin admin = Admin.create(settings(Map.of()));
        repeat("admin", 1000, () -> {
            admin.describeTopics(List.of(name)).allTopicNames().get();
            admin.listConsumerGroups().all().get();
            admin.describeConsumerGroups(List.of(name)).all().get();
            System.out.println("admin");
        });
    }
}
