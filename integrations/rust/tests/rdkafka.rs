//! A test of transactional code that uses rdkafka.

use ottla::{ApiKey, Fault, FaultAction};
use rdkafka::ClientConfig;
use rdkafka::error::KafkaResult;
use rdkafka::producer::{BaseProducer, BaseRecord, Producer};
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(60);

fn place_order(servers: &str) -> KafkaResult<()> {
    let producer: BaseProducer =
        ClientConfig::new().set("bootstrap.servers", servers).set("transactional.id", "shop").create()?;
    producer.init_transactions(TIMEOUT)?;
    producer.begin_transaction()?;
    producer.send(BaseRecord::to("orders").key("max").payload("book")).map_err(|(error, _)| error)?;
    producer.commit_transaction(TIMEOUT)
}

#[test]
fn an_order_is_placed_once() -> Result<(), Box<dyn std::error::Error>> {
    let mut broker = ottla::Broker::in_memory().start()?;
    broker.create_topic("orders", 3)?;
    // The commit succeeds, but its response is lost.
    broker.faults().add(Fault::new(ApiKey::END_TXN, FaultAction::DropResponse));

    place_order(&broker.bootstrap())?; // your code, with any client

    broker.restart()?; // a crash
    assert_eq!(broker.records("orders")?.len(), 1);
    assert_eq!(broker.faults().pending(), 0);
    Ok(())
}
