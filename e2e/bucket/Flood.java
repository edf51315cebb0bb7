import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.Properties;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicReference;
import org.apache.kafka.clients.producer.Callback;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * The Java client of stock_producers.py. For each line "TOPIC WARM_UP_SECONDS SECONDS KEY=VALUE..." it sends records of 1,000 bytes as
 * fast as it can. It prints a line after the warm-up, and then the acknowledged records a second.
 */
public class Flood {
    private final AtomicLong acknowledged = new AtomicLong();
    private final AtomicReference<Exception> failure = new AtomicReference<>();

    public static void main(String[] arguments) throws Exception {
        var input = new BufferedReader(new InputStreamReader(System.in));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            String[] words = line.split(" ");
            var settings = new Properties();
            for (int index = 3; index < words.length; index++) {
                String[] pair = words[index].split("=", 2);
                settings.put(pair[0], pair[1]);
            }
            var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer());
            var flood = new Flood();
            producer.send(new ProducerRecord<>(words[0], new byte[1])).get();
            System.out.println(flood.send(producer, words[0], Double.parseDouble(words[1])));
            System.out.println(flood.send(producer, words[0], Double.parseDouble(words[2])));
            producer.close(Duration.ZERO);
        }
    }

    private double send(KafkaProducer<byte[], byte[]> producer, String topic, double seconds) throws Exception {
        Callback count = (metadata, error) -> {
            failure.compareAndSet(null, error);
            acknowledged.incrementAndGet();
        };
        byte[] value = new byte[1000];
        long before = acknowledged.get();
        long begun = System.nanoTime();
        while (System.nanoTime() - begun < seconds * 1e9) {
            producer.send(new ProducerRecord<>(topic, value), count);
        }
        if (failure.get() != null) {
            throw failure.get();
        }
        return (acknowledged.get() - before) * 1e9 / (System.nanoTime() - begun);
    }
}
