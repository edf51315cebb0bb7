//! A broker with many threads. This is the only test of its process, so all threads of Ottla are that broker's.
#![expect(clippy::unwrap_used, reason = "a step that fails ends the test")]

use bytes::Bytes;
use ottla::Broker;
use ottla_client::{Client, Consumer, Isolation, Producer, ProducerOptions, Record};
use std::time::Duration;
use tokio::task::JoinSet;

const PARTITIONS: i32 = 16;
const RECORDS: usize = 60;
/// A fetch may wait longer than this, so a lost wake-up fails the test.
const DEADLINE: Duration = Duration::from_secs(240);

/// Small and large batches are mixed, so that a group has entries that are copied at once and entries that are queued.
fn value(partition: i32, number: usize) -> Bytes {
    let copies = [1, 900, 20, 9000, 30_000][(number + partition as usize) % 5];
    format!("{partition:02}-{number:03};").repeat(copies).into()
}

async fn produce(client: Client, partition: i32) {
    let mut producer = Producer::start(client, ProducerOptions::default()).await.unwrap();
    for number in 0..RECORDS {
        let key = Some(number.to_string().into());
        let record = Record { key, value: Some(value(partition, number)), ..Default::default() };
        producer.send("t", Some(partition), vec![record]).await.unwrap();
    }
}

async fn consume(client: Client, partition: i32) {
    let mut consumer = Consumer::new(&client, Isolation::ReadCommitted);
    consumer.assign("t", partition, 0);
    let mut number = 0;
    while number < RECORDS {
        for found in consumer.poll(2 * DEADLINE).await.unwrap() {
            assert_eq!(found.offset, number as i64);
            assert!(found.value == Some(value(partition, number)), "{partition}: {number}");
            number += 1;
        }
    }
}

async fn on_all_partitions<F>(broker: &Broker, work: fn(Client, i32) -> F)
where
    F: Future<Output = ()> + Send + 'static,
{
    let client = Client::connect(&broker.bootstrap()).await.unwrap();
    let tasks: JoinSet<()> = (0..PARTITIONS).map(|partition| work(client.apart(), partition)).collect();
    tokio::time::timeout(DEADLINE, tasks.join_all()).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn sixteen_threads_keep_every_record_while_it_is_read_rewritten_and_compacted() {
    let folder = tempfile::tempdir().unwrap();
    let mut broker = Broker::on_folder(folder.path())
        .set("num.network.threads", "16")
        .set("num.io.threads", "16")
        .set("ottla.memory.limit.bytes", "4GiB")
        .set("ottla.tail.max.batches", "100")
        .set("ottla.rewrite.buffer.bytes", "256KiB")
        .set("log.cleaner.backoff.ms", "20")
        .start()
        .unwrap();
    broker.create_topic_with("t", PARTITIONS, &[("cleanup.policy", "compact"), ("segment.ms", "1")]).unwrap();
    tokio::join!(on_all_partitions(&broker, consume), on_all_partitions(&broker, produce));
    if let Ok(threads) = std::fs::read_dir("/proc/self/task") {
        let names: String = threads
            .flatten()
            .flat_map(|thread| std::fs::read_to_string(thread.path().join("comm")))
            .collect();
        assert!(names.matches("ottla-net").count() >= 16, "{names}");
        assert_eq!(names.matches("ottla-ahead").count(), 16);
    }
    broker.restart().unwrap();
    on_all_partitions(&broker, consume).await;
}
