//! Decides whether a consumer may be sent to the node in its zone. A redirect withholds records, so it is given only to
//! a consumer that can be expected to follow it. Every other one is served where it is.
//!
//! ```text
//!   a node joins ──▶ one error, which makes the client refresh its metadata ──▶ served here for 10 s ──▶ redirected
//!                                                                  it comes back: served here for a minute ◀──┘
//! ```
//! Several clients stop fetching a partition that is redirected to a node which their metadata lacks.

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
/// A partition is redirected at most this often.
const REPEAT_INTERVAL: Duration = Duration::from_secs(60);

/// What the response says about one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Routing {
    Serve,
    /// An error after which the client refreshes its metadata.
    Refresh,
    /// The id of the preferred replica.
    Redirect(i32),
}

/// The redirects of one connection.
#[derive(Debug)]
pub(crate) struct Redirects {
    opened: Instant,
    last_refresh: Option<Instant>,
    next_search: Instant,
    recent: BTreeMap<TopicPartition, Instant>,
}

impl Redirects {
    pub(crate) fn new(now: Instant) -> Redirects {
        Redirects { opened: now, last_refresh: None, next_search: now, recent: BTreeMap::new() }
    }

    /// If not, all partitions are served without a search for closer nodes.
    pub(crate) fn is_search_due(&self, now: Instant) -> bool {
        self.next_search <= now
    }

    /// `closer` has an entry for each read, with the node in the consumer's zone if there is one.
    pub(crate) fn route(
        &mut self,
        now: Instant,
        last_join: Instant,
        closer: &[Option<(TopicPartition, i32)>],
    ) -> Vec<Routing> {
        self.recent.retain(|_, time| now < *time + REPEAT_INTERVAL);
        let knows_all_nodes = last_join + CONNECT_TIME <= self.opened || Some(last_join) <= self.last_refresh;
        let routings = Vec::from_iter(closer.iter().map(|closer| match *closer {
            Some(_) if !knows_all_nodes => Routing::Refresh,
            Some((at, node)) if !self.recent.contains_key(&at) => {
                self.recent.insert(at, now);
                Routing::Redirect(node)
            }
            Some(_) | None => Routing::Serve,
        }));
        if routings.contains(&Routing::Refresh) {
            self.last_refresh = Some(now);
            self.next_search = now + REFRESH_TIME;
            self.recent.clear();
        } else if routings.iter().all(|routing| *routing == Routing::Serve) {
            self.next_search = now + SEARCH_INTERVAL;
        }
        routings
    }
}

#[cfg(test)]
mod tests {
    use super::Routing::{Redirect, Refresh, Serve};
    use super::*;
    use ottla_types::TopicId;

    /// What a consumer is told that connects after 100 s, and keeps fetching once per second for 80 s.
    fn told(join_second: u64) -> Vec<(u64, Routing)> {
        let origin = Instant::now();
        let at = |second| origin + Duration::from_secs(second);
        let mut redirects = Redirects::new(at(100));
        let mut told = Vec::new();
        for second in 100..180 {
            let partition = TopicPartition { topic: TopicId::default(), partition: 0 };
            let closer = (join_second <= second).then_some((partition, 7));
            let last_join = closer.map_or(origin, |_| at(join_second));
            if redirects.is_search_due(at(second)) {
                let routings = redirects.route(at(second), last_join, &[closer, None]);
                assert_eq!(routings[1], Serve);
                told.extend((routings[0] != Serve).then_some((second, routings[0])));
            }
        }
        told
    }

    #[test]
    fn a_known_node_is_named_at_once_and_a_consumer_that_stays_is_served() {
        assert_eq!(told(50), [(100, Redirect(7)), (160, Redirect(7))]);
    }

    #[test]
    fn a_new_node_is_named_only_after_a_refresh() {
        assert_eq!(told(130), [(130, Refresh), (140, Redirect(7))]);
        assert_eq!(told(99), [(100, Refresh), (110, Redirect(7)), (170, Redirect(7))]);
    }
}
