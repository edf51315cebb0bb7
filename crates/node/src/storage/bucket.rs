//! Connects to the bucket of a configuration, and probes it (C-34).

use crate::config::{BadConfig, Config};
use crate::error::StartError;
use ottla_bucket::{Client, Probe};
use ottla_core::config::Settings;
use ottla_store::BucketOptions;
use std::io;

const LOG_TARGET: &str = "ottla::storage::bucket";

/// The caller sets the nonce.
pub(super) fn connect(url: &str, config: &Config, settings: &Settings) -> Result<BucketOptions, StartError> {
    let client = client(url, config.bucket_endpoint.as_deref())
        .map_err(|error| BadConfig::new("--bucket", error.to_string()))?;
    let properties = Probe::SHORT
        .run(&client, &[])
        .map_err(|source| StartError::Bucket { url: url.to_owned(), source })?;
    if properties.keeps_versions {
        tracing::warn!(
            target: LOG_TARGET,
            "the bucket has versioning, so deleted objects continue to cost money"
        );
    }
    let io = &settings.io;
    Ok(BucketOptions {
        client,
        nonce: 0,
        heartbeat: Some(io.bucket_heartbeat).filter(|span| !span.is_zero()),
        puts_per_second: io.bucket_puts_per_second,
        is_put_rate_strict: settings.given("ottla.bucket.puts.per.second").is_some(),
        delete_delay: io.bucket_delete_delay,
        cache_bytes: io.cluster_cache_bytes,
    })
}

#[cfg(feature = "s3")]
fn client(url: &str, endpoint: Option<&str>) -> io::Result<Client> {
    Ok(Client::new(std::sync::Arc::new(ottla_bucket::S3Bucket::new(url, endpoint)?)))
}

#[cfg(not(feature = "s3"))]
fn client(_url: &str, _endpoint: Option<&str>) -> io::Result<Client> {
    Err(io::Error::other("it needs the cargo feature `s3`"))
}
