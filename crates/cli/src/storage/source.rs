//! The folder or bucket that a backup, a restore or `ottla history` reads, and the instants of its history as text.

use super::bucket::client;
use crate::arguments::position::{now_ms, parse_time, time_text};
use crate::arguments::wal::WalFlags;
use crate::failure::Failure;
use crate::output::terminal::say;
use ottla_broker::host::{RestorePoint, TimelineError};
use ottla_bucket::Client;
use ottla_store::{DiskMedium, HistoryReader, LogSource, NO_BUNDLES, WalAccess, has_wal, remaining_log};
use ottla_text::{shell_flag, shell_word};
use ottla_types::Millis;
use ottla_types::record::LogRecord;
use std::path::Path;
use std::sync::Arc;

#[derive(clap::Args)]
pub(super) struct Source {
    /// A backup, a data directory, or the bucket (s3://, gs:// or az://) of a cluster or an archive.
    #[arg(value_name = "SOURCE")]
    pub(super) place: String,
    #[command(flatten)]
    pub(super) flags: BucketFlags,
}

/// How to read a bucket.
#[derive(clap::Args, Clone)]
pub(super) struct BucketFlags {
    /// Object store endpoint [default: AWS_ENDPOINT_URL_S3, GOOGLE_BASE_URL or AZURE_STORAGE_ENDPOINT, otherwise the
    /// cloud provider's own]
    #[arg(long, value_name = "URL", env = "OTTLA_BUCKET_ENDPOINT")]
    bucket_endpoint: Option<String>,
    #[command(flatten)]
    wal: WalFlags,
    /// Read only the bucket, because the cluster's WAL is lost. The last few seconds may be missing.
    #[arg(long)]
    without_wal: bool,
}

impl Source {
    pub(super) fn is_folder(&self) -> bool {
        ottla_node::Config::check_path(Path::new(&self.place)).is_ok()
    }

    pub(super) fn bucket(&self) -> Result<Client, Failure> {
        client(&self.place, self.flags.bucket_endpoint.as_deref())
    }

    /// The directory. Its broker frees no space until the medium is dropped.
    pub(super) fn folder(&self) -> Result<DiskMedium, Failure> {
        DiskMedium::open_for_backup(Path::new(&self.place)).map_err(|error| {
            Failure::from(error)
                .remedy("SOURCE must be a backup, a broker's data directory, or s3://BUCKET/PREFIX.")
        })
    }

    /// The flags of `ottla serve` that make the bucket its archive, each after a blank.
    pub(super) fn archive_flags(&self) -> String {
        format!(" --bucket {} --archive{}", shell_word(&self.place), self.endpoint_flag())
    }

    fn endpoint_flag(&self) -> String {
        shell_flag("bucket-endpoint", self.flags.bucket_endpoint.as_deref())
    }

    /// The source with the flags that it was read with, for a suggested command.
    fn arguments(&self) -> String {
        let wal = if self.flags.without_wal { " --without-wal".to_owned() } else { self.flags.wal.text() };
        format!("{}{}{wal}", shell_word(&self.place), self.endpoint_flag())
    }

    /// The client for the longest log that remains, and whether that may lack acknowledged writes.
    pub(super) fn log(&self) -> Result<(Client, bool), Failure> {
        let bucket = self.bucket()?;
        let endpoint = self.flags.bucket_endpoint.as_deref();
        let failed = |error: ottla_store::OpenError| Failure::new(error.to_string()).within(&self.place);
        if self.flags.without_wal && has_wal(&bucket).map_err(failed)? {
            let log = remaining_log(&bucket, None).and_then(|log| log.ok_or(NO_BUNDLES));
            return Ok((log.map_err(failed)?.client, true));
        }
        if self.flags.without_wal {
            return Ok((bucket, false));
        }
        let Some(wal) = self.flags.wal.connect(endpoint, false)? else {
            return self.attach(&bucket).map(|client| (client, false));
        };
        let attached = self.attach(&bucket)?;
        let Some(log) = remaining_log(&bucket, Some(&*wal)).map_err(failed)? else {
            return Ok((attached, true));
        };
        if log.source == LogSource::Bundles {
            say("the WAL is outdated, so its copy in the bucket is read instead");
        }
        Ok((log.client, log.source != LogSource::WholeWal))
    }

    fn attach(&self, bucket: &Client) -> Result<Client, Failure> {
        let attached = self.flags.wal.attach(bucket, self.flags.bucket_endpoint.as_deref(), WalAccess::Read);
        attached.map_err(|failure| match has_wal(bucket) {
            Ok(true) => failure.also("To read only the bucket, add --without-wal."),
            _ => failure,
        })
    }

    /// The history, and the time up to which its last state counts. The broker of a folder frees no space until the
    /// reader is dropped.
    pub(super) fn history(&self) -> Result<(HistoryReader, Millis), Failure> {
        let now = Millis(now_ms());
        if !self.is_folder() {
            let (client, may_be_short) = self.log()?;
            let history = HistoryReader::of_bucket(&client)?;
            let end = if may_be_short { last_time(&history)? } else { now };
            return Ok((history, end));
        }
        let history = HistoryReader::of_folder(Arc::new(self.folder()?))?;
        let end = match history.backup_time() {
            _ if history.continues_in_archive() => last_time(&history)?,
            time => time.unwrap_or(now),
        };
        Ok((history, end))
    }

    /// Why the history has no state at a time, and what to do.
    pub(super) fn explain(&self, error: TimelineError, time: Millis) -> Failure {
        let place = &self.place;
        let asked = time_text(time.0);
        match error {
            TimelineError::NoHistory => Failure::new(format!("{place} has no history"))
                .remedy("A broker only keeps history after it is started with ottla.history.ms."),
            TimelineError::Outside(window) => Failure::new(format!(
                "{asked} is outside the history of {place}, which covers {} to {}",
                time_text(window.start().0),
                time_text(window.end().0)
            ))
            .remedy("Choose a time in that range."),
            TimelineError::Ambiguous(ref positions) => {
                let points =
                    positions.iter().map(|at| point_text(RestorePoint { time, position: Some(*at) }));
                Failure::new(format!("{asked}: {error}")).remedy(format!(
                    "Choose one of these, oldest first: {}",
                    Vec::from_iter(points).join(" ")
                ))
            }
            TimelineError::WrongPosition => Failure::new(format!("{asked}: {error}")).remedy(format!(
                "Copy the whole value from `ottla history {}`, or specify only the time.",
                self.arguments()
            )),
            TimelineError::Log(error) => error.into(),
        }
    }
}

/// The last time that a history shows.
fn last_time(history: &HistoryReader) -> Result<Millis, Failure> {
    let Some(last) = history.checkpoints().last() else { return Ok(Millis(0)) };
    let mut time = last.wall;
    history.scan(last.whole..history.end(), &mut |_, record| {
        if let LogRecord::TimeMarked(mark) = record {
            time = mark.at;
        }
    })?;
    Ok(time)
}

/// Parses `TIME` or `TIME/POSITION`.
pub(super) fn parse_point(text: &str) -> Result<RestorePoint, String> {
    let exact = text.rsplit_once('/').and_then(|(time, position)| Some((time, Some(position.parse().ok()?))));
    let (time, position) = exact.unwrap_or((text, None));
    Ok(RestorePoint { time: Millis(parse_time(time)?), position })
}

pub(super) fn point_text(point: RestorePoint) -> String {
    let position = point.position.map(|position| format!("/{position}"));
    time_text(point.time.0) + &position.unwrap_or_default()
}
