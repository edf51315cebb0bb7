//! The topics that a proxy has seen, by name and by id.

use crate::event::{MAX_NAME_BYTES, TopicKey};
use crate::table::Table;
use ottla_wire::Uuid;
use ottla_wire::messages::MetadataResponse;
use std::sync::Arc;

const MAX_TOPICS: usize = 50_000;

#[derive(Debug)]
pub(super) struct Topics {
    by_name: Table<Arc<str>, TopicKey>,
    by_id: Table<[u8; 16], Arc<str>>,
    names: Table<TopicKey, Arc<str>>,
    last_key: u128,
}

impl Default for Topics {
    fn default() -> Topics {
        Topics {
            by_name: Table::new(MAX_TOPICS),
            by_id: Table::new(MAX_TOPICS),
            names: Table::new(MAX_TOPICS),
            last_key: 0,
        }
    }
}

impl Topics {
    pub(super) fn learn(&mut self, metadata: &MetadataResponse) {
        for topic in metadata.topics.iter().filter(|topic| topic.topic_id != Uuid::ZERO) {
            if let Some(name) = topic.name.as_deref().filter(|name| name.len() <= MAX_NAME_BYTES) {
                self.by_id.insert_absent(topic.topic_id.0, name.into());
            }
        }
    }

    /// A message has either a name or an id. None for an id that no Metadata response has named.
    pub(super) fn key(&mut self, name: &str, id: Uuid) -> Option<TopicKey> {
        let of_id = if name.is_empty() { Some(Arc::clone(self.by_id.get_mut(&id.0)?)) } else { None };
        let name = Some(of_id.as_deref().unwrap_or(name)).filter(|name| name.len() <= MAX_NAME_BYTES)?;
        if let Some(key) = self.by_name.get_mut(name).copied().filter(|key| self.names.get_mut(key).is_some())
        {
            return Some(key);
        }
        self.last_key += 1;
        let key = TopicKey(self.last_key);
        let name = Arc::clone(self.names.insert_absent(key, name.into()));
        self.by_name.insert(name, key);
        Some(key)
    }

    pub(super) fn name(&self, key: TopicKey) -> Option<Arc<str>> {
        self.names.get(&key).cloned()
    }
}
