//! Connects to the bucket and the WAL of a configuration, and probes them (C-34).

use super::{Environment, random};
use crate::config::{BadConfig, Config};
use crate::error::StartError;
use ottla_bucket::{BucketWal, Client, Probe, WalKind, WalStore};
use ottla_core::config::Settings;
use ottla_store::{BucketOptions, OpenError, WalAccess, attach_wal, check_home};
use ottla_text::{shell_flag, shell_word};
use std::io;
use std::time::Duration;

/// How a bucket is opened.
#[derive(Clone, Copy)]
struct Access {
    /// None for a caller that must not write.
    probe: Option<Probe>,
    max_requests: usize,
}

/// The caller sets the nonce.
pub(super) fn connect(
    url: &str,
    config: &Config,
    settings: &Settings,
    environment: &Environment,
) -> Result<BucketOptions, StartError> {
    let client = match environment.with_wal.get() {
        Some(client) => client.clone(),
        None => {
            let is_rejoining = config.is_cluster() && environment.has_probed.get().is_some();
            let probe = Some(if is_rejoining { Probe::REPEATED } else { Probe::SHORT });
            client_with_wal(url, config, Access { probe, max_requests: settings.max_bucket_requests() })?
        }
    };
    environment.has_probed.get_or_init(|| ());
    if client.bucket.has_wal() {
        environment.with_wal.get_or_init(|| client.clone());
    }
    let io = &settings.io;
    // The bundles of an idle leader keep a node on a copy of the WAL from taking over (C-45).
    let least_heartbeat = client.bucket.has_wal().then_some(Duration::from_secs(1));
    Ok(BucketOptions {
        client,
        nonce: 0,
        heartbeat: Some(io.bucket_heartbeat).filter(|span| !span.is_zero()).or(least_heartbeat),
        puts_per_second: io.bucket_puts_per_second,
        is_put_rate_strict: settings.given("ottla.bucket.puts.per.second").is_some(),
        delete_delay: io.bucket_delete_delay,
        cache_bytes: io.cluster_cache_bytes,
    })
}

fn client_with_wal(url: &str, config: &Config, access: Access) -> Result<Client, StartError> {
    let endpoint = config.bucket_endpoint.as_deref();
    let wal_endpoint = config.wal_endpoint.as_deref().or(endpoint);
    let wal = config.wal.as_ref().map(|url| open_wal(url, wal_endpoint, access)).transpose()?;
    let bucket = probed_client("--bucket", url, endpoint, access)?;
    let access = WalAccess::Write { new_id: u64::from_le_bytes(random()?) };
    let failed = |error| match error {
        OpenError::Bucket(error) => StartError::Bucket { url: url.to_owned(), source: error.into() },
        error @ OpenError::CopiedBucket { .. } => StartError::Data {
            place: url.to_owned(),
            source: format!("{error}. {}", advice_for_copy(url, endpoint)).into(),
        },
        error => StartError::Data { place: url.to_owned(), source: error.into() },
    };
    let client = attach_wal(&bucket, wal.as_deref(), access).map_err(failed)?;
    // An archive belongs to its directory, whose own marks say whether it is a copy.
    if config.is_cluster() {
        check_home(&client).map_err(failed)?;
    }
    Ok(client)
}

fn advice_for_copy(url: &str, endpoint: Option<&str>) -> String {
    let url = shell_word(url);
    let endpoint = shell_flag("bucket-endpoint", endpoint);
    format!(
        "If all of its nodes were stopped before the copy and will never run again, run `ottla promote {url} \
         --moved{endpoint}`. Otherwise, run `ottla restore {url} DIRECTORY{endpoint}`, and `ottla import folder` into \
         a new bucket"
    )
}

/// A second bucket is probed if the caller `may_write`. PostgreSQL is probed whenever its primary is looked for.
///
/// # Errors
/// The URL is wrong, or the bucket fails the probe.
pub fn connect_wal(
    url: &str,
    endpoint: Option<&str>,
    may_write: bool,
) -> Result<Box<dyn WalStore>, StartError> {
    let max_requests = Settings::default().max_bucket_requests();
    open_wal(url, endpoint, Access { probe: may_write.then_some(Probe::SHORT), max_requests })
}

fn open_wal(url: &str, endpoint: Option<&str>, access: Access) -> Result<Box<dyn WalStore>, StartError> {
    match WalKind::of(url).map_err(|why| BadConfig::new("--wal", why))? {
        WalKind::Bucket => Ok(Box::new(BucketWal(probed_client("--wal", url, endpoint, access)?.bucket))),
        WalKind::Postgres => {
            let may_write = access.probe.is_some();
            Ok(postgres(url, may_write).map_err(|error| BadConfig::new("--wal", error.to_string()))?)
        }
    }
}

#[cfg(feature = "postgres")]
fn postgres(url: &str, may_write: bool) -> io::Result<Box<dyn WalStore>> {
    Ok(Box::new(ottla_bucket::PostgresWal::new(url, may_write)?))
}

#[cfg(not(feature = "postgres"))]
fn postgres(_url: &str, _may_write: bool) -> io::Result<Box<dyn WalStore>> {
    Err(io::Error::other("it requires the cargo feature `postgres`"))
}

fn probed_client(
    flag: &str,
    url: &str,
    endpoint: Option<&str>,
    access: Access,
) -> Result<Client, StartError> {
    let client = client(url, endpoint, access.max_requests)
        .map_err(|error| BadConfig::new(flag, error.to_string()))?;
    if let Some(probe) = access.probe {
        let properties =
            probe.run(&client, &[]).map_err(|source| StartError::Bucket { url: url.to_owned(), source })?;
        for warning in properties.cost_warnings() {
            tracing::warn!(url, "{warning}");
        }
    }
    Ok(client)
}

#[cfg(feature = "s3")]
fn client(url: &str, endpoint: Option<&str>, max_requests: usize) -> io::Result<Client> {
    Ok(Client::new(ottla_bucket::open(url, endpoint, max_requests)?))
}

#[cfg(not(feature = "s3"))]
fn client(_url: &str, _endpoint: Option<&str>, _max_requests: usize) -> io::Result<Client> {
    Err(io::Error::other("it requires the cargo feature `s3`"))
}
