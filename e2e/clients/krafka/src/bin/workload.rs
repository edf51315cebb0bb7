//! The program of e2e/workload with krafka. It only produces and consumes. It lives here to share the lock file.

use krafka::Kafka;
use krafka::consumer::AutoOffsetReset;
use krafka::producer::Record;
use std::error::Error;
use std::time::Duration;

const PARTITIONS: i32 = 3;
const PAUSE: Duration = Duration::from_secs(1);

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = std::env::args().collect();
    let [_, bootstrap, name, ..] = &arguments[..] else { return Err("usage: workload BOOTSTRAP NAME".into()) };
    std::thread::spawn(|| {
        std::io::stdin().lines().for_each(drop);
        std::process::exit(0);
    });
    let topic = format!("{name}-input");
    let group = format!("{name}-consume");
    tokio::try_join!(produce(bootstrap, &topic), consume(bootstrap, &topic, &group))?;
    Ok(())
}

async fn produce(bootstrap: &str, topic: &str) -> Result<(), Box<dyn Error>> {
    let kafka = Kafka::builder(bootstrap).connect().await?;
    let producer = kafka.producer().build().await?;
    loop {
        for partition in 0..PARTITIONS {
            match producer.send(Record::new(topic, "0".to_owned()).partition(partition)).await {
                Ok(_) => println!("produce {partition}"),
                Err(error) => println!("failed {error}"),
            }
        }
        tokio::time::sleep(PAUSE).await;
    }
}

async fn consume(bootstrap: &str, topic: &str, group: &str) -> Result<(), Box<dyn Error>> {
    let kafka = Kafka::builder(bootstrap).connect().await?;
    let mut builder = kafka.consumer(group).auto_offset_reset(AutoOffsetReset::Earliest);
    if let Ok(rack) = std::env::var("WORKLOAD_RACK") {
        builder = builder.client_rack(rack);
    }
    let consumer = builder.build().await?;
    consumer.subscribe([topic]).await?;
    loop {
        for record in consumer.poll(PAUSE).await? {
            println!("consume {} {}", record.partition, record.value_str().unwrap_or_default());
        }
    }
}
