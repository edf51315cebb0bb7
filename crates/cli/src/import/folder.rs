//! `ottla import folder`: the data of a single broker becomes the bucket of a cluster.

use crate::arguments::position::now_ms;
use crate::arguments::wal::{WalFlags, random_number};
use crate::failure::Failure;
use crate::output::out::{Out, OutputFlags, counted};
use crate::output::progress::Progress;
use crate::storage::bucket::client;
use crate::storage::fenced;
use bytesize::ByteSize;
use ottla_broker::host::{adapt_to_origin, export_segments, needs_declaration, replay};
use ottla_bucket::{Client, Probe};
use ottla_core::config::Settings;
use ottla_core::nodes::MAX_LEVEL;
use ottla_core::{FencedClients, RecordPosition, Shard};
use ottla_disk_format::run::RunRow;
use ottla_store::{BucketImport, DiskMedium, OpenError, Origin, StoppedLog, WalAccess};
use ottla_text::{shell_flag, shell_word};
use ottla_types::Millis;
use ottla_types::record::{LevelRaised, LogRecord, SnapshotUnit, TransactionRecord};
use serde::Serialize;
use serde_json::json;
use std::ffi::OsString;
use std::path::Path;
use std::sync::Arc;

/// About this many rows of the snapshot are in memory at a time.
const PIECE_ROWS: usize = 4096;

/// Create a cluster from a stopped broker's data directory, a backup or an archive.
///
/// Everything in the source is copied to the bucket with the same offsets: records, groups, producers, open
/// transactions, users, schemas and dynamic configuration. The source is never modified. No node can start on the
/// bucket until the copy is complete and verified. If the command is interrupted, run it again.
///
/// A backup, the result of `ottla restore` and an archive may lack the latest writes, so their open transactions are
/// aborted and their groups rejoin. The outboxes of a backup or a working copy wait for `ottla outbox resume`.
#[derive(clap::Args)]
pub(crate) struct ImportFolder {
    /// A data directory or a backup, or the bucket (s3://, gs:// or az://) of an archive whose data directory is lost.
    #[arg(value_name = "SOURCE")]
    source: OsString,
    /// The bucket and an empty prefix for the new cluster.
    #[arg(long, value_name = "s3://BUCKET/PREFIX")]
    bucket: String,
    /// The data directory's archive, if it has one.
    #[arg(long, value_name = "s3://BUCKET/PREFIX")]
    archive: Option<String>,
    /// Object store endpoint [default: AWS_ENDPOINT_URL_S3, GOOGLE_BASE_URL or AZURE_STORAGE_ENDPOINT, otherwise the
    /// cloud provider's own]
    #[arg(long, value_name = "URL", env = "OTTLA_BUCKET_ENDPOINT")]
    bucket_endpoint: Option<String>,
    #[command(flatten)]
    wal: WalFlags,
    #[command(flatten)]
    output: OutputFlags,
}

/// What the new cluster has.
#[derive(Serialize)]
struct ClusterContents<'a> {
    bucket: &'a str,
    level: i16,
    /// Of the batches that were read back.
    bytes: u64,
    topics: usize,
    groups: usize,
    open_transactions: usize,
    users: usize,
    schemas: usize,
    aborted_transactions: &'a [String],
    emptied_groups: &'a [String],
}

impl ImportFolder {
    pub(crate) fn run(self, out: &mut Out) -> Result<(), Failure> {
        let target = self.client(&self.bucket)?;
        let mut shard = Shard::new(Settings::default());
        let source =
            self.read_source(&mut shard).map_err(|failure| failure.within(&self.source.to_string_lossy()))?;
        Probe::SHORT.run(&target, &[]).map_err(|error| self.bucket_failure(error))?;
        let access = WalAccess::Write { new_id: random_number()? };
        let target = self.wal.attach(&target, self.bucket_endpoint.as_deref(), access)?;
        let runs = shard.partitions().runs().map(|(run, _)| run).collect();
        let origin = source.origin();
        let import =
            BucketImport::begin(source, runs, &target).map_err(|error| self.bucket_failure(error))?;
        keep_protections(&mut shard);
        copy(&import, &mut shard)?;
        let fenced = adapt(&import, &mut shard, origin)?;
        let bytes = verify(&import, &shard).map_err(unfinished)?;
        import.finish(cluster_rows(&shard)).map_err(unfinished)?;
        self.report(&shard, bytes, fenced.as_ref(), out)
    }

    fn client(&self, url: &str) -> Result<Client, Failure> {
        client(url, self.bucket_endpoint.as_deref())
    }

    fn bucket_failure(&self, error: impl ToString) -> Failure {
        Failure::new(error.to_string()).within(&self.bucket)
    }

    fn read_source(&self, shard: &mut Shard) -> Result<StoppedLog, Failure> {
        let mut apply = |item| replay(shard, &item);
        let archive = self.archive.as_deref().map(|url| self.client(url)).transpose()?;
        let log = match self.source.to_str().filter(|source| source.contains("://")) {
            Some(_) if archive.is_some() => {
                return Err(Failure::usage("--archive requires a directory as the source"));
            }
            Some(url) => StoppedLog::of_archive(&self.client(url)?, &mut apply),
            None => {
                StoppedLog::of_folder(Arc::new(lock(Path::new(&self.source))?), archive.as_ref(), &mut apply)
            }
        };
        let log = log.map_err(|error| Failure::new(error.to_string()))?;
        if needs_declaration(shard, log.origin()) {
            let folder = self.source.to_string_lossy().into_owned();
            return Err(Failure::new(OpenError::UndeclaredCopy { folder }.to_string()));
        }
        if shard.partitions().object_bytes() > 0 {
            return Err(Failure::new("`ottla restore` did not finish writing this directory")
                .remedy("Restore it again."));
        }
        if shard.import().is_unfinished() {
            return Err(Failure::new("`ottla import kafka` has not finished this copy")
                .remedy("Run it with --finish."));
        }
        Ok(log)
    }

    fn report(
        &self,
        shard: &Shard,
        bytes: u64,
        fenced: Option<&FencedClients>,
        out: &mut Out,
    ) -> Result<(), Failure> {
        let contents = ClusterContents {
            bucket: &self.bucket,
            level: MAX_LEVEL,
            bytes,
            topics: shard.catalog().topics().count(),
            groups: shard.groups().ids().count(),
            open_transactions: shard.transactions().open_count(),
            users: shard.users().all().count(),
            schemas: shard.registry().counts().schemas,
            aborted_transactions: fenced.map_or(&[], |fenced| &fenced.aborted),
            emptied_groups: fenced.map_or(&[], |fenced| &fenced.groups),
        };
        if self.output.is_json() {
            return Ok(out.json(&json!(contents))?);
        }
        let counts = [
            counted(contents.topics, "topic"),
            counted(contents.groups, "group"),
            counted(contents.open_transactions, "open transaction"),
            counted(contents.users, "user"),
            counted(contents.schemas, "schema"),
        ];
        out.line(format!("copied and verified {}: {}", ByteSize(bytes), counts.join(", ")))?;
        if let Some(fenced) = fenced {
            out.line(format!("the source may lack the latest writes: {}", fenced::report(fenced)))?;
        }
        Ok(out.line(format!(
            "start each node with the broker's settings and: ottla serve --bucket {}{}{}",
            shell_word(&self.bucket),
            shell_flag("bucket-endpoint", self.bucket_endpoint.as_deref()),
            self.wal.text()
        ))?)
    }
}

/// No broker starts on the folder while the medium exists.
fn lock(folder: &Path) -> Result<DiskMedium, Failure> {
    if folder.join("meta.properties").exists() {
        let failure =
            Failure::new("this is an Apache Kafka log directory, and Ottla cannot read Kafka's files");
        return Err(failure.remedy("Use `ottla import kafka` to copy a running cluster."));
    }
    if let Ok(false) = folder.join("identity").try_exists() {
        let failure = Failure::new("this is not an Ottla data directory");
        return Err(failure.remedy("Specify the broker's --data directory, or a complete backup."));
    }
    DiskMedium::open_to_read(folder).map_err(|error| Failure::new(error.to_string()))
}

fn copy(import: &BucketImport, shard: &mut Shard) -> Result<(), Failure> {
    let in_runs: u64 = shard.partitions().runs().map(|(_, live)| live.bytes).sum();
    let in_segments =
        shard.partitions().iter().map(|(_, partition)| partition.bytes()).sum::<u64>() - in_runs;
    let progress = Progress::bytes("copying", Some(import.run_bytes().map_err(unfinished)? + in_segments));
    let advance = |bytes| progress.advance(bytes);
    import.copy_runs(&advance).map_err(unfinished)?;
    export_segments(shard, &import.reader(), &advance).map_err(interrupted)
}

/// The records go into no log, because the snapshot of the new cluster has their effect.
fn adapt(import: &BucketImport, shard: &mut Shard, origin: Origin) -> Result<Option<FencedClients>, Failure> {
    let (now, nonce) = match origin.may_lack_end() {
        true => import.first_choice(Millis(now_ms()), random_number()?).map_err(unfinished)?,
        false => (Millis(now_ms()), 0),
    };
    let end = import.reader().durable();
    adapt_to_origin(shard, origin, now, nonce, &mut |_| Ok(RecordPosition { position: end, payload: end }))
}

/// A folder from `ottla restore` may have its retention only among the settings of its former cluster.
fn keep_protections(shard: &mut Shard) {
    shard.assume_protections(shard.protections_of_cluster());
    if let Some(record) = shard.catalog().protections_record(shard.catalog().kept_protections()) {
        shard.restore(&record);
    }
}

/// Returns the number of bytes.
fn verify(import: &BucketImport, shard: &Shard) -> Result<u64, OpenError> {
    let mut parts = Vec::new();
    for (partition, state) in shard.partitions().iter() {
        parts.extend(state.parts().iter().map(|part| RunRow { partition, part: *part }));
    }
    parts.sort_by_key(|row| (row.part.run, row.part.data));
    let bytes = parts.iter().map(|row| row.part.bytes).sum();
    let progress = Progress::bytes("verifying", Some(bytes));
    import.verify(&parts, &|bytes| progress.advance(bytes))?;
    Ok(bytes)
}

/// The snapshot of the new cluster. A single broker writes records of every level, so the cluster gets the highest. A
/// folder from `ottla restore` names the nodes and the settings of its former cluster, which are left out.
fn cluster_rows(shard: &Shard) -> impl Iterator<Item = LogRecord> + Clone {
    let pieces = std::iter::successors(Some(shard.snapshot_piece(None, PIECE_ROWS)), |(_, unit)| {
        (*unit != SnapshotUnit::All).then(|| shard.snapshot_piece(Some(unit), PIECE_ROWS))
    });
    let is_of_cluster = |row: &LogRecord| {
        matches!(row, LogRecord::Nodes(_) | LogRecord::Transactions(TransactionRecord::WitnessChanged(_)))
    };
    let rows = pieces.flat_map(|(rows, _)| rows).filter(move |row| !is_of_cluster(row));
    std::iter::once(LevelRaised { level: MAX_LEVEL }.into()).chain(rows)
}

fn unfinished(error: OpenError) -> Failure {
    match error {
        OpenError::Damaged { file, offset, what } => {
            Failure::damaged(format!("the copy of {file} is damaged at offset {offset}: {what}"))
                .remedy("Check the source with `ottla log verify`, and then import into an empty prefix.")
        }
        OpenError::Refused(why) => Failure::new(why),
        other => interrupted(other),
    }
}

fn interrupted(error: impl ToString) -> Failure {
    Failure::new(error.to_string())
        .remedy("The import is not finished; run the same command again to resume it.")
}
