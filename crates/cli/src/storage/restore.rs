//! `ottla restore`: a data folder from a backup, a folder or a bucket, as it is now or at an instant of its history.

use super::copy::{self, CopiedLog, Purpose, check_is_empty, complete, new_folder};
use super::fenced::{forecast, report};
use super::source::{Source, parse_point, point_text};
use crate::arguments::position::time_text;
use crate::failure::Failure;
use crate::output::out::{Out, OutputFlags};
use crate::output::progress::Progress;
use ottla_broker::host::{PastState, RestorePoint, Timeline};
use serde_json::json;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

/// Create and verify a working copy of a backup, a data directory or a bucket, or of an earlier state of one.
///
/// The source is not modified, and may be in use by a broker. If copying a bucket takes longer than that broker's
/// ottla.bucket.delete.delay.ms, an object may be deleted before it is copied, in which case the command fails.
///
/// The first start on the copy aborts open transactions and makes groups rejoin. The copy leaves the original's
/// outboxes alone until you promote it.
#[derive(clap::Args)]
pub(crate) struct RestoreCommand {
    #[command(flatten)]
    source: Source,
    /// A new or empty directory.
    #[arg(value_name = "TARGET")]
    target: PathBuf,
    /// The copy replaces the original, which must not run again, as with `ottla promote`.
    #[arg(long)]
    promote: bool,
    /// Copy only the recent log, for a broker that replaces the original and keeps using this archive.
    #[arg(long)]
    resume: bool,
    /// Restore the state just before this time: -15m, 2026-01-31T12:00Z, @MILLISECONDS, or a value from
    /// `ottla history`.
    ///
    /// The time must be within the broker's ottla.history.ms. Transactions that were
    /// open at that time are aborted in the copy.
    #[arg(long, value_name = "TIME", value_parser = parse_point, allow_hyphen_values = true, conflicts_with = "resume")]
    until: Option<RestorePoint>,
    #[command(flatten)]
    output: OutputFlags,
}

impl RestoreCommand {
    pub(crate) fn run(self, out: &mut Out) -> Result<(), Failure> {
        match self.until {
            Some(point) => self.run_until(point, out),
            None if self.source.is_folder() => self.run_on_folder(out),
            None => self.run_on_bucket(out),
        }
    }

    fn purpose(&self) -> Purpose {
        match self {
            RestoreCommand { resume: true, .. } => Purpose::ArchiveReplacement,
            RestoreCommand { promote: true, .. } => Purpose::Replacement,
            _ => Purpose::WorkingCopy,
        }
    }

    fn print_start_advice(&self, bytes: u64, out: &mut Out) -> Result<(), Failure> {
        let archive = if self.resume { self.source.archive_flags() } else { String::new() };
        copy::print_start_advice(&self.target, bytes, self.purpose(), &archive, out)
    }

    fn run_on_folder(&self, out: &mut Out) -> Result<(), Failure> {
        if self.resume {
            return Err(Failure::usage("--resume needs the bucket of an archive as its source"));
        }
        let bytes = copy::from_folder(self.source.folder()?, &self.target, self.purpose())?;
        if self.output.is_json() {
            return Ok(out.json(&json!({ "folder": self.target.display().to_string(), "bytes": bytes }))?);
        }
        self.print_start_advice(bytes, out)
    }

    fn run_on_bucket(&self, out: &mut Out) -> Result<(), Failure> {
        let CopiedLog { bytes, last_write, fenced } =
            copy::from_bucket(&self.source, &self.target, self.purpose())?;
        let target = self.target.display().to_string();
        if self.output.is_json() {
            let last_write = last_write.map(|time| time_text(time.0));
            return Ok(out.json(&json!({
                "folder": target,
                "bytes": bytes,
                "last_write": last_write,
                "aborted_transactions": fenced.aborted,
                "emptied_groups": fenced.groups,
            }))?);
        }
        out.line(forecast(&fenced))?;
        self.print_start_advice(bytes, out)
    }

    fn run_until(&self, point: RestorePoint, out: &mut Out) -> Result<(), Failure> {
        check_is_empty(&self.target)?;
        let (mut history, now) = self.source.history()?;
        let progress = Progress::bytes("restoring", None);
        history.count_in(progress.counter());
        let position = Timeline { history: &history, now }.position_of(point);
        let position = position.map_err(|error| self.source.explain(error, point.time))?;
        let state = PastState::replay(&history, position)?;
        let replayed = progress.counter().load(Relaxed);
        let fenced = state.restore(Arc::new(new_folder(&self.target)?), point.time)?;
        let bytes = progress.counter().load(Relaxed) - replayed;
        drop(progress);
        drop(history);
        complete(&self.target, point.time, self.purpose())?;

        let target = self.target.display().to_string();
        let until = point_text(point);
        if self.output.is_json() {
            return Ok(out.json(&json!({
                "folder": target,
                "bytes": bytes,
                "until": until,
                "aborted_transactions": fenced.aborted,
                "emptied_groups": fenced.groups,
            }))?);
        }
        out.line(format!("restored the state before {until}"))?;
        out.line(report(&fenced))?;
        self.print_start_advice(bytes, out)
    }
}
