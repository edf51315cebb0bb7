import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import org.apache.kafka.clients.consumer.Consumer;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.Producer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.ProducerFencedException;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Reads orders and writes one receipt for each, exactly once. Arguments: the bootstrap servers and an instance name. */
public final class Billing {
    private final Consumer<String, String> consumer;
    private final Producer<String, String> producer;

    private Billing(Consumer<String, String> consumer, Producer<String, String> producer) {
        this.consumer = consumer;
        this.producer = producer;
    }

    public static void main(String[] arguments) throws InterruptedException {
        if (arguments.length != 2) {
            throw new IllegalArgumentException("usage: Billing BOOTSTRAP_SERVERS INSTANCE_NAME");
        }
        Map<String, Object> consumerConfig = Map.of(
            "bootstrap.servers", arguments[0],
            "group.id", "billing",
            "enable.auto.commit", false,
            "isolation.level", "read_committed",
            "auto.offset.reset", "earliest",
            "session.timeout.ms", 10_000);
        // The id is unique to this instance and survives its restarts, so a restart aborts what a crash left open.
        Map<String, Object> producerConfig = Map.of(
            "bootstrap.servers", arguments[0],
            "transactional.id", "billing-" + arguments[1]);
        try (var consumer = new KafkaConsumer<>(consumerConfig, new StringDeserializer(), new StringDeserializer());
             var producer = new KafkaProducer<>(producerConfig, new StringSerializer(), new StringSerializer())) {
            new Billing(consumer, producer).run();
        }
    }

    /** Rebalances happen only inside poll(), and no transaction is open there. So no rebalance listener is needed. */
    private void run() throws InterruptedException {
        retry(producer::initTransactions);
        consumer.subscribe(List.of("orders"));
        while (true) {
            ConsumerRecords<String, String> orders = consumer.poll(Duration.ofSeconds(1));
            if (orders.isEmpty()) {
                continue;
            }
            try {
                commit(orders);
            } catch (ProducerFencedException fenced) {
                // This producer cannot recover. Exit, and let the supervisor decide whether to restart.
                throw fenced;
            } catch (KafkaException | ExecutionException failure) {
                System.err.println("aborting the transaction: " + failure);
                // After any other fatal error, this throws too.
                retry(producer::abortTransaction);
                rewind(orders);
            }
        }
    }

    private void commit(ConsumerRecords<String, String> orders) throws ExecutionException, InterruptedException {
        producer.beginTransaction();
        List<Future<?>> receipts = new ArrayList<>();
        for (ConsumerRecord<String, String> order : orders) {
            receipts.add(producer.send(new ProducerRecord<>("receipts", order.key(), "receipt for " + order.value())));
        }
        // If a record fails while the offsets are queued, kafka-clients 4.4.0 can hang in the next transaction.
        producer.flush();
        for (Future<?> receipt : receipts) {
            receipt.get();
        }
        // With the group metadata, the broker refuses the offsets if this consumer has lost its partitions.
        retry(() -> producer.sendOffsetsToTransaction(orders.nextOffsets(), consumer.groupMetadata()));
        retry(producer::commitTransaction);
    }

    /** An abort does not move the consumer, so without this the orders would be skipped. */
    private void rewind(ConsumerRecords<String, String> orders) {
        for (TopicPartition partition : orders.partitions()) {
            consumer.seek(partition, orders.records(partition).get(0).offset());
        }
    }

    /** After a timeout the outcome of a call is unknown, and only the same call can find it out. */
    private static void retry(Runnable call) {
        while (true) {
            try {
                call.run();
                return;
            } catch (TimeoutException timeout) {
                System.err.println("retrying: " + timeout);
            }
        }
    }
}
