//! `ottla restore`: a data folder from a bucket, or from an instant in the history of a folder or a bucket.

use super::backup::{check_is_empty, new_folder, verify};
use super::source::{Source, parse_point, point_text};
use crate::arguments::position::now_ms;
use crate::failure::Failure;
use crate::output::out::{Out, OutputFlags, counted};
use crate::output::progress::Progress;
use crate::output::terminal::say;
use bytesize::ByteSize;
use ottla_broker::host::{PastState, RestorePoint, Timeline, import_data_objects, replay};
use ottla_core::Shard;
use ottla_core::config::Settings;
use ottla_store::Restore;
use ottla_types::Millis;
use serde_json::json;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

/// Make a data folder from a bucket, or from an earlier state of a folder or a bucket, and verify it.
///
/// The source is not changed, and a broker may be using it. If the copy of a bucket takes longer than that broker's
/// ottla.bucket.delete.delay.ms, an object may be deleted before it is copied; the command then fails.
#[derive(clap::Args)]
pub(crate) struct RestoreCommand {
    #[command(flatten)]
    source: Source,
    /// A new or empty folder.
    #[arg(value_name = "TARGET")]
    target: PathBuf,
    /// Copy only the recent log, for a broker that continues this archive.
    #[arg(long)]
    resume: bool,
    /// Restore the state before this time: -15m, 2026-01-31T12:00Z, @MILLISECONDS, or a value from `ottla history`.
    ///
    /// The time must be within the broker's ottla.history.ms. Transactions that were open then are aborted in the copy.
    #[arg(long, value_name = "TIME", value_parser = parse_point, allow_hyphen_values = true, conflicts_with = "resume")]
    until: Option<RestorePoint>,
    #[command(flatten)]
    output: OutputFlags,
}

impl RestoreCommand {
    pub(crate) fn run(self, out: &mut Out) -> Result<(), Failure> {
        if let Some(point) = self.until {
            return self.run_until(point, out);
        }
        if self.source.is_folder() {
            return Err(Failure::usage(format!(
                "{} is not of the form s3://BUCKET/PREFIX",
                self.source.place
            ))
            .remedy("For a folder, give --until TIME, or copy its present state with `ottla backup`."));
        }
        let bytes = self.copy()?;
        let target = self.target.display().to_string();
        if !self.resume {
            verify(&self.target)?;
        }
        if self.output.is_json() {
            return Ok(out.json(&json!({ "folder": target, "bytes": bytes }))?);
        }
        let archive =
            if self.resume { format!(" --bucket {} --archive", self.source.place) } else { String::new() };
        Ok(out
            .line(format!("copied {}; start with: ottla serve --data {target}{archive}", ByteSize(bytes)))?)
    }

    fn run_until(&self, point: RestorePoint, out: &mut Out) -> Result<(), Failure> {
        check_is_empty(&self.target)?;
        let now = Millis(now_ms());
        let mut history = self.source.history()?;
        let progress = Progress::bytes("restoring", None);
        history.count_in(progress.counter());
        let position = Timeline { history: &history, now }.position_of(point);
        let position = position.map_err(|error| self.source.explain(error, point.time))?;
        let state = PastState::replay(&history, position)?;
        let replayed = progress.counter().load(Relaxed);
        let aborted = state.restore(Arc::new(new_folder(&self.target)?), point.time)?;
        let bytes = progress.counter().load(Relaxed) - replayed;
        drop(progress);
        drop(history);
        verify(&self.target)?;

        let target = self.target.display().to_string();
        let until = point_text(point);
        if self.output.is_json() {
            let result =
                json!({ "folder": target, "bytes": bytes, "until": until, "aborted_transactions": aborted });
            return Ok(out.json(&result)?);
        }
        let aborted = counted(aborted.len(), "open transaction");
        out.line(format!("restored the state before {until}, and aborted {aborted}"))?;
        Ok(out.line(format!("copied {}; start with: ottla serve --data {target}", ByteSize(bytes)))?)
    }

    /// Returns the number of bytes.
    fn copy(&self) -> Result<u64, Failure> {
        let client = self.source.client()?;
        let target = Arc::new(new_folder(&self.target)?);
        let progress = Progress::bytes("copying", None);
        let mut shard = Shard::new(Settings::default());
        let advance = |bytes| progress.advance(bytes);
        let restore =
            Restore::replay(&client, target.clone(), &advance, &mut |item| replay(&mut shard, &item))?;
        if restore.has_lost_its_end() {
            say("the WAL has lost acknowledged writes; the folder gets the state before them");
        }
        let runs = (!self.resume).then(|| shard.partitions().runs().map(|(run, _)| run).collect());
        let objects = restore.data_objects(&Vec::from_iter(shard.partitions().objects()))?;
        restore.copy(&|from, to| shard.partitions().needs_log(from, to), runs.as_ref())?;
        if shard.partitions().object_bytes() > 0 {
            import_data_objects(target, objects)?;
        }
        Ok(progress.counter().load(Relaxed))
    }
}
