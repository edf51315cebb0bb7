//! Nobody waits for the records of a step that was acknowledged early. They stay in the log's open group for a moment,
//! so that they share the write of their commit.
//!
//! A producer does wait until the witness has confirmed them. If that takes half as long as a write, the write begins,
//! so a slow witness costs a step at most that half.

use ottla_store::Kick;
use ottla_types::{LogPosition, Millis};

/// Long enough for a small transaction, while bounding the delay for `read_uncommitted` consumers.
const MAX_TIME: Millis = Millis(50);
/// More would make the write of the commit noticeably slower.
const MAX_BYTES: u64 = 512 << 10;
/// The usual time of a write is the average of about this many.
const AVERAGED_WRITES: i64 = 8;

/// Decides whether a turn ends without asking the log to write.
#[derive(Debug, Default)]
pub(super) struct Linger {
    /// The time and log end position of the first early reply since the log was last asked to write.
    start: Option<(Millis, LogPosition)>,
    /// What the records and replies of this turn ask of the log, unless they can all linger.
    kick: Option<Kick>,
    /// Since when the oldest of those replies has been waiting for the witness, if one is.
    unconfirmed_since: Option<Millis>,
    /// The write that is being timed: when it was asked for, and where it ends.
    timed_write: Option<(Millis, LogPosition)>,
    /// [`AVERAGED_WRITES`] times the usual time of a write, in milliseconds.
    write_time_sum: Option<i64>,
}

impl Linger {
    pub(super) fn note_early_reply(&mut self, now: Millis, end: LogPosition) {
        let (_, start) = *self.start.get_or_insert((now, end));
        if end.0 - start.0 >= MAX_BYTES {
            self.request(Kick::Urgent);
        }
    }

    /// `oldest` is the time of the first reply that still waits for the witness.
    pub(super) fn note_confirmations(&mut self, oldest: Option<Millis>) {
        self.unconfirmed_since = oldest.zip(self.start).map(|(oldest, (start, _))| oldest.max(start));
    }

    pub(super) fn request(&mut self, kick: Kick) {
        self.kick = self.kick.max(Some(kick));
    }

    pub(super) fn became_durable(&mut self, now: Millis, position: LogPosition) {
        if let Some((begun, _)) = self.timed_write.take_if(|(_, end)| *end <= position) {
            // An outage must not make the next steps patient.
            let time = now.since(begun).0.min(2 * MAX_TIME.0);
            let sum = self.write_time_sum.unwrap_or(time * AVERAGED_WRITES);
            self.write_time_sum = Some(sum - sum / AVERAGED_WRITES + time);
        }
    }

    pub(super) fn deadline(&self) -> Option<Millis> {
        let patience = self.write_time_sum.map_or(MAX_TIME, |sum| Millis((sum / AVERAGED_WRITES / 2).max(1)));
        let for_witness = self.unconfirmed_since.map(|since| since.after(patience));
        self.start.map(|(since, _)| since.after(MAX_TIME)).into_iter().chain(for_witness).min()
    }

    /// Returns the kick for the log, if it should write. `end` is its end, if that is not durable.
    pub(super) fn end_turn(&mut self, now: Millis, end: Option<LogPosition>) -> Option<Kick> {
        match self.deadline() {
            None => self.request(Kick::Shareable),
            Some(deadline) if now >= deadline => self.request(Kick::Urgent),
            Some(_) => {}
        }
        let kick = self.kick.take()?;
        self.start = None;
        self.unconfirmed_since = None;
        self.timed_write = self.timed_write.or(end.map(|end| (now, end)));
        Some(kick)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lingering() -> Linger {
        let mut linger = Linger::default();
        assert_eq!(linger.end_turn(Millis(0), None), Some(Kick::Shareable));
        linger.note_early_reply(Millis(0), LogPosition(100));
        linger.note_early_reply(Millis(40), LogPosition(200));
        assert_eq!(linger.end_turn(Millis(49), None), None);
        linger
    }

    #[test]
    fn early_steps_are_written_when_they_are_old_or_large_or_somebody_waits() {
        assert_eq!(lingering().end_turn(MAX_TIME, None), Some(Kick::Urgent));
        let mut linger = lingering();
        linger.note_early_reply(Millis(49), LogPosition(100 + MAX_BYTES));
        assert_eq!(linger.end_turn(Millis(49), None), Some(Kick::Urgent));
        let mut linger = lingering();
        linger.request(Kick::Urgent);
        linger.request(Kick::Shareable);
        assert_eq!(linger.end_turn(Millis(49), None), Some(Kick::Urgent));
        assert_eq!(linger.deadline(), None);
    }

    #[test]
    fn a_step_waits_for_its_witness_half_as_long_as_a_write_takes() {
        let mut linger = Linger::default();
        assert!(linger.end_turn(Millis(0), Some(LogPosition(50))).is_some());
        linger.became_durable(Millis(6), LogPosition(50));
        linger.note_early_reply(Millis(10), LogPosition(100));
        linger.note_confirmations(Some(Millis(10)));
        assert_eq!(linger.deadline(), Some(Millis(13)));
        linger.note_confirmations(None);
        assert_eq!(linger.deadline(), Some(Millis(60)));
    }
}
