//! What `ottla topic undelete` and the broker say to each other inside Kafka's requests.

use crate::Millis;
use std::fmt;

/// The configuration key in CreateTopics whose value is the id of the topic to undelete.
pub const UNDELETE_KEY: &str = "ottla.undelete.id";

/// The resource type in DescribeConfigs that has a key for each deleted topic: its id, with a [`DeletedTopic`] as the
/// value. Kafka's types are powers of two.
pub const DELETED_TOPICS: i8 = 111;

/// A topic that can be undeleted. As text, its fields are separated by blanks; a later version may append others.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeletedTopic {
    /// The name under which it was deleted.
    pub name: String,
    /// Number of partitions.
    pub partitions: i32,
    /// The size of its batches.
    pub bytes: u64,
    /// The wall time of its deletion.
    pub deleted: Millis,
    /// The end of its window.
    pub expires: Millis,
}

impl DeletedTopic {
    /// Reads the text of a deleted topic; none if it is another text.
    pub fn parse(text: &str) -> Option<DeletedTopic> {
        let mut words = text.split(' ');
        Some(DeletedTopic {
            name: words.next()?.to_owned(),
            partitions: words.next()?.parse().ok()?,
            bytes: words.next()?.parse().ok()?,
            deleted: Millis(words.next()?.parse().ok()?),
            expires: Millis(words.next()?.parse().ok()?),
        })
    }
}

impl fmt::Display for DeletedTopic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let DeletedTopic { name, partitions, bytes, deleted, expires } = self;
        write!(f, "{name} {partitions} {bytes} {} {}", deleted.0, expires.0)
    }
}
