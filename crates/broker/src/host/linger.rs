//! Nobody waits for the records of a step that was acknowledged early. They stay in the log's open group for a moment,
//! so that they share the write of their commit.

use ottla_types::{LogPosition, Millis};

/// Long enough for a small transaction, while bounding the delay for `read_uncommitted` consumers.
const MAX_TIME: Millis = Millis(50);
/// More would make the write of the commit noticeably slower.
const MAX_BYTES: u64 = 512 << 10;

/// Decides whether a turn ends without asking the log to write.
#[derive(Debug, Default)]
pub(super) struct Linger {
    /// The time and log end position of the first early reply since the log was last asked to write.
    start: Option<(Millis, LogPosition)>,
    /// This turn has appended a record or held a reply that must not wait.
    is_urgent: bool,
}

impl Linger {
    pub(super) fn note_early_reply(&mut self, now: Millis, end: LogPosition) {
        let (_, start) = *self.start.get_or_insert((now, end));
        self.is_urgent |= end.0 - start.0 >= MAX_BYTES;
    }

    pub(super) fn note_urgency(&mut self) {
        self.is_urgent = true;
    }

    pub(super) fn deadline(&self) -> Option<Millis> {
        self.start.map(|(since, _)| since.after(MAX_TIME))
    }

    /// Returns whether the log should write.
    pub(super) fn end_turn(&mut self, now: Millis) -> bool {
        let writes = self.is_urgent || self.deadline().is_none_or(|deadline| now >= deadline);
        if writes {
            *self = Linger::default();
        }
        writes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lingering() -> Linger {
        let mut linger = Linger::default();
        assert!(linger.end_turn(Millis(0)));
        linger.note_early_reply(Millis(0), LogPosition(100));
        linger.note_early_reply(Millis(40), LogPosition(200));
        assert!(!linger.end_turn(Millis(49)));
        linger
    }

    #[test]
    fn early_steps_are_written_when_they_are_old_or_large_or_somebody_waits() {
        assert!(lingering().end_turn(MAX_TIME));
        let mut linger = lingering();
        linger.note_early_reply(Millis(49), LogPosition(100 + MAX_BYTES));
        assert!(linger.end_turn(Millis(49)));
        let mut linger = lingering();
        linger.note_urgency();
        assert!(linger.end_turn(Millis(49)));
        assert_eq!(linger.deadline(), None);
    }
}
