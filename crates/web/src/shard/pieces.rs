//! The one way in which pages and metrics read a table that can be large: in pieces, between which clients are served.
//!
//! A reader adds each entry to its state, and returns how many partitions, offsets or members it has looked at. Only
//! the entries of one piece show the same moment. No piece waits for the log, because an idle leader on a bucket would
//! have to renew its lease with a write. A page awaits `Host::settled` once, after its last read.

use ottla_broker::Context;
use ottla_broker::host::HostError;
use ottla_core::Shard;
use ottla_core::catalog::Topic;
use ottla_core::groups::GroupListing;
use ottla_core::transactions::Transaction;
use ottla_types::Millis;
use std::vec;

/// A piece ends with the entry that brings its work to this.
const WORK_PER_PIECE: usize = 4096;

/// What a reader may look at.
#[derive(Clone, Copy)]
pub(super) struct View<'a> {
    pub(super) shard: &'a Shard,
    pub(super) now: Millis,
}

/// Adds all topics, by name.
pub(super) async fn topics<S: Send + 'static>(
    broker: &Context,
    state: S,
    add: fn(&mut S, View<'_>, &Topic) -> usize,
) -> Result<S, HostError> {
    let piece = move |state: &mut S, view: View<'_>, first: String| {
        let mut rest = view.shard.catalog().topics_by_name_from(&first);
        fill(&mut rest, |topic| add(state, view, topic));
        rest.next().map(|topic| topic.name.clone())
    };
    read(broker, state, String::new(), piece).await
}

/// Adds all groups, by id.
pub(super) async fn groups<S: Send + 'static>(
    broker: &Context,
    state: S,
    add: fn(&mut S, View<'_>, &GroupListing<'_>) -> usize,
) -> Result<S, HostError> {
    let piece = move |state: &mut S, view: View<'_>, first: String| {
        let mut rest = view.shard.groups().list_from(&first);
        fill(&mut rest, |group| add(state, view, &group));
        rest.next().map(|group| group.group_id.to_owned())
    };
    read(broker, state, String::new(), piece).await
}

/// Adds all transactional ids, in their order.
pub(super) async fn transactions<S: Send + 'static>(
    broker: &Context,
    state: S,
    add: fn(&mut S, View<'_>, &Transaction) -> usize,
) -> Result<S, HostError> {
    let piece = move |state: &mut S, view: View<'_>, first: String| {
        let mut rest = view.shard.transactions().iter_from(&first);
        fill(&mut rest, |transaction| add(state, view, transaction));
        rest.next().map(|transaction| transaction.state().transactional_id.clone())
    };
    read(broker, state, String::new(), piece).await
}

/// Adds the items of the caller's own list.
pub(super) async fn each<S: Send + 'static, T: Send + 'static>(
    broker: &Context,
    state: S,
    items: Vec<T>,
    add: fn(&mut S, View<'_>, T) -> usize,
) -> Result<S, HostError> {
    let piece = move |state: &mut S, view: View<'_>, mut rest: vec::IntoIter<T>| {
        fill(&mut rest, |item| add(state, view, item));
        (rest.len() > 0).then_some(rest)
    };
    read(broker, state, items.into_iter(), piece).await
}

fn fill<T>(entries: &mut impl Iterator<Item = T>, mut add: impl FnMut(T) -> usize) {
    let mut work = 0;
    while work < WORK_PER_PIECE
        && let Some(entry) = entries.next()
    {
        work += 1 + add(entry);
    }
}

/// `piece` returns the cursor of the next piece, or none after the last.
async fn read<S: Send + 'static, C: Send + 'static>(
    broker: &Context,
    mut state: S,
    first: C,
    piece: impl Fn(&mut S, View<'_>, C) -> Option<C> + Copy + Send + 'static,
) -> Result<S, HostError> {
    let mut next = Some(first);
    while let Some(cursor) = next {
        let read =
            broker.host().peek(move |shard, now, _| (piece(&mut state, View { shard, now }, cursor), state));
        (next, state) = read.await?;
        tokio::task::yield_now().await;
    }
    Ok(state)
}
