//! Schemas that expand to far more than their text. A broker with a limit of 256 MiB refuses them or stays within it.

use crate::faults::binary::{LONG, Ottla, data};
use crate::faults::work;
use crate::web_client;
use ottla_client::{Client, Node};
use ottla_wire::batch::{BatchBuilder, NewRecord};
use ottla_wire::codec::Compression;
use ottla_wire::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use ottla_wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use ottla_wire::messages::{CreateTopicsRequest, ProduceRequest};
use serde_json::{Value, json};
use std::net::{SocketAddr, TcpListener};

const LIMIT: u64 = 256 << 20;

struct Broker {
    ottla: Ottla,
    registry: SocketAddr,
    client: Client,
    _folder: tempfile::TempDir,
}

impl Broker {
    /// With the validating topic `t`.
    async fn start() -> Broker {
        let (folder, data) = data();
        let registry = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
        let flags =
            format!("--listen 127.0.0.1:0 --registry {registry} --set ottla.memory.limit.bytes={LIMIT}");
        let ottla =
            Ottla::start_with(&[], &data, &Vec::from_iter(flags.split(' ').map(str::to_owned))).unwrap();
        let client = work::client(&ottla.address, LONG).await.unwrap();
        let validation = CreatableTopicConfig {
            name: "ottla.payload.validation".into(),
            value: Some("true".into()),
            ..Default::default()
        };
        let topic = CreatableTopic {
            name: "t".into(),
            num_partitions: 1,
            replication_factor: -1,
            configs: vec![validation],
            ..Default::default()
        };
        let create = CreateTopicsRequest { topics: vec![topic], timeout_ms: 10_000, ..Default::default() };
        client.call(Node::Any, create).await.unwrap();
        Broker { ottla, registry, client, _folder: folder }
    }

    /// Registers a further version. Returns its id, or else the error code.
    fn register(&self, schema_type: &str, schema: &str) -> Result<i32, i64> {
        let body = json!({"schemaType": schema_type, "schema": schema}).to_string();
        let url = format!("http://{}/subjects/t-value/versions", self.registry);
        let answer: Value =
            serde_json::from_str(&web_client::request("POST", &url, &[], &body).unwrap().body).unwrap();
        answer["id"].as_i64().map(|id| id as i32).ok_or_else(|| answer["error_code"].as_i64().unwrap())
    }

    /// Sends one batch with an empty object for each id. Returns the reason if it is refused.
    async fn produce(&self, ids: &[i32]) -> Option<String> {
        let mut batch = BatchBuilder::new(Compression::None);
        for id in ids {
            let value = [&[0][..], &id.to_be_bytes(), b"{}"].concat();
            batch.push(&NewRecord { value: Some(&value), ..NewRecord::default() });
        }
        let partition =
            PartitionProduceData { records: Some(batch.build().unwrap().into()), ..Default::default() };
        let topic_id = self.client.topic("t", false).await.unwrap().id;
        let topic = TopicProduceData {
            name: "t".into(),
            topic_id,
            partition_data: vec![partition],
            ..Default::default()
        };
        let request =
            ProduceRequest { acks: -1, timeout_ms: 60_000, topic_data: vec![topic], ..Default::default() };
        let response = self.client.call(Node::Any, request).await.unwrap();
        let result = &response.responses[0].partition_responses[0];
        (result.error_code != 0).then(|| format!("{:?}", result.error_message))
    }

    fn assert_within_limit(&self, case: &str) {
        println!("{case}: peak {} MiB", self.ottla.peak() >> 20);
        assert!(self.ottla.peak() < LIMIT, "{case}");
    }
}

fn with_properties(count: usize, version: usize) -> String {
    let properties: Value =
        (0..count).map(|number| (format!("p{number}"), json!({"type": "string"}))).collect();
    json!({"title": version.to_string(), "properties": properties}).to_string()
}

#[tokio::test]
async fn a_schema_that_would_not_fit_is_refused_before_it_is_parsed() {
    let broker = Broker::start().await;
    let objects = json!({"enum": (0..250_000).map(|number| json!({"a": number})).collect::<Value>()});
    let annotated = json!({"type": "int", "doc": vec![json!({}); 500_000]});
    let messages: String =
        (0..60_000).map(|number| format!("message M{number} {{ int32 a = 1; }}")).collect();
    for (schema_type, text) in [
        ("JSON", objects.to_string()),
        ("AVRO", annotated.to_string()),
        ("PROTOBUF", format!("syntax = \"proto3\"; {messages}")),
    ] {
        assert_eq!(broker.register(schema_type, &text), Err(42209), "{schema_type}");
    }
    broker.assert_within_limit("schemas that are refused");
}

#[tokio::test]
#[ignore = "takes minutes without optimization"]
async fn large_schemas_validate_within_the_limit_or_say_why_not() {
    for (properties, versions) in [(4_000, 2), (16_000, 2), (25_000, 2), (40_000, 2), (1_000, 200)] {
        let broker = Broker::start().await;
        let ids: Result<Vec<_>, _> = (0..versions)
            .map(|version| broker.register("JSON", &with_properties(properties, version)))
            .collect();
        let refusal = match &ids {
            Ok(ids) => broker.produce(ids).await,
            Err(code) => Some(format!("{code}")),
        };
        let is_explained = |why: &String| why == "42209" || why.contains("ottla.memory.limit.bytes");
        assert!(
            refusal.as_ref().is_none_or(|why| properties > 16_000 && is_explained(why)),
            "{properties}: {refusal:?}"
        );
        let outcome = if refusal.is_some() { "refused" } else { "validated" };
        broker.assert_within_limit(&format!("{versions} versions of {properties} properties, {outcome}"));
    }
}

#[tokio::test]
#[ignore = "takes minutes without optimization"]
async fn large_schemas_that_displace_each_other_stay_within_the_limit() {
    let broker = Broker::start().await;
    let ids = [0, 1].map(|version| broker.register("JSON", &with_properties(18_000, version)).unwrap());
    for id in ids.into_iter().cycle().take(30) {
        assert_eq!(broker.produce(&[id]).await, None);
    }
    broker.assert_within_limit("two schemas of 18,000 properties in turn");
}
