//! Decides which nodes to trust (C-52). Each node has a key of its own, and publishes the key's id in the bucket. So a
//! process can act as a node exactly if it can write to the bucket.
//!
//! The keyring holds the ids of the last listing, so nodes that know each other connect without the bucket. For an
//! unknown key it asks [`crate::cluster`] for a new listing, which serves all the handshakes that wait.

use crate::security::crypto::{DuplexStream, KeyId, NodeKey};
use ottla_sync::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::{Notify, watch};
use tokio::time::Instant;

/// What a node says about the other node's key, in the first byte after the handshake.
const TRUSTED: u8 = 0;
const NOT_LISTED: u8 = 1;
const CANNOT_LIST: u8 = 2;

/// The other node's bucket lacks a key that this node's bucket has.
#[derive(Debug, thiserror::Error)]
#[error(
    "the other node cannot see what this node writes to the bucket, so the two use different buckets: check \
     --bucket and --bucket-endpoint"
)]
pub(crate) struct OtherBucket;

/// This node's key, and the keys that it trusts.
#[derive(Debug)]
pub(crate) struct Keyring {
    state: watch::Sender<State>,
    listing_wanted: Notify,
    /// Digests are slow on purpose, and a takeover must not wait for them.
    digests: Mutex<BTreeMap<String, String>>,
}

#[derive(Debug)]
struct State {
    own: Arc<dyn NodeKey>,
    /// A connection refers weakly to the entry of its peer's key, and ends when that is dropped.
    listed: BTreeMap<KeyId, Arc<ListedKey>>,
    /// When the last listing began, and why it failed.
    last_listing: Option<(Instant, Result<(), String>)>,
}

/// A key that the bucket has.
#[derive(Debug)]
pub(super) struct ListedKey {
    /// The last handshake with this key, or else the first listing that showed it.
    last_use: Mutex<Instant>,
}

impl Keyring {
    pub(super) fn new(own: Arc<dyn NodeKey>) -> Keyring {
        let state = watch::Sender::new(State { own, listed: BTreeMap::new(), last_listing: None });
        Keyring { state, listing_wanted: Notify::new(), digests: Mutex::default() }
    }

    /// See [`NodeKey::digest`].
    pub(super) fn digest(&self, text: &str) -> String {
        let own = self.own();
        self.digests.lock().entry(text.to_owned()).or_insert_with(|| own.digest(text)).clone()
    }

    fn own(&self) -> Arc<dyn NodeKey> {
        Arc::clone(&self.state.borrow().own)
    }

    /// This node's key, once other nodes can find it.
    pub(super) async fn published_key(&self) -> io::Result<Arc<dyn NodeKey>> {
        let own = self.own();
        self.look_up(own.id()).await?.map(|_| own).ok_or_else(replaced)
    }

    /// Exchanges verdicts on their keys with the node at the other end of a new connection. The result lives for as
    /// long as the peer's key is trusted.
    pub(super) async fn admit(
        &self,
        stream: &mut impl DuplexStream,
        own: &KeyId,
        peer: &KeyId,
    ) -> io::Result<Weak<ListedKey>> {
        let listed = self.look_up(peer).await;
        let verdict = match listed {
            Ok(Some(_)) => TRUSTED,
            Ok(None) => NOT_LISTED,
            Err(_) => CANNOT_LIST,
        };
        stream.write_u8(verdict).await?;
        stream.flush().await?;
        match stream.read_u8().await? {
            TRUSTED => listed?.ok_or_else(|| io::Error::other("the other node's key is not in the bucket")),
            NOT_LISTED => Err(self.explain_refusal(own).await),
            _ => Err(io::Error::other("the other node cannot reach the bucket to look up this node's key")),
        }
    }

    /// The listing also makes this node replace a key that was deleted, so that the next connection succeeds.
    async fn explain_refusal(&self, own: &KeyId) -> io::Error {
        match self.list_unless(|_| false).await {
            Ok(()) if self.state.borrow().listed.contains_key(own) => io::Error::other(OtherBucket),
            Ok(()) => replaced(),
            Err(error) => error,
        }
    }

    /// None if a listing that began after this call lacks the key.
    async fn look_up(&self, id: &KeyId) -> io::Result<Option<Weak<ListedKey>>> {
        self.list_unless(|state| state.listed.contains_key(id)).await?;
        let state = self.state.borrow();
        let Some(listed) = state.listed.get(id) else { return Ok(None) };
        *listed.last_use.lock() = Instant::now();
        Ok(Some(Arc::downgrade(listed)))
    }

    /// Waits until the state suffices, or until a listing has ended that began after this call.
    async fn list_unless(&self, suffices: impl Fn(&State) -> bool) -> io::Result<()> {
        if suffices(&self.state.borrow()) {
            return Ok(());
        }
        let asked = Instant::now();
        self.listing_wanted.notify_one();
        let is_fresh = |state: &State| state.last_listing.as_ref().is_some_and(|(begun, _)| *begun >= asked);
        let mut changes = self.state.subscribe();
        let state =
            changes.wait_for(|state| suffices(state) || is_fresh(state)).await.map_err(io::Error::other)?;
        match &state.last_listing {
            Some((_, Err(why))) if !suffices(&state) => {
                Err(io::Error::other(format!("cannot update the nodes' keys in the bucket: {why}")))
            }
            _ => Ok(()),
        }
    }

    /// Waits until a handshake needs a listing.
    pub(crate) async fn until_listing_is_wanted(&self) {
        self.listing_wanted.notified().await;
    }

    /// The key that this node must publish, if a listing lacks its own. A key that has been deleted is never used
    /// again, because it may have been revoked.
    pub(crate) fn key_to_publish(&self, listing: &BTreeSet<KeyId>) -> io::Result<Option<KeyId>> {
        let mut own = self.own();
        if listing.contains(own.id()) {
            return Ok(None);
        }
        if self.state.borrow().listed.contains_key(own.id()) {
            tracing::info!(key = own.id(), "this node's key was deleted from the bucket; replacing it");
            own = own.renew()?;
            self.state.send_modify(|state| state.own = Arc::clone(&own));
        }
        Ok(Some(own.id().clone()))
    }

    /// Trusts exactly the keys of a listing. After a failure, the keys of the previous one stay.
    pub(crate) fn update(&self, begun: Instant, listing: io::Result<BTreeSet<KeyId>>) {
        self.state.send_modify(|state| {
            let outcome = listing.map_err(|error| error.to_string()).map(|ids| {
                state.listed.retain(|id, _| ids.contains(id));
                let new_key = || Arc::new(ListedKey { last_use: Mutex::new(begun) });
                for id in ids {
                    state.listed.entry(id).or_insert_with(new_key);
                }
            });
            state.last_listing = Some((begun, outcome));
        });
    }

    /// The other nodes' keys that have been listed for this long, while no handshake has presented them.
    pub(crate) fn unused_for(&self, time: Duration) -> Vec<KeyId> {
        let state = self.state.borrow();
        let unused = state
            .listed
            .iter()
            .filter(|(id, key)| *id != state.own.id() && key.last_use.lock().elapsed() >= time);
        unused.map(|(id, _)| id.clone()).collect()
    }
}

fn replaced() -> io::Error {
    io::Error::other("this node's key was deleted from the bucket, and has been replaced")
}
