//! What the nodes of a cluster learn from the bucket about themselves and each other. It is the channel that remains
//! when they cannot reach each other.
//!
//! A *notice* is a small object below `notice/`. Its key begins with the log position that its writer had applied, so
//! readers can tell its age without comparing clocks. Every call makes one attempt, because the callers repeat.

use super::node_keys::NodeKeys;
use crate::names::IDENTITY;
use bytes::Bytes;
use ottla_bucket::{Client, ClockSkew};
use std::io;

const FOLDER: &str = "notice/";
/// A generous limit, since a cluster has at most a few notices per node.
const MAX_NOTICES: usize = 1000;

/// The name of a notice.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct NoticeId {
    /// How far its writer had applied the log.
    pub position: u64,
    /// Tells the notices of one position apart.
    pub nonce: u64,
}

impl NoticeId {
    fn key(self) -> String {
        format!("{FOLDER}{:020}.{:016x}", self.position, self.nonce)
    }

    fn parse_key(key: &str) -> Option<NoticeId> {
        let (position, nonce) = key.strip_prefix(FOLDER)?.split_once('.')?;
        Some(NoticeId { position: position.parse().ok()?, nonce: u64::from_str_radix(nonce, 16).ok()? })
    }
}

/// One node's access to the notices. The methods that can fail send requests and block.
#[derive(Clone, Debug)]
pub struct Noticeboard {
    client: Client,
}

impl Noticeboard {
    pub(crate) fn new(client: Client) -> Noticeboard {
        Noticeboard { client }
    }

    /// Whether the log is in a WAL, so that its progress says nothing about the bucket.
    pub fn has_wal(&self) -> bool {
        self.client.bucket.has_wal()
    }

    /// How this machine's clock differs from the store's, as of the last response.
    pub fn clock_skew(&self) -> Option<ClockSkew> {
        self.client.clock_skew()
    }

    /// This machine's wall clock, in milliseconds since 1970.
    pub fn wall_millis(&self) -> u64 {
        self.client
            .clock
            .wall()
            .duration_since(std::time::UNIX_EPOCH)
            .map_or(0, |span| span.as_millis() as u64)
    }

    /// Reads a byte of the bucket.
    pub fn probe(&self) -> io::Result<()> {
        let size = self.client.bucket.size(IDENTITY)?;
        size.map(drop).ok_or_else(|| io::Error::other("the bucket or its object `identity` does not exist"))
    }

    /// The keys of the nodes.
    pub fn node_keys(&self) -> NodeKeys<'_> {
        NodeKeys(&*self.client.bucket)
    }

    /// Creates a notice. It may be missing afterwards, if the store reports a conflict.
    pub fn post(&self, id: NoticeId, content: &Bytes) -> io::Result<()> {
        self.client.bucket.create(&id.key(), content).map(drop)
    }

    /// None if the notice does not exist.
    pub fn read(&self, id: NoticeId) -> io::Result<Option<Bytes>> {
        self.client.bucket.get(&id.key(), None)
    }

    /// The notices, oldest first.
    pub fn list(&self) -> io::Result<Vec<NoticeId>> {
        let objects = self.client.bucket.list(FOLDER, "")?;
        let mut ids = Vec::from_iter(objects.iter().filter_map(|object| NoticeId::parse_key(&object.key)));
        ids.sort_unstable();
        ids.truncate(MAX_NOTICES);
        Ok(ids)
    }

    /// Deletes notices.
    pub fn remove(&self, ids: &[NoticeId]) -> io::Result<()> {
        self.client.bucket.delete(&Vec::from_iter(ids.iter().map(|id| id.key())))
    }
}
