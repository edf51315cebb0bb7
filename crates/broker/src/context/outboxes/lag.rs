//! Since when a committed row may have been waiting for its relay.
//!
//! Rows can also wait where the relay does not see them, such as in a slot that PostgreSQL holds back. A heartbeat
//! takes the same way, so only its return proves that the rows before it are published.

use ottla_types::Millis;
use ottla_types::record::Lsn;
use std::collections::VecDeque;

/// Further heartbeats are not tracked. The oldest ones decide the lag.
const MAX_HEARTBEATS: usize = 10_000;

#[derive(Debug, Default)]
pub(crate) struct Lag {
    /// The commit time of the oldest transaction that has arrived and is not published.
    pub(crate) oldest_arrived: Option<Millis>,
    /// Set from an interruption until the next heartbeat, which then stands for the whole time.
    interrupted: Option<Millis>,
    heartbeats: VecDeque<(Lsn, Millis)>,
    /// The current attempt has published everything up to here.
    reached: Lsn,
}

impl Lag {
    pub(crate) fn since(&self) -> Option<Millis> {
        let heartbeat = self.heartbeats.front().map(|(_, sent)| *sent);
        [self.oldest_arrived, self.interrupted, heartbeat].into_iter().flatten().min()
    }

    /// The next attempt may find another server, whose positions cannot be compared with these.
    pub(crate) fn interrupt(&mut self, now: Millis) {
        *self = Lag { interrupted: self.since().or(Some(now)), ..Lag::default() };
    }

    pub(crate) fn note_heartbeat(&mut self, lsn: Lsn, sent: Millis) {
        let since = self.interrupted.take().unwrap_or(sent);
        if !self.has_passed(lsn) && self.heartbeats.len() < MAX_HEARTBEATS {
            self.heartbeats.push_back((lsn, since));
        }
    }

    pub(crate) fn reach(&mut self, position: Lsn) {
        self.reached = position;
        self.heartbeats.drain(..self.heartbeats.partition_point(|(lsn, _)| *lsn < position));
    }

    /// Whether everything before the heartbeat with this LSN is published.
    pub(crate) fn has_passed(&self, heartbeat: Lsn) -> bool {
        heartbeat < self.reached
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lag_lasts_from_the_first_interruption_until_a_heartbeat_returns() {
        let mut lag = Lag::default();
        lag.interrupt(Millis(1));
        lag.note_heartbeat(Lsn(10), Millis(2));
        lag.interrupt(Millis(3));
        lag.note_heartbeat(Lsn(20), Millis(4));
        lag.note_heartbeat(Lsn(30), Millis(5));
        lag.reach(Lsn(20));
        assert_eq!(lag.since(), Some(Millis(1)));
        lag.reach(Lsn(21));
        assert_eq!(lag.since(), Some(Millis(5)));
        lag.reach(Lsn(41));
        lag.note_heartbeat(Lsn(40), Millis(6));
        assert_eq!(lag.since(), None, "a heartbeat can return before its commit does");
    }
}
