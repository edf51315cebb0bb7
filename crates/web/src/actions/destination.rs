//! A topic that messages are sent to, with the rules for which the broker would refuse one.

use super::proposal::Premise;
use crate::error::HttpError;
use crate::format::size;
use crate::request::PageRequest;
use crate::shard::{config, topics};
use ottla_wire::batch::BatchBuilder;

pub(super) struct Destination {
    name: String,
    id: String,
    pub(super) partitions: i32,
    needs_key: bool,
    pub(super) max_batch_bytes: usize,
}

impl Destination {
    pub(super) async fn find(request: &PageRequest, name: &str) -> Result<Destination, HttpError> {
        let broker = &request.app.broker;
        let detail = topics::find(broker, name.to_owned()).await?.ok_or_else(|| HttpError::no_topic(name))?;
        let keys = config::of_topic(broker, name.to_owned()).await?.unwrap_or_default();
        Ok(Destination {
            name: name.to_owned(),
            id: detail.id,
            partitions: i32::try_from(detail.partitions.len()).unwrap_or(i32::MAX),
            needs_key: config::value_in(&keys, "cleanup.policy").contains("compact"),
            max_batch_bytes: config::value_in(&keys, "max.message.bytes").parse().unwrap_or(usize::MAX),
        })
    }

    /// `batch` has just this message, and `message` names it in an error.
    pub(super) fn check(&self, message: &str, has_key: bool, batch: &BatchBuilder) -> Result<(), HttpError> {
        let name = &self.name;
        let why = if self.needs_key && !has_key {
            format!("{message} needs a key, because topic {name:?} is compacted")
        } else if batch.size() > self.max_batch_bytes {
            let limit = size(self.max_batch_bytes as u64);
            format!("{message} is larger than the max.message.bytes of topic {name:?}, which is {limit}")
        } else {
            return Ok(());
        };
        Err(HttpError::bad_request(why))
    }

    pub(super) fn premises(&self) -> [Premise; 2] {
        [Premise::topic(&self.name, &self.id), Premise::partition_count(&self.name, self.partitions as usize)]
    }
}
