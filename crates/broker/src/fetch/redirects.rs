//! Decides whether a consumer may be sent to the node in its zone. A redirect withholds records, so it is given only to
//! a consumer that can be expected to follow it. Every other one is served where it is.
//!
//! ```text
//!   a node joins ──▶ one error, which makes the client refresh its metadata ──▶ served here for 10 s ──▶ redirected
//!                                                           it makes no progress: served here for a minute ◀──┘
//! ```
//! Several clients stop fetching a partition that is redirected to a node which their metadata lacks. Coming back is
//! no sign of failure by itself, because kafka-python 3 does so after every Fetch from the other node.

use crate::timing::DRAIN_INTERVAL;
use ottla_types::TopicPartition;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;

/// Computing a placement takes time for every partition of the topic, so a futile search is not repeated on each Fetch.
const SEARCH_INTERVAL: Duration = Duration::from_secs(1);
/// A client's metadata may be this much older than its connection, because it backs off before it connects.
const CONNECT_TIME: Duration = Duration::from_secs(2);
/// The time that a client gets to refresh its metadata. franz-go does so at most every five seconds.
const REFRESH_TIME: Duration = Duration::from_secs(10);
/// A consumer that keeps coming back with the same offsets is served after this long, or after this many attempts.
const PATIENCE: Duration = Duration::from_secs(3);
const MAX_ATTEMPTS: u32 = 16;
/// How long it is served before the next attempt, and how long a redirect is remembered.
const REPEAT_INTERVAL: Duration = Duration::from_secs(60);

/// What a node that is about to stop does with a Fetch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DrainStep {
    /// It sends an error, which makes the client refresh its metadata. It does so only once, because
    /// @platformatic/kafka retries on the same node if the partitions have moved to several others.
    Warn,
    /// It names another node. franz-go and KafkaJS leave a preferred replica for no other reason.
    Redirect,
    Serve,
}

/// What the response says about one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Routing {
    Serve,
    /// An error after which the client refreshes its metadata.
    Refresh,
    /// The id of the preferred replica.
    Redirect(i32),
}

/// A read that a node in the consumer's zone could serve.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Candidate {
    pub(crate) at: TopicPartition,
    pub(crate) offset: i64,
    pub(crate) node: i32,
}

/// The redirects of one connection.
#[derive(Debug)]
pub(crate) struct Redirects {
    opened: Instant,
    last_refresh: Option<Instant>,
    next_search: Instant,
    /// The time and the fetch offset of each partition's last redirect.
    recent: BTreeMap<TopicPartition, (Instant, i64)>,
    last_progress: Instant,
    /// The responses with redirects since then.
    attempts: u32,
    /// When a node that is about to stop last tried to send the consumer away.
    last_drain: Option<Instant>,
}

impl Redirects {
    pub(crate) fn new(now: Instant) -> Redirects {
        Redirects {
            opened: now,
            last_refresh: None,
            next_search: now,
            recent: BTreeMap::new(),
            last_progress: now,
            attempts: 0,
            last_drain: None,
        }
    }

    pub(crate) fn drain(&mut self, now: Instant) -> DrainStep {
        let step = match self.last_drain {
            None => DrainStep::Warn,
            Some(last) if now < last + DRAIN_INTERVAL => return DrainStep::Serve,
            Some(_) => DrainStep::Redirect,
        };
        self.last_drain = Some(now);
        step
    }

    /// If not, all partitions are served without a search for closer nodes.
    pub(crate) fn is_search_due(&self, now: Instant) -> bool {
        self.next_search <= now
    }

    /// `candidates` and the result have an entry for each read.
    pub(crate) fn route(
        &mut self,
        now: Instant,
        last_join: Instant,
        candidates: &[Option<Candidate>],
    ) -> Vec<Routing> {
        let route_all = |routing: fn(Candidate) -> Routing| {
            candidates.iter().map(|candidate| candidate.map_or(Routing::Serve, routing)).collect()
        };
        self.recent.retain(|_, (time, _)| now < *time + REPEAT_INTERVAL);
        if candidates.iter().all(Option::is_none) {
            self.next_search = now + SEARCH_INTERVAL;
            return route_all(|_| Routing::Serve);
        }
        let knows_all_nodes = last_join + CONNECT_TIME <= self.opened || Some(last_join) <= self.last_refresh;
        if !knows_all_nodes {
            self.last_refresh = Some(now);
            self.serve_until(now + REFRESH_TIME);
            return route_all(|_| Routing::Refresh);
        }
        self.note_attempt(now, candidates);
        if self.attempts > MAX_ATTEMPTS || now >= self.last_progress + PATIENCE {
            self.serve_until(now + REPEAT_INTERVAL);
            return route_all(|_| Routing::Serve);
        }
        route_all(|candidate| Routing::Redirect(candidate.node))
    }

    fn serve_until(&mut self, end: Instant) {
        self.next_search = end;
        // Records from this node must not pass for progress on another one.
        self.recent.clear();
    }

    fn note_attempt(&mut self, now: Instant, candidates: &[Option<Candidate>]) {
        let mut has_returned = false;
        let mut has_advanced = false;
        for candidate in candidates.iter().flatten() {
            if let Some((_, offset)) = self.recent.insert(candidate.at, (now, candidate.offset)) {
                has_returned = true;
                has_advanced |= offset != candidate.offset;
            }
        }
        if has_advanced || !has_returned {
            self.last_progress = now;
            self.attempts = 0;
        }
        self.attempts += 1;
    }
}

#[cfg(test)]
mod tests {
    use super::Routing::{Redirect, Refresh, Serve};
    use super::*;
    use ottla_types::TopicId;

    /// What a consumer is told that connects after 100 s. Each Fetch is given by its second and its offset.
    fn told(join_second: u64, fetches: impl IntoIterator<Item = (u64, i64)>) -> Vec<(u64, Routing)> {
        let origin = Instant::now();
        let time = |second| origin + Duration::from_secs(second);
        let mut redirects = Redirects::new(time(100));
        let mut told = Vec::new();
        for (second, offset) in fetches {
            let at = TopicPartition { topic: TopicId::default(), partition: 0 };
            let candidate = (join_second <= second).then_some(Candidate { at, offset, node: 7 });
            let last_join = candidate.map_or(origin, |_| time(join_second));
            if redirects.is_search_due(time(second)) {
                let routings = redirects.route(time(second), last_join, &[candidate, None]);
                assert_eq!(routings[1], Serve);
                told.extend((routings[0] != Serve).then_some((second, routings[0])));
            }
        }
        told
    }

    fn every_five_seconds() -> impl Iterator<Item = (u64, i64)> {
        (100..180).step_by(5).map(|second| (second, 0))
    }

    #[test]
    fn a_known_node_is_named_at_once_and_a_consumer_that_stays_is_served() {
        assert_eq!(told(50, every_five_seconds()), [(100, Redirect(7)), (165, Redirect(7))]);
        assert_eq!(told(50, [(100, 0); 400]), [(100, Redirect(7)); 16]);
    }

    #[test]
    fn a_consumer_that_comes_back_after_each_fetch_elsewhere_is_redirected_again() {
        assert_eq!(told(50, (100..180).map(|second| (second, second as i64 / 2))).len(), 80);
    }

    #[test]
    fn a_new_node_is_named_only_after_a_refresh() {
        assert_eq!(told(130, every_five_seconds()), [(130, Refresh), (140, Redirect(7))]);
        assert_eq!(told(99, every_five_seconds()), [(100, Refresh), (110, Redirect(7)), (175, Redirect(7))]);
    }
}
