//! The commands on many topics, partitions and groups: their requests, their memory and their results.

use crate::cli::{TestBroker, command};
use crate::web_client::get;
use ottla::Broker;
use ottla_client::{Client, Compression, GroupOffset, Membership, Producer, ProducerOptions, Record};
use serde_json::json;
use std::io::{BufRead, BufReader, Write};
use std::process::Child;

const MAX_COMMAND_BYTES: u64 = 128 << 20;

impl TestBroker {
    fn with_metrics() -> TestBroker {
        TestBroker(Broker::in_memory().metrics("127.0.0.1:0").start().unwrap())
    }

    /// The requests that a command sends, besides those that open a connection.
    fn requests(&self, line: &str) -> u64 {
        let total = || -> u64 {
            let page = get(self.0.metrics_address().unwrap(), "/metrics").body;
            let counters = page
                .lines()
                .filter(|line| line.starts_with("ottla_requests_total{") && !line.contains("ApiVersions"));
            counters.map(|line| line.rsplit_once(' ').unwrap().1.parse::<u64>().unwrap()).sum()
        };
        let before = total();
        let result = self.run(line, "");
        assert_eq!(result.status, 0, "{line}: {result:?}");
        total() - before
    }
}

/// Each topic has two records, and a group of its name that has read one. The group `all` has read one of each.
async fn with_topics_and_groups(count: usize) -> TestBroker {
    let broker = TestBroker::with_metrics();
    let names = Vec::from_iter((0..count).map(|number| format!("t{number}")));
    broker.out(&format!("topic create {} -p 2", names.join(" ")), "");
    let client = Client::connect(&broker.0.bootstrap()).await.unwrap();
    let mut producer = Producer::start(client.clone(), ProducerOptions::default()).await.unwrap();
    let offsets =
        Vec::from_iter(names.iter().map(|name| GroupOffset { topic: name.clone(), partition: 0, offset: 1 }));
    for (name, offset) in names.iter().zip(&offsets) {
        let record = Record { value: Some("x".into()), ..Default::default() };
        producer.send(name, Some(0), vec![record; 2]).await.unwrap();
        client.commit_offsets(&Membership::outside(name), std::slice::from_ref(offset)).await.unwrap();
    }
    client.commit_offsets(&Membership::outside("all"), &offsets).await.unwrap();
    broker
}

#[tokio::test]
async fn ten_times_the_topics_and_groups_take_no_more_requests() {
    let (few, many) = (with_topics_and_groups(4).await, with_topics_and_groups(40).await);
    assert_eq!(many.column("group list", "lag"), format!("40{}", " 1".repeat(40)));
    assert_eq!(many.out("consume --regex t.* -n 1 -e", ""), "x\n".repeat(40));
    for line in [
        "consume --regex t.* -e",
        "consume --regex t.* -n 1 -e",
        "consume --regex t.* -g all -e",
        "topic offsets --regex t.* --at -1h",
        "topic describe",
        "group list",
        "group reset all --all-topics --to beginning",
        "group describe all",
        "txn find-hanging",
        "group reset all --all-topics --to -1h",
        "topic alter --regex t.* -p 3 -c retention.ms=1d --delete-config segment.ms",
        "topic delete-records --regex t.* --before end",
        "topic delete --regex t.*",
    ] {
        let (of_few, of_many) = (few.requests(line), many.requests(line));
        // A request is counted after its response is sent, so the last one of a command can count for the next.
        assert!(of_few > 0 && of_many <= of_few + 2, "{line}: {of_few} requests, and then {of_many}");
    }
}

#[test]
fn a_refused_topic_does_not_stop_the_others() {
    let broker = TestBroker::with_digits("b d", 1);
    let result = broker.run("topic create a b c d a", "");
    assert_eq!((result.status, result.out.as_str()), (1, "topic a created\ntopic c created\n"));
    assert!(result.err.contains("--if-not-exists") && result.err.contains("1 other topic"), "{result:?}");
    assert_eq!(
        broker.out("topic create e d --if-not-exists", ""),
        "topic e created\ntopic d already exists\n"
    );
}

#[test]
fn the_list_of_groups_has_the_totals_of_their_descriptions() {
    let broker = TestBroker::with_digits("t u", 3);
    broker.out("group reset g --create -t t -p 1 --to 4", "");
    broker.out("group reset h --create -t t,u --to 7", "");
    broker.out("topic delete-records t -p 0,1 --before 5", "");
    assert_eq!(broker.column("group list", "lag"), "20 18");
    assert_eq!(
        ["g", "h"].map(|group| broker.json(&format!("group describe {group}"))["lag"].clone()),
        [20, 18]
    );
}

#[test]
fn the_originals_of_dead_letters_are_fetched_together() {
    let broker = TestBroker::with_metrics();
    broker.out("topic create orders -p 5", "");
    let order = |id: usize| format!("{}\n", json!({ "partition": id % 5, "value": id.to_string() }));
    broker.out("produce orders -i json --keep-partitions", &String::from_iter((0..500).map(order)));
    let letter = |id: usize| {
        let place = [
            ("topic", "orders".to_owned()),
            ("partition", (id % 5).to_string()),
            ("offset", (id / 5).to_string()),
        ];
        format!(
            "{}\n",
            json!({ "value": null, "headers": place.map(|(name, value)| (format!("__dlq.errors.{name}"), value)) })
        )
    };
    let failed = || (0..500).step_by(3).rev();
    broker.out("produce failed -i json", &String::from_iter(failed().map(letter)));
    let requests = broker.requests("redrive failed");
    assert!(requests < 30, "{requests}");
    let resent = failed().filter(|id| id % 5 == 2).map(|id| format!("{id}\n"));
    assert_eq!(broker.out("consume orders -p 2 --from 100 -e", ""), String::from_iter(resent));

    broker.out("topic delete-records orders -p 2 --before 50", "");
    assert!(broker.run("redrive failed --again", "").err.contains("no longer in \"orders\""));
}

fn peak_bytes(child: &Child) -> u64 {
    let status = std::fs::read_to_string(format!("/proc/{}/status", child.id())).unwrap();
    let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:")?.trim().strip_suffix(" kB"));
    peak.unwrap().parse::<u64>().unwrap() << 10
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "reads /proc")]
async fn the_memory_of_consume_does_not_follow_the_decompressed_size() {
    const RECORDS: usize = 600;
    let broker = TestBroker::new();
    let client = Client::connect(&broker.0.bootstrap()).await.unwrap();
    let options = ProducerOptions { compression: Compression::Zstd, ..Default::default() };
    let record = Record { value: Some(vec![b'x'; 400_000].into()), ..Default::default() };
    Producer::start(client, options).await.unwrap().send("t", Some(0), vec![record; RECORDS]).await.unwrap();
    let mut consumer = command(&broker.0.bootstrap(), "consume t -f %o\\n").spawn().unwrap();
    let offsets = BufReader::new(consumer.stdout.as_mut().unwrap()).lines().take(RECORDS);
    let is_complete = offsets.map(Result::unwrap).eq((0..RECORDS).map(|offset| offset.to_string()));
    let peak = peak_bytes(&consumer);
    consumer.kill().unwrap();
    consumer.wait().unwrap();
    assert!(is_complete && peak < MAX_COMMAND_BYTES, "{peak}");
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "reads /proc")]
fn the_memory_of_produce_does_not_follow_its_input() {
    let broker = TestBroker::with_digits("t", 1);
    let mut producer = command(&broker.0.bootstrap(), "produce t -z zstd").spawn().unwrap();
    let line = "x".repeat(400_000) + "\n";
    (0..600).for_each(|_| producer.stdin.as_mut().unwrap().write_all(line.as_bytes()).unwrap());
    let peak = peak_bytes(&producer);
    assert!(producer.wait().unwrap().success() && peak < MAX_COMMAND_BYTES, "{peak}");
    assert_eq!(broker.column("topic offsets t", "latest"), "610");
}

#[test]
fn an_endless_file_is_refused() {
    let broker = TestBroker::with_digits("t", 1);
    for line in ["produce t --key-file /dev/zero", "group reset g --create --from-file /dev/zero"] {
        assert!(broker.err(line).contains("it is larger than"), "{line}");
    }
}
