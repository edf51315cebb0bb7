//! The subscriptions and assignments that classic consumers embed in JoinGroup and SyncGroup.
//!
//! The broker reads them for two purposes. Offsets of subscribed topics are neither deleted nor expired (T-189, T-190),
//! and in a consumer group the broker is the leader of the classic members (G-70).
//!
//! ```text
//!   subscription   i16 version, topic names, user data; 1: owned partitions; 2: i32 generation; 3: rack
//!   assignment     i16 version, partitions, user data
//!   partitions     a list of (topic name, list of i32)
//! ```

use crate::catalog::Catalog;
use bytes::{BufMut, Bytes};
use ottla_types::TopicPartition;
use std::collections::BTreeSet;

/// The protocol type of consumers.
pub(in crate::groups) const PROTOCOL_TYPE: &str = "consumer";
/// Later versions only add fields at the end.
const HIGHEST_VERSION: i16 = 3;

pub(in crate::groups) struct Subscription {
    pub(in crate::groups) topics: BTreeSet<String>,
    /// Without the partitions that do not exist.
    pub(in crate::groups) owned: BTreeSet<TopicPartition>,
    pub(in crate::groups) rack_id: Option<String>,
}

/// The topics of a subscription, whatever follows them; none if the bytes do not begin like a subscription.
pub(in crate::groups) fn topics(metadata: &[u8]) -> Option<Vec<String>> {
    let mut cursor = Cursor(metadata);
    cursor.i16()?;
    cursor.names()
}

/// None if the bytes are not a subscription.
pub(in crate::groups) fn decode_subscription(metadata: &[u8], catalog: &Catalog) -> Option<Subscription> {
    let mut cursor = Cursor(metadata);
    let version = cursor.i16().filter(|version| *version >= 0)?;
    let topics = cursor.names()?;
    cursor.user_data()?;
    let owned = if version >= 1 { cursor.partitions(catalog)? } else { BTreeSet::new() };
    if version >= 2 {
        cursor.i32()?;
    }
    let rack_id = if version >= 3 { cursor.nullable_text()? } else { None };
    Some(Subscription { topics, owned, rack_id: rack_id.filter(|rack| !rack.is_empty()).map(str::to_owned) })
}

/// The partitions of an assignment. None if it is malformed or has user data, which only its assignor understands.
pub(in crate::groups) fn decode_assignment(
    bytes: &[u8],
    catalog: &Catalog,
) -> Option<BTreeSet<TopicPartition>> {
    if bytes.is_empty() {
        return Some(BTreeSet::new());
    }
    let mut cursor = Cursor(bytes);
    cursor.i16()?;
    let partitions = cursor.partitions(catalog)?;
    cursor.user_data()?.is_empty().then_some(partitions)
}

/// Encodes sorted partitions in the version of a member's first subscription (G-72). Deleted topics are left out.
pub(in crate::groups) fn encode_assignment(
    protocols: &[(String, Bytes)],
    partitions: &[TopicPartition],
    catalog: &Catalog,
) -> Bytes {
    let version = protocols.first().and_then(|(_, subscription)| Cursor(subscription).i16());
    let topics: Vec<_> = catalog.by_topic(partitions).collect();
    let mut bytes = Vec::new();
    bytes.put_i16(version.unwrap_or(0).min(HIGHEST_VERSION));
    bytes.put_u32(topics.len() as u32);
    for (topic, partitions) in topics {
        bytes.put_u16(topic.name.len() as u16);
        bytes.put_slice(topic.name.as_bytes());
        bytes.put_u32(partitions.len() as u32);
        partitions.into_iter().for_each(|index| bytes.put_i32(index));
    }
    bytes.put_i32(-1);
    bytes.into()
}

struct Cursor<'a>(&'a [u8]);

impl<'a> Cursor<'a> {
    fn take(&mut self, length: usize) -> Option<&'a [u8]> {
        self.0.split_off(..length)
    }

    fn i16(&mut self) -> Option<i16> {
        self.take(2)?.try_into().ok().map(i16::from_be_bytes)
    }

    fn i32(&mut self) -> Option<i32> {
        self.take(4)?.try_into().ok().map(i32::from_be_bytes)
    }

    fn count(&mut self) -> Option<usize> {
        self.i32()?.try_into().ok()
    }

    fn nullable_text(&mut self) -> Option<Option<&'a str>> {
        let Ok(length) = self.i16()?.try_into() else { return Some(None) };
        std::str::from_utf8(self.take(length)?).ok().map(Some)
    }

    /// Null is read as empty.
    fn user_data(&mut self) -> Option<&'a [u8]> {
        let length = self.i32()?.try_into().unwrap_or(0);
        self.take(length)
    }

    fn names<C: FromIterator<String>>(&mut self) -> Option<C> {
        (0..self.count()?).map(|_| self.nullable_text()?.map(str::to_owned)).collect()
    }

    fn partitions(&mut self, catalog: &Catalog) -> Option<BTreeSet<TopicPartition>> {
        let mut partitions = BTreeSet::new();
        for _ in 0..self.count()? {
            let name = self.nullable_text()??;
            for _ in 0..self.count()? {
                partitions.extend(catalog.partition_named(name, self.i32()?));
            }
        }
        Some(partitions)
    }
}

#[cfg(test)]
mod tests {
    use super::topics;

    #[test]
    fn topics_of_any_version_are_read() {
        let bytes = [0, 3, 0, 0, 0, 2, 0, 1, b'a', 0, 2, b'b', b'c', 0xff, 0xff];
        assert_eq!(topics(&bytes), Some(vec!["a".to_owned(), "bc".to_owned()]));
        assert_eq!(topics(&[0, 0, 0, 0, 0, 0]), Some(vec![]));
    }

    #[test]
    fn other_bytes_are_not_a_subscription() {
        for bytes in [&[][..], &[0, 1], &[0, 0, 0x7f, 0xff, 0xff, 0xff], &[0, 0, 0, 0, 0, 1, 0, 9, b'a']] {
            assert_eq!(topics(bytes), None);
        }
        assert_eq!(topics(&[0, 0, 0xff, 0xff, 0xff, 0xff]), None);
    }
}
