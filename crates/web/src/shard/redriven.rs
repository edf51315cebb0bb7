//! The dead letters of a topic that were sent back.

use ottla_admin::redriven::{RedrivenOffsets, group_of};
use ottla_broker::Context;
use ottla_broker::host::HostError;
use ottla_core::offsets::OffsetLookup;
use std::collections::BTreeMap;

/// By partition.
pub(crate) type Redriven = BTreeMap<i32, RedrivenOffsets>;

pub(crate) async fn of_topic(broker: &Context, topic: String) -> Result<Redriven, HostError> {
    let texts = broker.host().read(move |shard, _| {
        let id = shard.catalog().topic_named(&topic).map(|topic| topic.id);
        let group = group_of(&topic);
        let rows = shard.offsets().fetch_all(&group, false).filter_map(|(at, found)| match found {
            OffsetLookup::Offset(committed) if Some(at.topic) == id => {
                Some((at.partition, committed.metadata.clone()))
            }
            _ => None,
        });
        rows.collect::<Vec<_>>()
    });
    Ok(texts.await?.into_iter().map(|(partition, text)| (partition, RedrivenOffsets::parse(&text))).collect())
}
