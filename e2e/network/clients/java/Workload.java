import java.time.Duration;
import java.time.LocalTime;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** A producer, a consumer and transactional workers with the Java client. ../../README.md describes them. */
public final class Workload {
    private static final int PARTITIONS = 3;
    private static final int ABORT_EVERY = 10;

    private final String bootstrap;
    private final String name;
    private volatile boolean isStopping;

    private interface Action {
        void run() throws Exception;
    }

    private Workload(String bootstrap, String name) {
        this.bootstrap = bootstrap;
        this.name = name;
    }

    public static void main(String[] arguments) throws Exception {
        Workload workload = new Workload(arguments[0], arguments[1]);
        String padding = "x".repeat(Integer.parseInt(arguments[3]));
        new Thread(() -> workload.produce(padding, Long.parseLong(arguments[4]))).start();
        workload.consume();
        for (int number = 0; number < Integer.parseInt(arguments[2]); number++) {
            workload.work(number);
        }
        System.in.read();
        workload.isStopping = true;
        System.in.readAllBytes();
        Runtime.getRuntime().halt(0);
    }

    /** Runs the action in a thread until the process ends, whether or not it fails. */
    private static void repeat(String title, Action action) {
        new Thread(() -> {
            while (true) {
                try {
                    Thread.sleep(10);
                    action.run();
                } catch (Exception error) {
                    System.err.println(LocalTime.now() + " " + title + ": " + error);
                }
            }
        }).start();
    }

    private KafkaProducer<String, String> producer(Map<String, Object> further) {
        Map<String, Object> settings = new HashMap<>(further);
        settings.put("bootstrap.servers", bootstrap);
        return new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
    }

    private KafkaConsumer<String, String> subscriber(Map<String, Object> further) {
        Map<String, Object> settings = new HashMap<>(further);
        settings.putAll(Map.of("bootstrap.servers", bootstrap, "auto.offset.reset", "earliest"));
        var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(name + "-input"));
        return consumer;
    }

    private void produce(String padding, long pauseMillis) {
        try (var producer = producer(Map.of())) {
            for (int number = 0; !isStopping; number++) {
                for (int partition = 0; partition < PARTITIONS; partition++) {
                    send(producer, new ProducerRecord<>(name + "-input", partition, padding, String.valueOf(number)));
                }
                Thread.sleep(pauseMillis);
            }
        } catch (InterruptedException error) {
            throw new IllegalStateException(error);
        }
        System.out.println("flushed");
    }

    private static void send(KafkaProducer<String, String> producer, ProducerRecord<String, String> record) {
        long begun = System.nanoTime();
        producer.send(record, (sent, error) -> {
            long millis = (System.nanoTime() - begun) / 1_000_000;
            System.out.println(error == null ? "produce " + sent.partition() + " " + record.value() + " " + millis : "failed " + error);
        });
    }

    private void consume() {
        var consumer = subscriber(Map.of("group.id", name + "-tail"));
        repeat("consume", () -> {
            for (var record : consumer.poll(Duration.ofSeconds(1))) {
                System.out.println("consume " + record.partition() + " " + record.value());
            }
        });
    }

    /** Copies the input to the same partitions of the output. After any error, a new producer ends the open transaction. */
    private void work(int number) {
        var consumer = subscriber(Map.of("group.id", name, "enable.auto.commit", false, "isolation.level", "read_committed"));
        repeat("worker " + number, () -> {
            var producer = producer(Map.of("transactional.id", name + "-" + number));
            try {
                // A client may first try a silent address. This lets the consumer do so while the producer does.
                consumer.partitionsFor(name + "-input");
                producer.initTransactions();
                rewind(consumer);
                int transactions = 0;
                while (true) {
                    var batch = consumer.poll(Duration.ofSeconds(1));
                    if (!batch.isEmpty()) {
                        transactions++;
                        transact(consumer, producer, batch, transactions % ABORT_EVERY == 0);
                    }
                }
            } finally {
                producer.close(Duration.ZERO);
            }
        });
    }

    private void transact(KafkaConsumer<String, String> consumer, KafkaProducer<String, String> producer,
            ConsumerRecords<String, String> batch, boolean aborts) {
        producer.beginTransaction();
        batch.forEach(record -> producer.send(new ProducerRecord<>(name + "-output", record.partition(), null, record.value())));
        for (int partition = 0; partition < PARTITIONS; partition++) {
            producer.send(new ProducerRecord<>(name + "-output", partition, null, "filler"));
        }
        producer.sendOffsetsToTransaction(batch.nextOffsets(), consumer.groupMetadata());
        if (aborts) {
            producer.flush();
            producer.abortTransaction();
            rewind(consumer);
        } else {
            producer.commitTransaction();
            batch.partitions().forEach(partition -> System.out.println("pipeline " + partition.partition()));
        }
    }

    private static void rewind(KafkaConsumer<String, String> consumer) {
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
