//! `ottla history`: the times to which a folder or a bucket can be restored, and the destructive changes in between.

use super::source::{Source, point_text};
use crate::arguments::position::{parse_time, time_text};
use crate::failure::Failure;
use crate::output::out::{Out, OutputFlags, counted};
use crate::output::progress::Progress;
use ottla_broker::host::{Timeline, TimelineError};
use ottla_store::HistoryReader;
use ottla_types::Millis;
use serde_json::{Value, json};
use std::ops::RangeInclusive;

/// Show how far back `ottla restore --until` can go, and who deleted or reset what during that time.
///
/// Pass a value from the UNTIL column to --until to get the state just before that change. The command reads the log
/// for the whole history window unless you limit it with --since. The source is not modified, and may be in use by a
/// broker.
#[derive(clap::Args)]
pub(crate) struct HistoryCommand {
    #[command(flatten)]
    source: Source,
    /// Only list changes made at or after this time: -15m, 2026-01-31T12:00Z or @MILLISECONDS.
    #[arg(long, value_name = "TIME", value_parser = parse_time, allow_hyphen_values = true)]
    since: Option<i64>,
    /// Only list changes to topics, groups and other resources whose name contains this text.
    #[arg(long, value_name = "TEXT")]
    subject: Option<String>,
    /// List at most this many changes, starting with the oldest.
    #[arg(long, value_name = "COUNT", default_value_t = 1000)]
    limit: usize,
    #[command(flatten)]
    output: OutputFlags,
}

struct Listing {
    window: RangeInclusive<Millis>,
    changes: Vec<Value>,
    /// The number of changes beyond the limit.
    omitted: usize,
}

impl HistoryCommand {
    pub(crate) fn run(self, out: &mut Out) -> Result<(), Failure> {
        let (history, now) = self.source.history()?;
        let Listing { window, changes, omitted } =
            self.list(history, now).map_err(|error| self.source.explain(error, now))?;
        let from = time_text(window.start().0);
        let to = time_text(window.end().0);
        if self.output.is_json() {
            return Ok(out.json(&json!({ "from": from, "to": to, "changes": changes, "omitted": omitted }))?);
        }
        let count = counted(changes.len() + omitted, "destructive change");
        out.line(format!("history from {from} to {to}, {count}"))?;
        if !changes.is_empty() {
            out.objects(false, &["until", "principal", "host", "action", "subject", "detail"], &changes)?;
        }
        if omitted > 0 {
            out.line(format!("and {omitted} more: use --since, --subject or --limit"))?;
        }
        Ok(())
    }

    fn list(&self, mut history: HistoryReader, now: Millis) -> Result<Listing, TimelineError> {
        let progress = Progress::bytes("reading", None);
        history.count_in(progress.counter());
        let timeline = Timeline { history: &history, now };
        let mut listing = Listing { window: timeline.window()?, changes: Vec::new(), omitted: 0 };
        timeline.changes(Millis(self.since.unwrap_or(0)), &mut |point, note| {
            if self.subject.as_ref().is_some_and(|text| !note.subject.contains(text)) {
                return;
            }
            if listing.changes.len() >= self.limit {
                listing.omitted += 1;
                return;
            }
            listing.changes.push(json!({
                "until": point_text(point),
                "timestamp": point.time.0,
                "principal": note.principal,
                "host": note.host,
                "action": note.action,
                "subject": note.subject,
                "detail": note.detail,
            }));
        })?;
        Ok(listing)
    }
}
