//! `ottla topic undelete`: lists the deleted topics that a broker keeps, and brings one back.

use super::{first_failure, quoted};
use crate::arguments::deleted_topics::{Candidate, candidates};
use crate::arguments::position::time_text;
use crate::failure::Failure;
use crate::output::out::Out;
use crate::topic_requests::{self, NewTopic};
use clap::Args;
use ottla_client::Client;
use ottla_types::undelete::UNDELETE_KEY;
use ottla_wire::{ErrorCode, Uuid};
use serde_json::json;

/// Restore a deleted topic with its records, configuration and group offsets.
///
/// The broker keeps a deleted topic for ottla.history.ms. Apache Kafka does not support this.
#[derive(Args)]
pub(super) struct Undelete {
    /// The name that the topic had when it was deleted.
    #[arg(value_name = "TOPIC", required_unless_present = "list")]
    name: Option<String>,
    /// Restore it under this name, for example because a producer has re-created the topic.
    #[arg(long = "as", value_name = "NEW_NAME")]
    new_name: Option<String>,
    /// The topic id, if several topics with this name were deleted.
    #[arg(long, allow_hyphen_values = true)]
    id: Option<Uuid>,
    /// Only list the topics that can be undeleted.
    #[arg(long, conflicts_with_all = ["new_name", "id"])]
    list: bool,
}

impl Undelete {
    pub(super) async fn run(self, client: &Client, json: bool, out: &mut Out) -> Result<(), Failure> {
        let mut candidates = candidates(client).await?;
        let Some(old_name) = self.name.as_deref().filter(|_| !self.list) else {
            candidates.retain(|one| self.name.as_ref().is_none_or(|name| *name == one.topic.name));
            return list(&candidates, json, out);
        };
        let id = choose(&candidates, old_name, self.id)?;
        let name = self.new_name.as_deref().unwrap_or(old_name);
        undelete(client, id, name).await?;
        if json {
            return Ok(out.json(&json!([{ "name": name, "id": id.to_string(), "undeleted": true }]))?);
        }
        let renamed = if name == old_name { String::new() } else { format!(" as {name}") };
        Ok(out.line(format!("topic {old_name} undeleted{renamed}"))?)
    }
}

fn list(candidates: &[Candidate], json: bool, out: &mut Out) -> Result<(), Failure> {
    let objects = candidates.iter().map(|Candidate { id, topic }| {
        json!({
            "name": topic.name,
            "id": id.to_string(),
            "partitions": topic.partitions,
            "bytes": topic.bytes,
            "deleted": time_text(topic.deleted.0),
            "expires": time_text(topic.expires.0),
        })
    });
    let columns = ["name", "id", "partitions", "bytes", "deleted", "expires"];
    Ok(out.objects(json, &columns, &objects.collect::<Vec<_>>())?)
}

/// The newest deletion is no default: it is often of the topic that a producer created after the mistake.
fn choose(candidates: &[Candidate], name: &str, id: Option<Uuid>) -> Result<Uuid, Failure> {
    const SEE_LIST: &str = "Run `ottla topic undelete --list` to see the topics that can be undeleted.";
    let is_meant = |one: &&Candidate| one.topic.name == name && id.is_none_or(|id| id == one.id);
    let topic = quoted(name);
    match (&candidates.iter().filter(is_meant).collect::<Vec<_>>()[..], id) {
        ([only], _) => Ok(only.id),
        ([], Some(id)) => Err(Failure::new(format!("no deleted {topic} has the id {id}")).remedy(SEE_LIST)),
        ([], None) => {
            let names = candidates.iter().map(|one| &one.topic.name);
            Err(Failure::new(format!("no deleted {topic} is retained")).remedy(SEE_LIST).suggest(name, names))
        }
        (several, _) => Err(Failure::new(format!("{topic} was deleted {} times", several.len()))
            .remedy("Choose one with --id.")
            .also(SEE_LIST)),
    }
}

async fn undelete(client: &Client, id: Uuid, name: &str) -> Result<(), Failure> {
    let config = vec![(UNDELETE_KEY.to_owned(), id.to_string())];
    let topic = NewTopic { name: name.to_owned(), partitions: None, replication_factor: None, config };
    let outcomes = topic_requests::create(client, &[topic], false).await;
    first_failure(outcomes, std::iter::empty()).map_err(|failure| match failure.code() {
        Some(ErrorCode::TOPIC_ALREADY_EXISTS) => failure.remedy(format!(
            "Choose another name with --as. Or stop the clients of that topic, delete it, and undelete with --id {id}."
        )),
        _ => failure,
    })
}
