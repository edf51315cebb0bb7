//! `ottla restore`: a data folder from a bucket, or from an instant in the history of a folder or a bucket.

use super::backup::{check_is_empty, complete, new_folder};
use super::fenced::{forecast, report};
use super::source::{Source, parse_point, point_text};
use crate::arguments::position::{now_ms, time_text};
use crate::failure::Failure;
use crate::output::out::{Out, OutputFlags};
use crate::output::progress::Progress;
use crate::output::terminal::say;
use bytesize::ByteSize;
use ottla_broker::host::{LastWrite, PastState, RestorePoint, Timeline, import_data_objects, replay};
use ottla_bucket::Client;
use ottla_core::config::Settings;
use ottla_core::{FencedClients, Shard};
use ottla_import::{MissingOffsets, RemainsReport, import_remains};
use ottla_node::Config;
use ottla_store::Restore;
use ottla_types::Millis;
use serde_json::json;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

/// Create and verify a data directory from a bucket, or from an earlier state of a directory or bucket.
///
/// The source is not modified, and may be in use by a broker. If copying a bucket takes longer than that broker's
/// ottla.bucket.delete.delay.ms, an object may be deleted before it is copied, in which case the command fails.
///
/// The first start on the copy aborts open transactions and makes groups rejoin.
#[derive(clap::Args)]
pub(crate) struct RestoreCommand {
    #[command(flatten)]
    source: Source,
    /// A new or empty directory.
    #[arg(value_name = "TARGET")]
    target: PathBuf,
    /// Copy only the recent log, for a broker that will keep using this archive.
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

/// What a copy of a bucket has.
struct CopiedLog {
    bytes: u64,
    /// The time of the newest record.
    last_write: Option<Millis>,
    fenced: FencedClients,
}

impl RestoreCommand {
    pub(crate) async fn run(self, out: &mut Out) -> Result<(), Failure> {
        if let Some(point) = self.until {
            return self.run_until(point, out);
        }
        if self.source.is_folder() {
            return Err(Failure::usage(format!(
                "{} is not of the form s3://BUCKET/PREFIX, gs://BUCKET/PREFIX or az://CONTAINER/PREFIX",
                self.source.place
            ))
            .remedy("For a directory, use --until TIME, or copy its current state with `ottla backup`."));
        }
        check_is_empty(&self.target)?;
        let begun = Millis(now_ms());
        let Some((client, may_be_short)) = self.source.log()? else { return self.salvage(out).await };
        let CopiedLog { bytes, last_write, fenced } =
            self.copy(&client).map_err(|failure| match may_be_short && client.bucket.has_wal() {
                true => failure.also(
                    "The WAL is too old for this bucket; use --without-wal to recover what is in the bucket.",
                ),
                false => failure,
            })?;
        let target = self.target.display().to_string();
        if !self.resume {
            complete(&self.target, last_write.filter(|_| may_be_short).unwrap_or(begun))?;
        }
        if may_be_short {
            say(format!("the WAL has lost acknowledged writes, or was not read; {}", extent(last_write)));
        }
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
        let archive =
            if self.resume { format!(" --bucket {} --archive", self.source.place) } else { String::new() };
        Ok(out
            .line(format!("copied {}; start with: ottla serve --data {target}{archive}", ByteSize(bytes)))?)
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
        complete(&self.target, point.time)?;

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
        Ok(out.line(format!("copied {}; start with: ottla serve --data {target}", ByteSize(bytes)))?)
    }

    /// Saves the runs and the snapshot of a bucket that has no log.
    async fn salvage(&self, out: &mut Out) -> Result<(), Failure> {
        say("this bucket was written by an older version and has no copy of its WAL; its runs are recovered");
        drop(new_folder(&self.target)?);
        let mut config = Config::default();
        config.set_folder("TARGET", self.target.clone());
        let progress = Progress::bytes("copying", None);
        let RemainsReport { bytes, last_write, missing, unnamed_topics } =
            import_remains(&self.source.bucket()?, &config, &|bytes| progress.advance(bytes)).await?;
        drop(progress);
        complete(&self.target, last_write.unwrap_or_default())?;
        let target = self.target.display().to_string();
        if self.output.is_json() {
            return Ok(out.json(&json!({
                "folder": target,
                "bytes": bytes,
                "last_write": last_write.map(|time| time_text(time.0)),
                "lost": missing,
                "unnamed_topics": unnamed_topics,
            }))?);
        }
        for MissingOffsets { topic, partition, from, to } in missing {
            out.line(format!("lost: {topic}-{partition} offsets {from} to {to}"))?;
        }
        for name in unnamed_topics {
            out.line(format!("a topic's name is lost; the topic was restored as {name}"))?;
        }
        out.line(extent(last_write))?;
        out.line("group offsets may be outdated, and the last transactions may be incomplete")?;
        Ok(out.line(format!("copied {}; start with: ottla serve --data {target}", ByteSize(bytes)))?)
    }

    fn copy(&self, client: &Client) -> Result<CopiedLog, Failure> {
        let target = Arc::new(new_folder(&self.target)?);
        let progress = Progress::bytes("copying", None);
        let mut shard = Shard::new(Settings::default());
        let advance = |bytes| progress.advance(bytes);
        let mut last_write = LastWrite::default();
        let restore = Restore::replay(client, target.clone(), &advance, &mut |item| {
            last_write.note(&item);
            replay(&mut shard, &item);
        })?;
        let runs = (!self.resume).then(|| shard.partitions().runs().map(|(run, _)| run).collect());
        let objects = restore.data_objects(&Vec::from_iter(shard.partitions().objects()))?;
        restore.copy(&|from, to| shard.partitions().needs_log(from, to), runs.as_ref())?;
        if shard.partitions().object_bytes() > 0 {
            import_data_objects(target, objects)?;
        }
        let bytes = progress.counter().load(Relaxed);
        Ok(CopiedLog { bytes, last_write: last_write.time(&shard), fenced: shard.clients_to_fence() })
    }
}

/// Says up to when a log that has lost its end reaches.
pub(super) fn extent(last_write: Option<Millis>) -> String {
    match last_write {
        Some(time) => {
            format!("the newest recovered record was written at {}; later ones are lost", time_text(time.0))
        }
        None => "no record was recovered".to_owned(),
    }
}
