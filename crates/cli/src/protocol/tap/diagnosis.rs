//! Applies the rules of `ottla doctor` to the relayed frames, and reports each finding when it first occurs.

use crate::output::out::counted;
use crate::output::terminal::say;
use ottla_doctor::{Silences, Traffic};
use ottla_tap::{Event, RelayedFrame};
use std::time::{SystemTime, UNIX_EPOCH};

/// Bytes of the size in front of a frame.
const PREFIX: usize = 4;

pub(super) struct Diagnosis(Traffic);

fn millis(time: SystemTime) -> i64 {
    time.duration_since(UNIX_EPOCH).map_or(0, |since| i64::try_from(since.as_millis()).unwrap_or(i64::MAX))
}

impl Diagnosis {
    pub(super) fn new(silences: Silences) -> Diagnosis {
        Diagnosis(Traffic::new(silences))
    }

    /// It takes every event, because the rules need the frames that a filter hides too.
    pub(super) fn observe(&mut self, event: &Event) {
        match event {
            Event::ConnectionOpened { connection, client, .. } => self.0.opened(*connection, *client),
            Event::ConnectionClosed { connection } => self.0.closed(*connection),
            Event::Frame(frame) if frame.head.is_some() && frame.bytes.len() >= PREFIX => self.frame(frame),
            Event::Frame(_) | Event::PortOpened { .. } | Event::Note { .. } => {}
        }
    }

    fn frame(&mut self, frame: &RelayedFrame) {
        let bytes = frame.bytes.slice(PREFIX..);
        if frame.is_request {
            return self.0.request(frame.connection, &bytes);
        }
        for finding in self.0.response(millis(frame.at), frame.connection, &bytes) {
            finding.lines().iter().for_each(say);
        }
    }

    /// Repeats the findings in short, because the frames have scrolled them away.
    pub(super) fn summarize(&self) {
        for finding in self.0.findings(millis(SystemTime::now())) {
            let subject =
                [&finding.group, &finding.transactional_id, &finding.topic].into_iter().flatten().next();
            let times = counted(usize::try_from(finding.count).unwrap_or(usize::MAX), "time");
            say(format!(
                "{} {} for {:?}, seen {times}",
                finding.severity.name(),
                finding.code.name(),
                subject.map_or("", String::as_str)
            ));
        }
    }
}
