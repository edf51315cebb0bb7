//! The keys with which the nodes of a cluster authenticate each other (C-52). A key is trusted while the bucket has an
//! object that is named after its id. Every call makes one attempt, because the callers repeat.

use ottla_bucket::Bucket;
use std::collections::BTreeSet;
use std::io;

const FOLDER: &str = "node-key/";
/// An id is a SHA-256 digest in hexadecimal.
const ID_DIGITS: usize = 64;
/// The most objects that one request can delete.
const MAX_DELETIONS: usize = 1000;

/// One node's access to the published keys. The methods send requests and block.
#[derive(Debug)]
pub struct NodeKeys<'a>(pub(super) &'a dyn Bucket);

impl NodeKeys<'_> {
    /// The ids of all keys.
    pub fn list(&self) -> io::Result<BTreeSet<String>> {
        let objects = self.0.list(FOLDER, "")?;
        let names = objects.iter().filter_map(|object| object.key.strip_prefix(FOLDER));
        let is_id =
            |name: &&str| name.len() == ID_DIGITS && name.bytes().all(|byte| byte.is_ascii_hexdigit());
        Ok(names.filter(is_id).map(str::to_owned).collect())
    }

    /// Makes the other nodes trust a key. `owner` tells operators whose key it is.
    pub fn publish(&self, id: &str, owner: String) -> io::Result<()> {
        let key = format!("{FOLDER}{id}");
        self.0.create(&key, &owner.into())?;
        // After a conflict the key may still be free (C-04).
        self.0.size(&key)?.map(drop).ok_or_else(|| io::Error::other(format!("{key} cannot be created")))
    }

    /// Deletes keys.
    pub fn remove(&self, ids: &[String]) -> io::Result<()> {
        let keys = Vec::from_iter(ids.iter().map(|id| format!("{FOLDER}{id}")));
        keys.chunks(MAX_DELETIONS).try_for_each(|keys| self.0.delete(keys))
    }
}
