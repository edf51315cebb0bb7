//! `ottla bucket`: checks an object store.

use crate::failure::Failure;
use crate::output::out::{Out, OutputFlags};
use crate::output::terminal::say;
use crate::signals::stop_signal;
use ottla_bucket::{Client, Probe, ProbeError, ProbeReport, ProbeStep, Speed};
use serde_json::json;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::{Duration, Instant};

/// The least time between two lines about races.
const RACE_LINE_INTERVAL: Duration = Duration::from_secs(2);

/// Check an object store.
#[derive(clap::Args)]
pub(crate) struct Bucket {
    #[command(subcommand)]
    action: Action,
}

#[derive(clap::Subcommand)]
enum Action {
    /// Check that an object store can hold the log, by testing atomic creates, reads, listings, uploads, its clock and
    /// its rules.
    ///
    /// The probe sends about 650 PUT requests totalling 350 MiB under PREFIX/probe/, and deletes the objects
    /// afterwards, even after Ctrl-C. On a slow store, it stops starting new write races after 45 s.
    Probe {
        /// The bucket and prefix; gs://BUCKET/PREFIX and az://CONTAINER/PREFIX also work.
        #[arg(value_name = "s3://BUCKET/PREFIX", env = "OTTLA_BUCKET")]
        bucket: String,
        /// Object store endpoint; repeat it to race writers across several endpoints [default: AWS_ENDPOINT_URL_S3,
        /// GOOGLE_BASE_URL or AZURE_STORAGE_ENDPOINT, otherwise the cloud provider's own]
        #[arg(long, value_name = "URL", env = "OTTLA_BUCKET_ENDPOINT")]
        bucket_endpoint: Vec<String>,
        /// Also measure latency and throughput, which writes another 256 MiB.
        #[arg(long)]
        speed: bool,
        #[command(flatten)]
        output: OutputFlags,
    },
}

pub(crate) fn client(url: &str, endpoint: Option<&str>) -> Result<Client, Failure> {
    let max_requests = ottla_core::config::Settings::default().max_bucket_requests();
    ottla_bucket::open(url, endpoint, max_requests)
        .map(Client::new)
        .map_err(|error| Failure::usage(error.to_string()))
}

/// Probes the store, and measures it if `measures` is set.
fn examine(
    endpoints: &[Client],
    measures: bool,
    is_stopped: &AtomicBool,
    progress: &dyn Fn(String),
) -> Result<(ProbeReport, Option<Speed>), ProbeError> {
    let mut last_line = Instant::now();
    let report = Probe::FULL.run_with(&endpoints[0], &endpoints[1..], &mut |step| {
        match step {
            ProbeStep::Race(2..) if last_line.elapsed() < RACE_LINE_INTERVAL => {
                return !is_stopped.load(Relaxed);
            }
            ProbeStep::Race(_) => progress(format!("{step} of {}", Probe::FULL.rounds)),
            _ => progress(step.to_string()),
        }
        last_line = Instant::now();
        !is_stopped.load(Relaxed)
    })?;
    if !measures || is_stopped.load(Relaxed) {
        return Ok((report, None));
    }
    progress("measuring the speed".to_owned());
    Ok((report, Some(Speed::measure(&endpoints[0])?)))
}

/// Runs `work` on another thread. The first signal asks it to stop, and the second one does not wait for it.
async fn until_signal<T: Send + 'static>(
    work: impl FnOnce(&AtomicBool) -> T + Send + 'static,
) -> Result<T, Failure> {
    let is_stopped = Arc::new(AtomicBool::new(false));
    let flag = Arc::clone(&is_stopped);
    let (sender, result) = tokio::sync::oneshot::channel();
    let signals = async {
        stop_signal().await;
        is_stopped.store(true, Relaxed);
        say("stopping, and deleting the probe's objects");
        stop_signal().await;
    };
    let finished = async {
        let thread = std::thread::Builder::new().spawn(move || drop(sender.send(work(&flag))));
        thread.map_err(|error| Failure::new(format!("cannot start a thread: {error}")))?;
        result.await.map_err(|_| Failure::new("the probe crashed"))
    };
    tokio::select! {
        biased;
        () = signals => Err(Failure::new("interrupted; run a probe again in an hour to delete the remaining objects")),
        result = finished => result,
    }
}

impl Bucket {
    pub(crate) async fn run(self, out: &mut Out) -> Result<(), Failure> {
        let Action::Probe { bucket, bucket_endpoint, speed, output } = self.action;
        let mut addresses = bucket_endpoint.iter().map(String::as_str);
        let addresses = std::iter::once(addresses.next()).chain(addresses.map(Some));
        let endpoints = addresses.map(|address| client(&bucket, address)).collect::<Result<Vec<_>, _>>()?;
        let progress: fn(String) = if output.is_json() { drop } else { say };
        let result =
            until_signal(move |is_stopped| examine(&endpoints, speed, is_stopped, &progress)).await?;
        let (ProbeReport { properties, races }, speed) =
            result.map_err(|error| Failure::new(format!("{bucket}: {error}")))?;
        let versioning = properties.keeps_versions;
        if output.is_json() {
            let speed = speed.map(|speed| json!({ "put_seconds": speed.put.as_secs_f64(), "bytes_per_second": speed.bytes_per_second }));
            let document = json!({
                "bucket": bucket,
                "versioning": versioning,
                "races": races,
                "speed": speed,
                "warnings": Vec::from_iter(properties.cost_warnings()),
            });
            return Ok(out.json(&document)?);
        }
        let Probe { rounds, writers, time_limit, .. } = Probe::FULL;
        out.line(format!("{bucket} can hold a log: {races} races of {writers} writers, reads, listings, uploads, deletes and the clock are correct"))?;
        if races < rounds {
            out.line(format!(
                "the store is slow: only {races} of {rounds} races started within {time_limit:?}"
            ))?;
        }
        properties.cost_warnings().try_for_each(|warning| out.line(warning))?;
        if let Some(Speed { put, bytes_per_second }) = speed {
            out.line(format!(
                "median PUT of 1 KiB: {put:.1?}; 8 concurrent PUTs of 4 MiB: {:.0} MB/s",
                bytes_per_second / 1e6
            ))?;
        }
        Ok(())
    }
}
