package copy;

import io.smallrye.mutiny.Uni;
import io.smallrye.reactive.messaging.kafka.KafkaRecord;
import io.smallrye.reactive.messaging.kafka.KafkaRecordBatch;
import io.smallrye.reactive.messaging.kafka.transactions.KafkaTransactions;
import jakarta.enterprise.context.ApplicationScoped;
import org.eclipse.microprofile.reactive.messaging.Channel;
import org.eclipse.microprofile.reactive.messaging.Incoming;

/** Copies the input with Quarkus, one transaction per batch. The channels are in application.properties. */
@ApplicationScoped
public class Copy {
    @Channel("output")
    KafkaTransactions<String> transactions;

    @Incoming("input")
    public Uni<Void> copy(KafkaRecordBatch<String, String> batch) {
        return transactions.withTransactionAndAck(batch, emitter -> {
            for (KafkaRecord<String, String> record : batch) {
                emitter.send(record.getPayload());
            }
            return Uni.createFrom().voidItem();
        });
    }
}
