import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CountDownLatch;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.ConsumerGroupMetadata;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.Producer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * A record fails while the offset of partition 0 is queued in the producer. The next transaction sends the offset of
 * partition 1, or of partition 0 in the control run. Arguments: BOOTSTRAP provoke|control.
 */
public final class UnsentOffsets {
    private static final String TOPIC = "unsent-offsets-" + UUID.randomUUID();

    private UnsentOffsets() { }

    public static void main(String[] arguments) throws Exception {
        String bootstrap = arguments[0];
        try (Admin admin = Admin.create(Map.of("bootstrap.servers", bootstrap))) {
            // Kafka applies the limit to transaction markers too.
            NewTopic topic = new NewTopic(TOPIC, 2, (short) 1).configs(Map.of("max.message.bytes", "1000"));
            admin.createTopics(List.of(topic)).all().get();
        }
        Map<String, Object> settings = Map.of(
            "bootstrap.servers", bootstrap, "group.id", TOPIC, "transactional.id", TOPIC, "max.block.ms", 20_000);
        var group = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer()).groupMetadata();
        var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
        producer.initTransactions();
        abortWithQueuedOffsets(producer, group);
        producer.beginTransaction();
        try {
            producer.sendOffsetsToTransaction(offsetOf(arguments[1].equals("provoke") ? 1 : 0), group);
            System.out.println("returns");
        } catch (TimeoutException timeout) {
            System.out.println("hangs");
        }
        // Closing the producer would wait for the same request.
        System.exit(0);
    }

    private static void abortWithQueuedOffsets(Producer<String, String> producer, ConsumerGroupMetadata group)
            throws InterruptedException {
        Thread caller = Thread.currentThread();
        CountDownLatch refused = new CountDownLatch(1);
        producer.beginTransaction();
        producer.send(new ProducerRecord<>(TOPIC, "x".repeat(2000)), (metadata, error) -> {
            refused.countDown();
            // The producer notes the failure only after this callback, which lasts until the offsets are queued.
            while (caller.getState() != Thread.State.TIMED_WAITING) {
                Thread.yield();
            }
        });
        refused.await();
        try {
            producer.sendOffsetsToTransaction(offsetOf(0), group);
            throw new IllegalStateException("the refused record has not failed its transaction");
        } catch (KafkaException expected) {
            producer.abortTransaction();
        }
    }

    private static Map<TopicPartition, OffsetAndMetadata> offsetOf(int partition) {
        return Map.of(new TopicPartition(TOPIC, partition), new OffsetAndMetadata(0));
    }
}
