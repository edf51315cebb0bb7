//! Finds the position of a time in the history of a log, and lists the destructive changes there.
//!
//! Marks and checkpoints are readings of the wall clock. The state at a time is the log before the reading with which
//! the clock has reached that time. A clock that was set back reaches a time twice, and a millisecond may have several
//! steps. A position then says which of them is meant.

use ottla_store::{HistoryReader, OpenError};
use ottla_types::Millis;
use ottla_types::record::{ChangeNoted, LogRecord};
use std::ops::RangeInclusive;

/// An error names at most this many positions of one time.
const MAX_CANDIDATES: usize = 8;

/// An instant in the history. Its state has everything that happened before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RestorePoint {
    /// By the wall clock of the broker.
    pub time: Millis,
    /// A position of the log, if the time alone is not exact.
    pub position: Option<u64>,
}

/// Why a history gives no state.
#[derive(Debug, thiserror::Error)]
pub enum TimelineError {
    /// The log has no checkpoint.
    #[error("there is no history")]
    NoHistory,
    /// The history has only these times.
    #[error("the time is outside the history")]
    Outside(RangeInclusive<Millis>),
    /// The clock has reached the time at each of these positions, in ascending order.
    #[error("the broker's clock was set back, so this time occurred more than once")]
    Ambiguous(Vec<u64>),
    /// No change begins at the position at that time, and the clock has not reached the time there.
    #[error("the position does not correspond to this time")]
    WrongPosition,
    /// The history cannot be read.
    #[error(transparent)]
    Log(#[from] OpenError),
}

/// What a scan reports.
enum Event {
    /// The clock has moved from one reading to the next.
    Clock { from: Millis, to: Millis },
    /// A change, with the time of its step. `is_first` if no record of that time precedes the step.
    Change { note: ChangeNoted, time: Millis, is_first: bool },
}

/// A history, as it is at the wall time `now`.
#[derive(Clone, Copy)]
pub struct Timeline<'a> {
    /// The history.
    pub history: &'a HistoryReader,
    /// The state at the end of the log counts until this time. Read the clock before the history is opened.
    pub now: Millis,
}

impl Timeline<'_> {
    /// The times that have a state.
    ///
    /// # Errors
    /// There is no history.
    pub fn window(self) -> Result<RangeInclusive<Millis>, TimelineError> {
        let times = self.history.checkpoints().iter().map(|checkpoint| checkpoint.wall);
        let first = times.clone().min().ok_or(TimelineError::NoHistory)?;
        Ok(first.after(Millis(1))..=times.fold(self.now, Millis::max))
    }

    /// The position before which the log has the state of an instant.
    ///
    /// # Errors
    /// The history does not have exactly one such position, or cannot be read.
    pub fn position_of(self, point: RestorePoint) -> Result<u64, TimelineError> {
        let window = self.window()?;
        let mut found = Vec::new();
        for index in (0..self.history.checkpoints().len()).filter(|index| self.may_have(*index, point)) {
            self.scan(index, &mut |position, event| {
                let has_time = match event {
                    Event::Clock { from, to } => from < point.time && point.time <= to,
                    Event::Change { time, .. } => point.position.is_some() && time == point.time,
                };
                let is_new = found.last() != Some(&position) && found.len() < MAX_CANDIDATES;
                if has_time && is_new && point.position.is_none_or(|wanted| wanted == position) {
                    found.push(position);
                }
            })?;
        }
        match found[..] {
            [position] => Ok(position),
            [] if point.position.is_some() && window.contains(&point.time) => {
                Err(TimelineError::WrongPosition)
            }
            [] => Err(TimelineError::Outside(window)),
            _ => Err(TimelineError::Ambiguous(found)),
        }
    }

    /// Visits the destructive changes from a time on, oldest first, each with the instant just before it.
    ///
    /// # Errors
    /// The history cannot be read.
    pub fn changes(
        self,
        since: Millis,
        visit: &mut dyn FnMut(RestorePoint, ChangeNoted),
    ) -> Result<(), TimelineError> {
        let checkpoints = self.history.checkpoints();
        let mut was_set_back = !checkpoints.is_sorted_by_key(|checkpoint| checkpoint.wall);
        let first = checkpoints.iter().skip(1).take_while(|next| !was_set_back && next.wall < since).count();
        for index in first..checkpoints.len() {
            self.scan(index, &mut |position, event| match event {
                Event::Clock { from, to } => was_set_back |= to < from,
                Event::Change { time, .. } if time < since => {}
                Event::Change { note, time, is_first } => {
                    visit(
                        RestorePoint { time, position: (was_set_back || !is_first).then_some(position) },
                        note,
                    );
                }
            })?;
        }
        Ok(())
    }

    /// Whether an instant is looked for in the log between a checkpoint and the next.
    fn may_have(self, index: usize, point: RestorePoint) -> bool {
        let checkpoints = self.history.checkpoints();
        let start = &checkpoints[index];
        match (point.position, checkpoints.get(index + 1)) {
            (Some(position), next) => {
                start.whole <= position && next.is_none_or(|next| position <= next.whole)
            }
            (None, None) => start.wall < point.time,
            (None, Some(next)) => {
                // If the clock was set back, it may have shown times after those of both checkpoints.
                let latest = next.wall.max(start.wall.after(next.elapsed.since(start.elapsed)));
                start.wall.min(next.wall) < point.time && point.time <= latest
            }
        }
    }

    /// Visits the events from a checkpoint to the next, each with the position at which its step begins.
    fn scan(self, index: usize, visit: &mut dyn FnMut(u64, Event)) -> Result<(), OpenError> {
        let checkpoints = self.history.checkpoints();
        let next = checkpoints.get(index + 1);
        let end = next.map_or(self.history.end(), |next| next.whole);
        let mut time = checkpoints[index].wall;
        let mut is_first = false;
        // The notes of a step precede its other records.
        let mut first_note = None;
        self.history.scan(checkpoints[index].whole..end, &mut |position, record| match record {
            LogRecord::ChangeNoted(note) => {
                visit(*first_note.get_or_insert(position), Event::Change { note, time, is_first });
            }
            LogRecord::TimeMarked(mark) => {
                visit(position, Event::Clock { from: time, to: mark.at });
                is_first = time < mark.at;
                time = mark.at;
                first_note = None;
            }
            _ => {
                is_first = false;
                first_note = None;
            }
        })?;
        visit(end, Event::Clock { from: time, to: next.map_or(self.now, |next| next.wall) });
        Ok(())
    }
}
