import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Runs the calls of libraries.py with the Java client. Each is a line of words, and so is its result. */
public final class Remote {
    private static final Duration PATIENCE = Duration.ofSeconds(120);

    private final Map<String, KafkaConsumer<String, String>> consumers = new HashMap<>();
    private final Map<String, KafkaProducer<String, String>> producers = new HashMap<>();

    public static void main(String[] arguments) throws IOException {
        var remote = new Remote();
        var input = new BufferedReader(new InputStreamReader(System.in));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            List<String> words = List.of(line.split(" "));
            try {
                System.out.println("ok " + String.join(" ", remote.call(words.get(0), words.get(1), words.subList(2, words.size()))));
            } catch (KafkaException error) {
                System.out.println("error " + error.toString().replace('\n', ' '));
            }
        }
    }

    private List<String> call(String method, String name, List<String> words) {
        switch (method) {
            case "consumer" -> {
                consumers.put(name, new KafkaConsumer<>(settings(words), new StringDeserializer(), new StringDeserializer()));
                consumers.get(name).subscribe(words.subList(0, 1));
            }
            case "producer" -> {
                producers.put(name, new KafkaProducer<>(settings(words), new StringSerializer(), new StringSerializer()));
                producers.get(name).initTransactions();
            }
            case "poll" -> {
                return poll(consumers.get(name), words);
            }
            case "seek" -> consumers.get(name).seek(new TopicPartition(words.get(0), 0), Long.parseLong(words.get(1)));
            case "mark" -> consumers.get(name).commitSync(offsets(words));
            case "close" -> consumers.remove(name).close();
            case "write" -> {
                producers.get(name).beginTransaction();
                words.stream().skip(1).forEach(value -> producers.get(name).send(new ProducerRecord<>(words.get(0), value)));
                producers.get(name).flush();
            }
            case "offsets" -> {
                var offsets = offsets(words.subList(1, words.size()));
                producers.get(name).sendOffsetsToTransaction(offsets, consumers.get(words.get(0)).groupMetadata());
            }
            case "commit" -> producers.get(name).commitTransaction();
            case "abort" -> producers.get(name).abortTransaction();
            default -> throw new IllegalArgumentException(method);
        }
        return List.of();
    }

    private static List<String> poll(KafkaConsumer<String, String> consumer, List<String> last) {
        var values = new ArrayList<String>();
        Instant deadline = Instant.now().plus(PATIENCE);
        while (!values.containsAll(last)) {
            if (Instant.now().isAfter(deadline)) {
                throw new IllegalStateException("the consumer has read only " + values);
            }
            consumer.poll(Duration.ofMillis(100)).forEach(record -> values.add(record.value()));
        }
        return values;
    }

    /** The words are a topic and the offset of each partition. */
    private static Map<TopicPartition, OffsetAndMetadata> offsets(List<String> words) {
        var offsets = new HashMap<TopicPartition, OffsetAndMetadata>();
        for (int partition = 0; partition < words.size() - 1; partition++) {
            offsets.put(new TopicPartition(words.get(0), partition), new OffsetAndMetadata(Long.parseLong(words.get(partition + 1))));
        }
        return offsets;
    }

    /** The first word is a topic. */
    private static Map<String, Object> settings(List<String> words) {
        var settings = new HashMap<String, Object>(Map.of("fetch.max.wait.ms", 20));
        words.stream().skip(1).map(word -> word.split("=")).forEach(pair -> settings.put(pair[0], pair[1]));
        return settings;
    }
}
