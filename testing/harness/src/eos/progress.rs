//! After each event, every client must complete new work. Otherwise the next event could hide that one of them hangs.

use super::line::{Event, Line};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Instant;

/// When the latest of the operations began with which a program has written records.
#[derive(Clone, Default)]
pub(super) struct Progress(Arc<Mutex<Option<Instant>>>);

impl Progress {
    /// Whether the program has completed an operation that began after `time`.
    pub(super) fn is_after(&self, time: Instant) -> bool {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).is_some_and(|begun| begun > time)
    }
}

/// Reads the progress of one program from its lines.
pub(super) struct ProgressReader {
    progress: Progress,
    /// A program that has transactions must commit one. Its other clients may work while that one hangs.
    needs_commit: bool,
    /// By their numbers. Those of the filler overlap.
    open: BTreeMap<u64, Operation>,
}

struct Operation {
    begun: Instant,
    has_written: bool,
    commits: bool,
}

impl ProgressReader {
    pub(super) fn new(progress: Progress, needs_commit: bool) -> ProgressReader {
        ProgressReader { progress, needs_commit, open: BTreeMap::new() }
    }

    pub(super) fn add(&mut self, line: &Line, now: Instant) {
        match (&line.event, self.open.get_mut(&line.op)) {
            (Event::Begin {}, _) => {
                self.open.insert(line.op, Operation { begun: now, has_written: false, commits: false });
            }
            (Event::Write { .. }, Some(operation)) => operation.has_written = true,
            (Event::Ending { ending }, Some(operation)) => operation.commits = ending == "commit",
            (Event::End { outcome }, Some(operation)) => {
                if outcome == "ok" && operation.has_written && (operation.commits || !self.needs_commit) {
                    let mut latest = self.progress.0.lock().unwrap_or_else(PoisonError::into_inner);
                    *latest = Some(operation.begun).max(*latest);
                }
                self.open.remove(&line.op);
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::line::parse;
    use super::*;
    use std::time::Duration;

    #[test]
    fn only_a_commit_of_records_that_began_after_the_event_is_progress() {
        let event = Instant::now() + Duration::from_secs(1);
        let is_progress = |begun: Instant, writes: bool, ending: &str, outcome: &str| {
            let progress = Progress::default();
            let mut reader = ProgressReader::new(progress.clone(), true);
            let mut add = |fields: &str, now| {
                reader.add(&parse(&format!(r#"{{"process":"p","op":1,"event":{fields}}}"#)).unwrap(), now);
            };
            let later = event + Duration::from_secs(5);
            add(r#""begin""#, begun);
            add(if writes { r#""write","key":"t/0","value":"v""# } else { r#""assigned""# }, later);
            add(&format!(r#""ending","ending":"{ending}""#), later);
            add(&format!(r#""end","outcome":"{outcome}""#), later);
            progress.is_after(event)
        };
        let after = event + Duration::from_secs(1);
        assert!(is_progress(after, true, "commit", "ok"));
        assert!(!is_progress(event, true, "commit", "ok"));
        assert!(!is_progress(after, false, "commit", "ok"));
        assert!(!is_progress(after, true, "abort", "ok"));
        assert!(!is_progress(after, true, "commit", "unknown"));
    }
}
