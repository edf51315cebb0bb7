package ottla;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.RepetitionInfo;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;

class OttlaTest {
    @RegisterExtension
    static final OttlaExtension shared = new OttlaExtension();

    @RegisterExtension
    final OttlaExtension ottla = new OttlaExtension().set("num.partitions", 3);

    @RepeatedTest(2)
    void anInstanceFieldIsNewForEachTestAndAStaticOneIsShared(RepetitionInfo repetition) throws Exception {
        assertEquals(0, produce(ottla.bootstrap(), 2));
        assertEquals(repetition.getCurrentRepetition() - 1, produce(shared.bootstrap(), 0));
    }

    @Test
    void theRegistryHasAUrl() throws Exception {
        assertEquals("[]", subjects(ottla.registryUrl()));
    }

    @Test
    void aNoteFailsOnlyTheStrictAssertion() throws Exception {
        ottla.assertNoFindings();
        var writer = new StringSerializer();
        try (var producer = new KafkaProducer<>(Map.of("bootstrap.servers", ottla.bootstrap(), "transactional.id", "shop"), writer, writer)) {
            producer.initTransactions();
            producer.beginTransaction();
            producer.send(new ProducerRecord<>("orders", 0, null, "book")).get();
            producer.abortTransaction();
        }
        var reader = new StringDeserializer();
        try (var consumer = new KafkaConsumer<>(Map.of("bootstrap.servers", ottla.bootstrap()), reader, reader)) {
            var partition = new TopicPartition("orders", 0);
            consumer.assign(List.of(partition));
            consumer.seek(partition, 0);
            assertEquals(1, consumer.poll(Duration.ofSeconds(30)).count());
        }
        ottla.assertNoWarnings();
        assertTrue(assertThrows(AssertionError.class, ottla::assertNoFindings).getMessage().contains("isolation.level=read_committed"));
    }

    private static String subjects(String registryUrl) throws Exception {
        try (var body = URI.create(registryUrl + "/subjects").toURL().openStream()) {
            return new String(body.readAllBytes(), StandardCharsets.UTF_8);
        }
    }

    /** Returns the offset of the record. */
    private static long produce(String bootstrap, int partition) throws Exception {
        var text = new StringSerializer();
        try (var producer = new KafkaProducer<>(Map.of("bootstrap.servers", bootstrap), text, text)) {
            return producer.send(new ProducerRecord<>("orders", partition, null, "book")).get().offset();
        }
    }
}
