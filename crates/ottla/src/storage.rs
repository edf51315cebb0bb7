//! Opens the log of a configuration, in a folder or in memory, and starts its host.

use crate::config::{BadConfig, Config, Durability, Storage};
use crate::error::StartError;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ottla_broker::host::{self, HostOptions, RunningHost, SkippedTime, Snapshots};
use ottla_core::config::Settings;
use ottla_store::{DiskMedium, Medium, MemoryMedium, OpenError, Options, RecoveryReport};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Instant;

/// Bytes of log after which a broker in memory takes a snapshot, which frees old commits.
const SNAPSHOT_EVERY_IN_MEMORY: u64 = 64 << 20;

/// The least number of segments that should fit on the disk when a folder is created.
const MIN_SEGMENTS: u64 = 16;
/// The smallest segment in bytes, since a batch must fit into half of one.
const MIN_SEGMENT_SIZE: u64 = 4 << 20;

/// What a host finds again when it restarts in this process.
#[derive(Clone, Debug, Default)]
pub(crate) struct Environment {
    memory: MemoryMedium,
    pub(crate) skipped_time: SkippedTime,
}

pub(crate) fn start_host(config: &Config, environment: &Environment) -> Result<RunningHost, StartError> {
    let settings = config.settings()?;
    let cluster_id = cluster_id()?;
    let (skipped_time, begun) = (environment.skipped_time.clone(), Instant::now());
    let started = match &config.storage {
        Storage::Memory => {
            let log = Options::memory();
            let options = HostOptions {
                settings,
                log,
                cluster_id,
                snapshots: Snapshots::every(SNAPSHOT_EVERY_IN_MEMORY),
            };
            host::start_ahead(Arc::new(environment.memory.clone()), options, skipped_time)
        }
        Storage::Folder(folder) => {
            if folder.join("meta.properties").exists() {
                let why = "this is a log directory of Apache Kafka, whose files Ottla does not read; choose an empty \
                           folder with --data, and copy the topics with MirrorMaker";
                return Err(BadConfig::new(storage_name(config), why).into());
            }
            let medium =
                DiskMedium::open(&absolute(folder)).map_err(|error| StartError::Folder(error.into()))?;
            // Direct writes would wait for the disk although the page cache is enough.
            let medium = match config.durability {
                Durability::Disk => medium,
                Durability::Os => medium.through_page_cache(),
            };
            let segment_size = segment_size(&medium);
            let recent = bytes(&settings, "ottla.recent.bytes");
            let durability = durability(config.durability);
            let zero_fill = durability == ottla_store::Durability::Sync;
            let log = Options { durability, segment_size, recent, zero_fill, ..Options::disk() };
            let snapshots = Snapshots::every(bytes(&settings, "ottla.snapshot.bytes") as u64);
            let options = HostOptions { settings, log, cluster_id, snapshots };
            host::start_ahead(Arc::new(medium), options, skipped_time)
        }
    };
    let running = started.map_err(|error| refusal(storage_name(config), error))?;
    log_recovery(&running.recovered, begun);
    Ok(running)
}

fn refusal(place: String, error: host::StartError) -> StartError {
    use OpenError::{Damaged, Missing, Snapshot};
    let source = match error {
        host::StartError::Log(Damaged { .. } | Missing { .. } | Snapshot { .. }) => format!(
            "{error}. `ottla log verify {place}` lists all damage, and `ottla log salvage` saves the rest"
        )
        .into(),
        _ => error.into(),
    };
    StartError::Data { place, source }
}

fn log_recovery(report: &RecoveryReport, begun: Instant) {
    tracing::info!(
        start = report.epoch,
        snapshot_position = report.snapshot.map(|position| position.0),
        replayed_records = report.records,
        replayed_bytes = report.end.0.saturating_sub(report.snapshot.map_or(0, |position| position.0)),
        unacknowledged_write_discarded = report.torn.is_some(),
        millis = begun.elapsed().as_millis() as u64,
        "log recovered"
    );
}

/// The value of a setting in bytes.
pub(crate) fn bytes(settings: &Settings, key: &str) -> usize {
    let value = settings.value(key).and_then(|text| text.trim().parse::<u64>().ok());
    value.map_or(0, |bytes| usize::try_from(bytes).unwrap_or(usize::MAX))
}

/// The size of segments in a new folder: the default, or less on a small disk, where a few large segments would fill
/// the disk before the log could free one.
fn segment_size(medium: &DiskMedium) -> u64 {
    let free = medium.free_space().unwrap_or(u64::MAX);
    let mut size = Options::disk().segment_size;
    while size > MIN_SEGMENT_SIZE && size > free / MIN_SEGMENTS {
        size /= 2;
    }
    size
}

fn durability(durability: Durability) -> ottla_store::Durability {
    match durability {
        Durability::Disk => ottla_store::Durability::Sync,
        Durability::Os => ottla_store::Durability::Os,
    }
}

pub(crate) fn storage_name(config: &Config) -> String {
    match &config.storage {
        Storage::Memory => "memory".to_owned(),
        Storage::Folder(folder) => absolute(folder).display().to_string(),
    }
}

fn absolute(folder: &Path) -> PathBuf {
    std::path::absolute(folder).unwrap_or_else(|_| folder.to_path_buf())
}

/// A new cluster id: 16 random bytes as 22 characters of URL-safe base64.
fn cluster_id() -> Result<String, StartError> {
    let mut random = [0; 16];
    let drawn = getrandom::fill(&mut random).map_err(|error| io::Error::other(error.to_string()));
    drawn.map_err(|source| StartError::System { what: "random bytes", source })?;
    Ok(URL_SAFE_NO_PAD.encode(random))
}
