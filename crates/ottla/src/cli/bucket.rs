//! `ottla bucket`: checks an object store.

use super::failure::Failure;
use super::out::{Out, OutputFlags};
use ottla_bucket::{Client, Probe, ProbeError, S3Bucket, Speed};
use serde_json::json;
use std::sync::Arc;

/// Check an S3-compatible store.
#[derive(clap::Args)]
pub(crate) struct Bucket {
    #[command(subcommand)]
    action: Action,
}

#[derive(clap::Subcommand)]
enum Action {
    /// Check that a store can hold the log: atomic creates, consistent reads and listings, its clock and its rules.
    ///
    /// It sends about 650 PUT requests with 320 MiB below PREFIX/probe/, and deletes the objects again.
    Probe {
        /// The bucket and the prefix.
        #[arg(value_name = "s3://BUCKET/PREFIX", env = "OTTLA_BUCKET")]
        bucket: String,
        /// Address of the store; repeat it to let writers race through several [default: AWS_ENDPOINT_URL_S3,
        /// AWS_ENDPOINT_URL, else Amazon S3]
        #[arg(long, value_name = "URL", env = "OTTLA_BUCKET_ENDPOINT")]
        bucket_endpoint: Vec<String>,
        /// Also measure latency and throughput, with 256 MiB more.
        #[arg(long)]
        speed: bool,
        #[command(flatten)]
        output: OutputFlags,
    },
}

pub(super) fn client(url: &str, endpoint: Option<&str>) -> Result<Client, Failure> {
    Ok(Client::new(Arc::new(
        S3Bucket::new(url, endpoint).map_err(|error| Failure::usage(error.to_string()))?,
    )))
}

impl Bucket {
    pub(super) fn run(self, out: &mut Out) -> Result<(), Failure> {
        let Action::Probe { bucket, bucket_endpoint, speed, output } = self.action;
        let mut endpoints = bucket_endpoint.iter().map(String::as_str);
        let first = client(&bucket, endpoints.next())?;
        let others =
            endpoints.map(|endpoint| client(&bucket, Some(endpoint))).collect::<Result<Vec<_>, _>>()?;
        let refused = |error: ProbeError| Failure::new(format!("{bucket}: {error}"));
        let versioning = Probe::FULL.run(&first, &others).map_err(refused)?.keeps_versions;
        let speed =
            speed.then(|| Speed::measure(&first)).transpose().map_err(|error| refused(error.into()))?;
        if output.is_json() {
            let speed = speed.map(|speed| json!({ "put_seconds": speed.put.as_secs_f64(), "bytes_per_second": speed.bytes_per_second }));
            return Ok(out.json(&json!({ "bucket": bucket, "versioning": versioning, "speed": speed }))?);
        }
        let Probe { rounds, writers } = Probe::FULL;
        out.line(format!("{bucket} can hold a log: {rounds} races of {writers} writers, reads, listings, deletes and the clock are correct"))?;
        if versioning {
            out.line("the bucket has versioning, so deleted objects continue to cost money")?;
        }
        if let Some(Speed { put, bytes_per_second }) = speed {
            out.line(format!(
                "median PUT of 1 KiB: {put:.1?}; 8 concurrent PUTs of 4 MiB: {:.0} MB/s",
                bytes_per_second / 1e6
            ))?;
        }
        Ok(())
    }
}
