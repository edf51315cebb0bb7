import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.ConsumerGroupMetadata;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.Producer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;

/** The activities "transaction" and "pipeline". After a fatal error, a new producer ends the open transaction. */
final class Transactions {
    private static final int ABORT_EVERY = 10;

    private final Workload workload;
    private final Producer<byte[], byte[]> producer;

    private Transactions(Workload workload, Producer<byte[], byte[]> producer) {
        this.workload = workload;
        this.producer = producer;
    }

    static void startWithoutInput(Workload workload) {
        ConsumerGroupMetadata group;
        try (var consumer = workload.consumer("transaction", Map.of())) {
            group = consumer.groupMetadata();
        }
        Workload.repeat("transaction", 1000, () -> {
            var producer = workload.producer(Map.of("transactional.id", workload.name));
            try {
                producer.initTransactions();
                while (true) {
                    new Transactions(workload, producer).begin(ConsumerRecords.empty());
                    producer.sendOffsetsToTransaction(Map.of(new TopicPartition(workload.input, 0), new OffsetAndMetadata(0)), group);
                    producer.commitTransaction();
                    System.out.println("transaction");
                    Thread.sleep(1000);
                }
            } finally {
                producer.close(Duration.ZERO);
            }
        });
    }

    static void startWorker(Workload workload, int number) {
        var consumer = workload.consumer("pipeline", Map.of("enable.auto.commit", false, "isolation.level", "read_committed"));
        consumer.subscribe(List.of(workload.input));
        Workload.repeat("worker " + number, 10, () -> {
            var producer = new ReportingProducer(workload.settings(Map.of("transactional.id", workload.name + "-pipeline-" + number)));
            try {
                new Transactions(workload, producer).copyUntilError(consumer);
            } catch (RuntimeException error) {
                Workload.reportError("fatal", error);
            } finally {
                producer.close(Duration.ZERO);
            }
        });
    }

    private void copyUntilError(KafkaConsumer<String, String> consumer) throws InterruptedException {
        // A client may first try a silent address. This lets the consumer do so while the producer does.
        consumer.partitionsFor(workload.input);
        producer.initTransactions();
        rewindToCommitted(consumer);
        int count = 0;
        while (true) {
            var batch = consumer.poll(Duration.ofSeconds(1));
            if (!batch.isEmpty()) {
                count++;
                copy(consumer, batch, count);
            }
        }
    }

    private void copy(KafkaConsumer<String, String> consumer, ConsumerRecords<String, String> batch, int count)
            throws InterruptedException {
        begin(batch);
        // A fault should find the offsets both together with the records and after them.
        if (count % 3 > 0) {
            producer.flush();
            Thread.sleep(count % 3 * 10L);
        }
        Map<TopicPartition, OffsetAndMetadata> ends = new HashMap<>();
        batch.forEach(last -> ends.put(new TopicPartition(last.topic(), last.partition()), new OffsetAndMetadata(last.offset() + 1)));
        producer.sendOffsetsToTransaction(ends, consumer.groupMetadata());
        if (count % ABORT_EVERY == 0) {
            producer.flush();
            producer.abortTransaction();
            rewindToCommitted(consumer);
            return;
        }
        try {
            producer.commitTransaction();
        } catch (KafkaException refused) {
            // This throws unless the error is abortable.
            producer.abortTransaction();
            batch.partitions().forEach(partition -> consumer.seek(partition, batch.records(partition).get(0).offset()));
        }
    }

    /** Begins a transaction, and sends the copies and the fillers. */
    private void begin(ConsumerRecords<String, String> batch) {
        producer.beginTransaction();
        batch.forEach(record -> send(record.partition(), record.value() + " " + System.nanoTime()));
        for (int partition = 0; partition < Workload.PARTITIONS; partition++) {
            send(partition, "filler");
        }
    }

    private void send(int partition, String value) {
        producer.send(new ProducerRecord<>(workload.output, partition, null, Workload.bytes(value)));
    }

    private static void rewindToCommitted(KafkaConsumer<String, String> consumer) {
        var committed = consumer.committed(consumer.assignment());
        for (var partition : consumer.assignment()) {
            if (committed.get(partition) == null) {
                consumer.seekToBeginning(List.of(partition));
            } else {
                consumer.seek(partition, committed.get(partition));
            }
        }
    }
}
