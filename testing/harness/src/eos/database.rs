//! The events in PostgreSQL, for a cluster with `--wal postgres`.

use crate::launch::postgres::Pair;
use crate::launch::{self, Node};
use std::collections::BTreeMap;
use std::thread::sleep;
use std::time::{Duration, Instant};

/// Two kills of a node come with each kind of event.
pub(super) const EVENTS_PER_KILL: usize = EVENTS.len() / 2;
/// Long enough for a replica to begin a takeover.
const TAKEOVER: Duration = Duration::from_secs(2);

#[derive(Clone, Copy, PartialEq, Eq)]
enum Event {
    Failover,
    StoppedStandby,
    CancelledWaits,
    Restart,
    /// It takes back rows that the nodes could read.
    FailoverAfterCancelledWaits,
    /// It takes back rows that a new leader could replay.
    FailoverDuringTakeover,
}

/// They happen in turn.
const EVENTS: [(Event, &str); 6] = [
    (Event::Failover, "kill -9 of the primary with promotion"),
    (Event::StoppedStandby, "a stopped standby"),
    (Event::CancelledWaits, "cancelled waits"),
    (Event::FailoverAfterCancelledWaits, "cancelled waits and a promotion"),
    (Event::Restart, "a restart of the primary without its standby"),
    (Event::FailoverDuringTakeover, "cancelled waits, kill -9 of the leader and a promotion"),
];

#[derive(Clone, Default)]
pub(super) struct EventCounts {
    by_kind: BTreeMap<&'static str, usize>,
    pub(super) cancelled_waits: u64,
}

impl EventCounts {
    pub(super) fn add(&mut self, other: EventCounts) {
        for (kind, count) in other.by_kind {
            *self.by_kind.entry(kind).or_default() += count;
        }
        self.cancelled_waits += other.cancelled_waits;
    }

    pub(super) fn total(&self) -> usize {
        self.by_kind.values().sum()
    }

    /// A part of the summary, which is empty without events.
    pub(super) fn describe(&self) -> String {
        let kinds = self.by_kind.iter().map(|(kind, count)| format!("{kind}: {count}; "));
        let waits = (self.total() > 0).then(|| format!("{} waits cancelled in all; ", self.cancelled_waits));
        kinds.chain(waits).collect()
    }
}

pub(super) struct Database {
    pair: Pair,
    pub(super) counts: EventCounts,
}

impl Database {
    pub(super) fn new(pair: Pair) -> Database {
        Database { pair, counts: EventCounts::default() }
    }

    /// Causes the next event, and returns its description when the primary has a synchronous standby again.
    pub(super) fn disturb(
        &mut self,
        nodes: &mut [Node],
        random: &mut fastrand::Rng,
    ) -> Result<String, String> {
        let (event, description) = EVENTS[self.counts.total() % EVENTS.len()];
        *self.counts.by_kind.entry(description).or_default() += 1;
        let least = if random.u8(..8) == 0 { TAKEOVER } else { Duration::from_millis(100) };
        let outage = least + Duration::from_millis(random.u64(..400));
        let begun = Instant::now();
        if event != Event::Failover {
            self.pair.standby.kill();
        }
        match event {
            Event::Failover => {}
            Event::StoppedStandby => sleep(outage),
            Event::CancelledWaits | Event::FailoverAfterCancelledWaits => self.cancel_waits_for(outage)?,
            Event::Restart => {
                sleep(outage / 2);
                self.pair.restart_primary()?;
                sleep(outage / 2);
            }
            Event::FailoverDuringTakeover => {
                self.cancel_waits_for(outage)?;
                nodes[launch::cluster::leader(nodes).unwrap_or(0)].spawn()?;
                self.cancel_waits_for(TAKEOVER.mul_f64(random.f64()))?;
            }
        }
        match event {
            Event::StoppedStandby | Event::CancelledWaits | Event::Restart => self.pair.start_standby()?,
            _ => self.pair.fail_over()?,
        }
        Ok(format!("{description}, with no commit for {:.1?}", begun.elapsed()))
    }

    fn cancel_waits_for(&mut self, time: Duration) -> Result<(), String> {
        let begun = Instant::now();
        while begun.elapsed() < time {
            sleep(Duration::from_millis(30));
            self.counts.cancelled_waits += self.pair.primary.cancel_waits()?;
        }
        Ok(())
    }
}
