//! Opens the log of a configuration, in a folder, a bucket or memory, and starts its host.

mod authentication;
mod bucket;
pub(crate) mod first_user;

pub use bucket::connect_wal;

use crate::config::{BadConfig, Config, Durability, Storage};
use crate::error::StartError;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ottla_broker::host::{self, HostOptions, RunningHost, SkippedTime, Snapshots};
use ottla_broker::{ClusterKey, FaultKind, NodeFault, NodeHealth, WitnessMemory};
use ottla_bucket::{ClockSkew, WalOutage};
use ottla_core::config::Settings;
use ottla_store::{DiskMedium, Location, Medium, MemoryMedium, OpenError, Options, RecoveryReport};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::{Duration, Instant};

/// Bytes of log after which a broker in memory takes a snapshot, which frees old commits.
const IN_MEMORY_SNAPSHOT_BYTES: u64 = 64 << 20;

/// The minimum number of segments that should fit on the disk when a data directory is created.
const MIN_SEGMENTS: u64 = 16;
/// The smallest segment in bytes, since a batch must fit into half of one.
const MIN_SEGMENT_SIZE: u64 = 4 << 20;

/// The state that survives when a host restarts within this process.
#[derive(Clone, Debug, Default)]
pub(crate) struct Environment {
    memory: MemoryMedium,
    /// With a WAL, the bucket client is reused, because it remembers which slots the WAL must contain.
    with_wal: std::sync::OnceLock<ottla_bucket::Client>,
    /// Set once the bucket has passed the probe.
    has_probed: std::sync::OnceLock<()>,
    pub(crate) skipped_time: SkippedTime,
    pub(crate) health: NodeHealth,
    pub(crate) has_been_spare: Arc<AtomicBool>,
    pub(crate) witness: WitnessMemory,
    /// See [`Options::is_offline`].
    is_offline: bool,
}

impl Environment {
    pub(crate) fn new(health: NodeHealth) -> Environment {
        Environment { health, ..Environment::default() }
    }

    /// For a command that changes the log of a stopped broker.
    pub(crate) fn offline() -> Environment {
        Environment { is_offline: true, ..Environment::default() }
    }
}

/// A host that runs.
#[derive(Debug)]
pub(crate) struct NodeHost {
    pub(crate) running: RunningHost,
    /// `None` outside a cluster.
    pub(crate) key: Option<ClusterKey>,
}

pub(crate) fn start_host(config: &Config, environment: &Environment) -> Result<NodeHost, StartError> {
    config.check_storage()?;
    let mut settings = settings(config)?;
    settings.authentication = authentication::of_listeners(config, &settings);
    let begun = Instant::now();
    let (mut location, mut log) = location(config, &settings, environment)?;
    log.is_offline = environment.is_offline;
    let snapshots = Snapshots::every(match config.storage {
        Storage::Memory => IN_MEMORY_SNAPSHOT_BYTES,
        Storage::Folder(_) => settings.io.snapshot_bytes,
    });
    let cluster_id = match settings.given("cluster.id").map(str::trim).filter(|id| !id.is_empty()) {
        Some(given) => given.to_owned(),
        None => URL_SAFE_NO_PAD.encode(random::<16>()?),
    };
    let options = HostOptions { settings, log, cluster_id, snapshots };
    loop {
        if let Location::Bucket(bucket) | Location::Archived(_, bucket) = &mut location {
            bucket.nonce = u64::from_le_bytes(random()?);
        }
        match open(location.clone(), options.clone(), environment.skipped_time.clone(), random()?) {
            Ok(started) => {
                let RunningHost { host, recovered, .. } = &started.running;
                if !host.is_replica() {
                    log_recovery(config, recovered, begun);
                    first_user::create_if_missing(config, host).inspect_err(|_| host.stop())?;
                }
                first_user::warn_if_missing(config, &options.settings, host);
                return Ok(started);
            }
            Err(host::StartError::Log(OpenError::Outdated)) => {
                tracing::info!("loading a newer snapshot")
            }
            Err(host::StartError::Log(error @ (OpenError::Bucket(_) | OpenError::Medium { .. })))
                if config.is_cluster() =>
            {
                tracing::warn!(%error, "cannot follow the log; retrying");
                environment.health.stand_by(Some(NodeFault::new(fault_kind(&location, &error), error)));
                std::thread::sleep(Duration::from_secs(1));
            }
            Err(error) => return Err(refusal(config, error)),
        }
    }
}

/// Why a node cannot follow the log. Clock skew is checked first, because it makes the store deny every request.
fn fault_kind(location: &Location, error: &OpenError) -> FaultKind {
    match (location, error) {
        (Location::Bucket(bucket), _) if bucket.client.clock_skew().is_some_and(ClockSkew::is_excessive) => {
            FaultKind::Clock
        }
        (_, OpenError::Bucket(cause)) if WalOutage::has_caused(cause) => FaultKind::Log,
        _ => FaultKind::Bucket,
    }
}

fn settings(config: &Config) -> Result<Settings, BadConfig> {
    let mut config = config.clone();
    if config.storage == Storage::Memory {
        // There are no files to erase records from.
        config.broker.entry("ottla.erase.delay.ms".to_owned()).or_insert_with(|| "-1".to_owned());
        // Memory is freed in chunks of 64 KiB, so a hole in place of a smaller batch would free nothing.
        config.broker.entry("ottla.adopt.min.batch.bytes".to_owned()).or_insert_with(|| "524288".to_owned());
    }
    config.settings()
}

/// `new_secret` becomes the secret of a cluster that has none yet.
fn open(
    location: Location,
    options: HostOptions,
    skipped: SkippedTime,
    new_secret: [u8; 32],
) -> Result<NodeHost, host::StartError> {
    let Location::Bucket(bucket) = location else {
        return Ok(NodeHost { running: host::start_ahead(location, options, skipped)?, key: None });
    };
    let key = ClusterKey::new(&bucket.cluster_secret(new_secret)?)?;
    let shared = ottla_broker::shared_settings(&options.settings, &key)
        .map_err(|error| host::StartError::Settings(error.to_string()))?;
    Ok(NodeHost { running: host::start_on_bucket(bucket, options, shared, skipped)?, key: Some(key) })
}

fn location(
    config: &Config,
    settings: &Settings,
    environment: &Environment,
) -> Result<(Location, Options), StartError> {
    let disk = Options { read_ahead_threads: settings.threads().io, ..Options::disk() };
    let spare_buffers = settings.memory.scale(disk.spare_buffers);
    let log = Options {
        recent: settings.io.recent_bytes,
        read_cache: settings.io.bucket_read_cache_bytes,
        spare_buffers,
        ..disk
    };
    match (&config.storage, &config.bucket, config.archive) {
        (Storage::Memory, ..) => {
            let medium = environment.memory.clone().with_capacity(settings.memory.records);
            Ok((Arc::new(medium).into(), Options { spare_buffers, ..Options::memory() }))
        }
        (_, Some(url), false) => Ok((
            Location::Bucket(bucket::connect(url, config, settings, environment)?),
            Options { segment_size: ottla_store::BucketOptions::SEGMENT_SIZE, ..log },
        )),
        (Storage::Folder(folder), archive, _) => {
            let archive = archive
                .as_ref()
                .map(|url| bucket::connect(url, config, settings, environment))
                .transpose()?;
            let medium = Arc::new(open_folder(folder, config)?);
            let zero_fill = config.durability == Durability::Disk;
            let log = Options {
                durability: durability(config.durability),
                segment_size: segment_size(&medium),
                zero_fill,
                may_be_rolled_back: true,
                ..log
            };
            match archive {
                Some(bucket) => Ok((Location::Archived(medium, bucket), log)),
                None => Ok((medium.into(), log)),
            }
        }
    }
}

fn open_folder(folder: &Path, config: &Config) -> Result<DiskMedium, StartError> {
    if folder.join("meta.properties").exists() {
        let why = "this is an Apache Kafka log directory, which Ottla cannot read; choose an empty directory \
            with --data, and copy the running cluster into it with `ottla import kafka`";
        return Err(BadConfig::new(storage_name(config), why).into());
    }
    let medium = DiskMedium::open(&absolute(folder)).map_err(|error| StartError::Folder(error.into()))?;
    // Direct writes would wait for the disk although the page cache is enough.
    Ok(match config.durability {
        Durability::Disk => medium,
        Durability::Os => medium.through_page_cache(),
    })
}

fn refusal(config: &Config, error: host::StartError) -> StartError {
    use OpenError::{Damaged, Missing, Snapshot};
    let place = storage_name(config);
    let source = match error {
        host::StartError::Settings(why) => return BadConfig::new(place, why).into(),
        host::StartError::Log(Damaged { .. } | Missing { .. } | Snapshot { .. })
            if config.bucket.is_none() =>
        {
            format!(
                "{error}. Run `ottla log verify {place}` to list all damage, and `ottla log salvage` to \
                 recover the rest"
            )
            .into()
        }
        _ => error.into(),
    };
    StartError::Data { place, source }
}

fn log_recovery(config: &Config, report: &RecoveryReport, begun: Instant) {
    if report.epoch == 1 && report.snapshot.is_none() && config.storage != Storage::Memory {
        tracing::info!(
            place = storage_name(config),
            "found no data and created an empty log; if you expected data, check the location"
        );
    }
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

/// The segment size for a new data directory: the default, or less on a small disk, where a few large segments would
/// fill the disk before the log could free one.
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
        _ if config.is_cluster() => config.bucket.clone().unwrap_or_default(),
        Storage::Memory => "memory".to_owned(),
        Storage::Folder(folder) => absolute(folder).display().to_string(),
    }
}

fn absolute(folder: &Path) -> PathBuf {
    std::path::absolute(folder).unwrap_or_else(|_| folder.to_path_buf())
}

fn random<const N: usize>() -> Result<[u8; N], StartError> {
    let mut random = [0; N];
    let drawn = getrandom::fill(&mut random).map_err(|error| io::Error::other(error.to_string()));
    drawn.map_err(|source| StartError::System { what: "random bytes", source })?;
    Ok(random)
}
