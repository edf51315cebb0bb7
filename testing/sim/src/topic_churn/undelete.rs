//! With a history: a topic is filled, deleted and undeleted, and must have the same batches afterwards.

use super::{fill, until};
use crate::client::{Care, Client};
use crate::plan::ms;
use crate::world::{count, rest};
use ottla_types::Millis;
use ottla_types::undelete::UNDELETE_KEY;
use ottla_wire::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use ottla_wire::messages::create_topics_response::CreatableTopicResult;
use ottla_wire::messages::fetch_request::{FetchPartition, FetchTopic};
use ottla_wire::messages::{CreateTopicsRequest, DeleteTopicsRequest, FetchRequest};
use ottla_wire::{Records, Text};
use tokio::time::Instant;

/// Ends at the first request without an answer. Each round has a new name, which no late request has.
pub(super) async fn run(client: &mut Client, window: Millis) -> Option<()> {
    let mut name = Text::from(format!("{}-kept", client.name));
    let id = create(client, &name, "retention.ms", "-1").await.filter(|row| row.error_code == 0)?.topic_id;
    for round in 0..3 {
        for _ in 0..client.random.within(1..6) {
            fill(client, &name).await;
        }
        let before = batches(client, &name).await?;
        let kept_until = Instant::now() + ms(window.0.unsigned_abs());
        let deletion = DeleteTopicsRequest { topic_names: vec![name], ..Default::default() };
        client.settle(&deletion, 5, Care::Ghost, until()).await.ok()?;
        rest(&mut client.random, 2000).await;
        name = format!("{}-kept-{round}", client.name).into();
        let result = create(client, &name, UNDELETE_KEY, &id.to_string()).await?;
        if result.error_code != 0 {
            if Instant::now() < kept_until && !client.world.jumped() {
                client.world.find(format!("{name} is not undeleted: {:?}", result.error_message));
            }
            return None;
        }
        // A late Produce may have added batches before the deletion.
        if !batches(client, &name).await?.starts_with(&before) {
            client.world.find(format!("{name} has other batches than before its deletion"));
        }
        count(&client.world.figures.undeletions);
    }
    Some(())
}

async fn create(client: &mut Client, name: &Text, key: &str, value: &str) -> Option<CreatableTopicResult> {
    let configs =
        vec![CreatableTopicConfig { name: key.into(), value: Some(value.into()), ..Default::default() }];
    let topic = CreatableTopic {
        name: name.clone(),
        num_partitions: -1,
        replication_factor: -1,
        configs,
        ..Default::default()
    };
    let request = CreateTopicsRequest { topics: vec![topic], ..Default::default() };
    client.settle(&request, 7, Care::Strict, until()).await.ok()?.answer.topics.pop()
}

/// The bytes of partition 0.
async fn batches(client: &mut Client, name: &Text) -> Option<Vec<u8>> {
    let partitions = vec![FetchPartition { partition_max_bytes: 1 << 20, ..Default::default() }];
    let topics = vec![FetchTopic { topic: name.clone(), partitions, ..Default::default() }];
    let request = FetchRequest { topics, ..Default::default() };
    let mut answer = client.settle(&request, 12, Care::Late, until()).await.ok()?.answer;
    let records = answer.responses.pop()?.partitions.pop()?.records;
    Some(records.iter().flat_map(Records::chunks).flat_map(|chunk| chunk.to_vec()).collect())
}
