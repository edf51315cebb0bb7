import org.apache.spark.sql.SparkSession;
import org.apache.spark.sql.streaming.Trigger;

/** Copies the new records of `input` to `output` in several micro-batches, and ends. Argument: the broker. */
public class SparkJob {
    public static void main(String[] arguments) throws Exception {
        String broker = arguments[0];
        try (var spark = SparkSession.builder().master("local[2]").config("spark.ui.enabled", false).getOrCreate()) {
            spark.readStream()
                    .format("kafka")
                    .option("kafka.bootstrap.servers", broker)
                    .option("kafka.isolation.level", "read_committed")
                    .option("subscribePattern", "in.*")
                    .option("startingTimestamp", 1)
                    .option("maxOffsetsPerTrigger", 160)
                    .load()
                    .select("value")
                    .writeStream()
                    .format("kafka")
                    .option("kafka.bootstrap.servers", broker)
                    .option("topic", "output")
                    .option("checkpointLocation", "checkpoint")
                    .trigger(Trigger.AvailableNow())
                    .start()
                    .awaitTermination();
        }
    }
}
