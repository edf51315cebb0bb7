//! An async test with krafka.

use krafka::Kafka;
use krafka::producer::Record;
use ottla::{ApiKey, Broker, ErrorCode, Fault, FaultAction};
use std::time::Duration;

#[tokio::test]
async fn a_transaction_that_takes_too_long_cannot_commit() -> Result<(), Box<dyn std::error::Error>> {
    let broker = Broker::in_memory().start()?;
    broker.create_topic("orders", 1)?;
    let refusal = FaultAction::Error(ErrorCode::NOT_ENOUGH_REPLICAS);
    broker.faults().add(Fault::new(ApiKey::PRODUCE, refusal).times(2));

    let kafka = Kafka::builder(broker.bootstrap()).connect().await?;
    let producer = kafka.producer().build_transactional("shop").await?;
    producer.begin()?;
    producer.send(Record::new("orders", "book")).await?;
    assert_eq!(broker.faults().pending(), 0, "the producer has retried");

    broker.advance_clock(Duration::from_secs(3600))?;
    assert!(producer.commit().await.is_err());
    assert_eq!((broker.records("orders")?.len(), broker.uncommitted_records("orders")?.len()), (0, 1));
    Ok(())
}
