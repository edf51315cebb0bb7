//! Sends a list of topics, partitions, groups or transactional ids to the brokers that are responsible for them.
//!
//! The number of round trips does not grow with the list: one finds the brokers, and in the next each of them gets its
//! keys in a few large requests at once. Every key has its own result, and only the failed keys are sent again.

use crate::backoff::Backoff;
use crate::client::{ANY_VERSION, Client};
use crate::cluster::{Coordinator, Node, TopicPartition};
use crate::error::ClientError;
use crate::versions::ours;
use futures_util::future::join_all;
use futures_util::{StreamExt, stream};
use ottla_wire::{Request, Versions};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;

/// The keys in one request, unless a [`Batch`] has its own limit.
const KEYS_PER_REQUEST: usize = 1000;
/// The unanswered requests to one broker. One before Kafka 3.0 takes a single group in each.
const REQUESTS_IN_FLIGHT: usize = 100;

/// The result for each key.
pub type Results<K, V> = BTreeMap<K, Result<V, ClientError>>;
/// The results that a response has for the keys of a [`Batch`].
pub type BatchResults<B> = Results<<B as Batch>::Key, <B as Batch>::Value>;

/// The broker that is responsible for a key.
#[derive(Clone, Copy)]
pub enum Destination<'a> {
    /// This one.
    Node(Node),
    /// The leader of a partition.
    Leader(&'a TopicPartition),
    /// The coordinator of a group or of a transactional id.
    Coordinator(Coordinator, &'a str),
}

/// An API that takes a list, with the arguments that all its keys share.
pub trait Batch {
    /// An item of the list.
    type Key: Ord + Clone + Debug;
    /// What the response has for one key.
    type Value;
    /// The request for some of the keys.
    type Request: Request;

    /// Whether a key is sent again after a retriable error.
    fn is_retried(&self) -> bool {
        true
    }

    /// The versions that [`Batch::request`] can fill in.
    fn versions(&self) -> Versions {
        ours::<Self::Request>(ANY_VERSION)
    }

    /// The most keys in one request.
    fn max_keys(&self, _version: i16) -> usize {
        KEYS_PER_REQUEST
    }

    /// Where a key is sent.
    fn destination<'a>(&self, key: &'a Self::Key) -> Destination<'a>;

    /// The request for these keys, which are sorted.
    fn request(&self, keys: &[Self::Key], version: i16) -> Self::Request;

    /// Splits the response to the request for `keys`. An error applies to all of them.
    fn results(
        &self,
        keys: &[Self::Key],
        response: <Self::Request as Request>::Response,
        version: i16,
    ) -> Result<BatchResults<Self>, ClientError>;
}

/// The values, or the error of the first key that has one.
pub fn all_ok<K: Ord, V>(results: Results<K, V>) -> Result<BTreeMap<K, V>, ClientError> {
    results.into_iter().map(|(key, result)| Ok((key, result?))).collect()
}

/// Leaves out the keys that a broker has refused, as it does if they were deleted or the principal may not see them.
/// Fails if a key has any other error.
pub fn without_refused<K: Ord, V>(mut results: Results<K, V>) -> Result<BTreeMap<K, V>, ClientError> {
    results.retain(|_, result| result.as_ref().err().and_then(ClientError::code).is_none());
    all_ok(results)
}

/// The result of a batch that had one key.
pub fn only<K: Ord, V>(mut results: Results<K, V>) -> Result<V, ClientError> {
    assert_eq!(results.len(), 1, "every key of a batch has a result");
    results.pop_first().map_or_else(|| unreachable!(), |(_, result)| result)
}

/// Turns sorted partitions into the entries of a request, one per topic.
pub fn by_topic<T, P, L: FromIterator<P>>(
    partitions: &[TopicPartition],
    topic_entry: impl Fn(&str, L) -> T,
    partition_entry: impl Fn(&TopicPartition) -> P,
) -> Vec<T> {
    let entry =
        |same: &[TopicPartition]| topic_entry(&same[0].topic, same.iter().map(&partition_entry).collect());
    partitions.chunk_by(|a, b| a.topic == b.topic).map(entry).collect()
}

impl Client {
    /// Sends each key to its broker. Every key has a result, also if it could not be sent.
    pub async fn call_batch<B: Batch>(
        &self,
        batch: &B,
        keys: impl IntoIterator<Item = B::Key>,
    ) -> BatchResults<B> {
        let mut pending = BTreeSet::from_iter(keys);
        let mut backoff = Backoff::new(self.options().patience);
        let mut finished = Results::new();
        while !pending.is_empty() {
            for (key, result) in self.attempt(batch, std::mem::take(&mut pending)).await {
                let result = match result {
                    Err(error) if batch.is_retried() => {
                        let what = || format!("{} for {key:?}", B::Request::KEY.name());
                        let Some(last) = backoff.final_error(error, what) else {
                            pending.insert(key);
                            continue;
                        };
                        Err(last)
                    }
                    result => result,
                };
                finished.insert(key, result);
            }
            if !pending.is_empty() {
                self.view().forget();
                backoff.pause().await;
            }
        }
        finished
    }

    async fn attempt<B: Batch>(&self, batch: &B, keys: BTreeSet<B::Key>) -> BatchResults<B> {
        let nodes = self.locate(Vec::from_iter(keys.iter().map(|key| batch.destination(key)))).await;
        let mut results = Results::new();
        let mut by_node = BTreeMap::<Node, Vec<B::Key>>::new();
        for (key, node) in keys.into_iter().zip(nodes) {
            match node {
                Ok(node) => by_node.entry(node).or_default().push(key),
                Err(error) => _ = results.insert(key, Err(error)),
            }
        }
        let calls = Vec::from_iter(by_node.iter().map(|(node, keys)| self.send_keys(batch, *node, keys)));
        results.extend(join_all(calls).await.into_iter().flatten());
        results
    }

    /// The broker of each destination, in their order.
    async fn locate(&self, destinations: Vec<Destination<'_>>) -> Vec<Result<Node, ClientError>> {
        let (mut topics, mut coordinated) = (BTreeSet::new(), BTreeSet::new());
        for destination in &destinations {
            match *destination {
                Destination::Node(_) => {}
                Destination::Leader(partition) => _ = topics.insert(partition.topic.to_string()),
                Destination::Coordinator(kind, key) => _ = coordinated.insert((kind, key.to_owned())),
            }
        }
        let topics = self.shared_topics(topics, false).await;
        let coordinators = self.coordinators(coordinated).await;
        let node = |destination| match destination {
            Destination::Node(node) => Ok(node),
            Destination::Leader(at) => topics[&*at.topic].clone()?.leader(at.partition),
            Destination::Coordinator(kind, key) => coordinators[&(kind, key.to_owned())].clone(),
        };
        destinations.into_iter().map(node).collect()
    }

    /// Sends sorted keys to one broker, once.
    pub(crate) async fn send_keys<B: Batch>(
        &self,
        batch: &B,
        node: Node,
        keys: &[B::Key],
    ) -> BatchResults<B> {
        if keys.is_empty() {
            return Results::new();
        }
        let fail = |keys: &[B::Key], error: ClientError| {
            Results::from_iter(keys.iter().map(|key| (key.clone(), Err(error.clone()))))
        };
        let (connection, version) = match self.connection_for::<B::Request>(node, batch.versions()).await {
            Ok(found) => found,
            Err(error) => return fail(keys, error),
        };
        let send = async |keys: &[B::Key]| {
            let request = batch.request(keys, version);
            let response = connection.call(&request, version, self.options().request_timeout).await;
            match response.and_then(|response| batch.results(keys, response, version)) {
                Ok(found) => complete::<B>(keys, found),
                Err(error) => fail(keys, error),
            }
        };
        let calls = Vec::from_iter(keys.chunks(batch.max_keys(version)).map(|keys| send(keys)));
        let responses: Vec<_> = stream::iter(calls).buffer_unordered(REQUESTS_IN_FLIGHT).collect().await;
        responses.into_iter().flatten().collect()
    }
}

/// Exactly one result for each key, whatever the response has.
fn complete<B: Batch>(keys: &[B::Key], mut found: BatchResults<B>) -> BatchResults<B> {
    let omitted = |key| ClientError::Malformed {
        what: format!("response to {}", B::Request::KEY.name()),
        reason: format!("it omits {key:?}"),
    };
    keys.iter().map(|key| (key.clone(), found.remove(key).unwrap_or_else(|| Err(omitted(key))))).collect()
}
