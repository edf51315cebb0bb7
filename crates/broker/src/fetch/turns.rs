//! Lets partitions take turns when the broker's cap on a response is lower than the client's own limit.
//!
//! A client that has chosen a limit with room for all its partitions need not vary their order, and the last ones would
//! never be served. So the next read of the connection begins where the cap has ended this one. A fetch session has its
//! own rotation.

use super::reading::{PartitionRead, TopicKey};
use ottla_core::partitions::Isolation;
use ottla_wire::Text;
use ottla_wire::messages::fetch_response::PartitionData;

/// The partition that goes first in the next read. An index would not do, because some clients rotate too.
#[derive(Debug, Default)]
pub(crate) struct Turn(Option<(TopicKey, i32)>);

impl Turn {
    /// It belongs to the first partition that has had to wait because those before it could use up `cap_bytes`.
    pub(crate) fn after(
        reads: &[PartitionRead],
        rows: &[PartitionData],
        isolation: Isolation,
        cap_bytes: u64,
    ) -> Turn {
        let mut claimed_bytes = 0;
        for (read, row) in reads.iter().zip(rows) {
            let bytes = row.records.as_ref().map_or(0, |records| records.len() as u64);
            let end =
                if isolation == Isolation::Committed { row.last_stable_offset } else { row.high_watermark };
            if bytes > 0 {
                claimed_bytes += read.max_bytes.max(bytes);
            } else if read.from.0 < end && claimed_bytes > 0 && claimed_bytes + read.max_bytes > cap_bytes {
                let topic = match &read.topic {
                    // A slice of the request would keep all of it in memory.
                    TopicKey::Name(name) => TopicKey::Name(Text::from(&**name)),
                    TopicKey::Id(id) => TopicKey::Id(*id),
                };
                return Turn(Some((topic, read.partition)));
            }
        }
        Turn(None)
    }

    /// The index of the read that goes first.
    pub(crate) fn index_in(&self, reads: &[PartitionRead]) -> usize {
        let Some((topic, partition)) = &self.0 else { return 0 };
        reads.iter().position(|read| read.partition == *partition && read.topic == *topic).unwrap_or(0)
    }
}
