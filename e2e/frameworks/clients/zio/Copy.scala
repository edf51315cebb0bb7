import org.apache.kafka.clients.producer.ProducerRecord
import zio.{Chunk, LogLevel, Runtime, ZIO, ZIOAppDefault, ZLogger}
import zio.kafka.consumer.{CommittableRecord, Consumer, ConsumerSettings, OffsetBatch, Subscription}
import zio.kafka.producer.{TransactionalProducer, TransactionalProducerSettings}
import zio.kafka.serde.Serde

/** Copies the input with ZIO Kafka, one transaction per chunk. */
object Copy extends ZIOAppDefault {
  private val servers = sys.env("BOOTSTRAP").split(',').toList
  private val name = sys.env("NAME")

  private val consumerSettings = ConsumerSettings(servers)
    .withGroupId(name)
    .withOffsetRetrieval(Consumer.OffsetRetrieval.Auto(Consumer.AutoOffsetStrategy.Earliest))
    .withReadCommitted(true)
    .withRebalanceSafeCommits(true)

  /** The default logger writes to stdout. */
  override val bootstrap = Runtime.removeDefaultLoggers ++
    Runtime.addLogger(ZLogger.default.map(System.err.println(_: String)).filterLogLevel(_ >= LogLevel.Info))

  private def copy(producer: TransactionalProducer, records: Chunk[CommittableRecord[String, String]]) = {
    val copies = records.map(record => new ProducerRecord[String, String](name, record.value))
    val offsets = OffsetBatch(records.map(_.offset))
    ZIO.scoped {
      producer.createTransaction.flatMap(_.produceChunkBatch(copies, Serde.string, Serde.string, offsets))
    }.uninterruptible
  }

  override def run = for {
    // Each of these first probes the brokers with a timeout of 5 s, which expires if many JVMs start at once.
    consumer <- Consumer.make(consumerSettings).retryN(10)
    producer <- TransactionalProducer.make(TransactionalProducerSettings(servers, s"$name-producer"), consumer).retryN(10)
    input = consumer.plainStream(Subscription.topics("input"), Serde.string, Serde.string)
    _ <- input.chunks.runForeach(copy(producer, _))
  } yield ()
}
