//! Keeps a broker running: starts it, announces it, starts the next role of a node, and stops it at a signal.

use super::logging::Logging;
use super::{failed, refused, systemd};
use crate::declarations::startup;
use crate::signals::{reload_signal, stop_signal};
use ottla_broker::NodeHealth;
use ottla_node::{Broker, BrokerFailure, Config, StartError};
use std::convert::Infallible;
use std::fmt::Write;
use std::pin::pin;
use std::process::ExitCode;
use std::time::Instant;

/// Serves until Ctrl-C, SIGTERM or a failure of the log. A node of a cluster changes its role in between.
pub(super) async fn serve(config: &Config, logging: &Logging, mut started: Instant) -> Result<(), ExitCode> {
    let mut stop_requested = pin!(stop_signal());
    let mut previous = None;
    let health = NodeHealth::default();
    let outcome = loop {
        let start = tokio::select! {
            // The handler is installed first, because Linux drops the signals that process 1 does not handle.
            biased;
            () = &mut stop_requested => return Ok(()),
            never = systemd::starting() => match never {},
            start = start(config.clone(), previous.take(), health.clone()) => start,
            never = announce_spare(&health) => match never {},
        };
        let broker = match start {
            Ok(broker) => broker,
            Err(StartError::Config(error)) => return Err(refused(error)),
            Err(error) => return Err(failed(&error.to_string())),
        };
        if let Some(loggers) = broker.loggers() {
            logging.attach(loggers);
        }
        match wait(&broker, logging, &mut stop_requested, started).await {
            None => break stop(broker),
            // Usually it takes over. Any other cause has a warning of its own.
            Some(failure) if broker.is_replica() => {
                tracing::info!(reason = failure.reason(), "the role of this node has ended")
            }
            Some(failure) if broker.has_next_role() => {
                tracing::warn!(reason = failure.reason(), "the role of this node has ended")
            }
            Some(failure) => break Err(failure),
        }
        previous = Some(broker);
        started = Instant::now();
    };
    outcome.map_err(|failure| failed(&format!("{failure}; find the cause before restarting")))
}

/// Starts the broker on a thread of its own, because the start may last until the process ends.
async fn start(config: Config, previous: Option<Broker>, health: NodeHealth) -> Result<Broker, StartError> {
    // Without a handler, SIGHUP would end the process.
    let _reloads = reload_signal();
    let (sender, started) = tokio::sync::oneshot::channel();
    let no_thread = |source| StartError::System { what: "a thread", source };
    std::thread::Builder::new()
        .spawn(move || {
            drop(
                sender.send(previous.map_or_else(|| startup::start(&config, health), Broker::into_next_role)),
            )
        })
        .map_err(no_thread)?;
    started.await.map_err(|ended| no_thread(std::io::Error::other(ended)))?
}

/// Says on standard output, in the log and to systemd that the broker is ready. Never returns.
async fn announce(broker: &Broker, started: Instant) {
    let address = broker.address();
    let millis = started.elapsed().as_secs_f64() * 1e3;
    let pages = broker.http_address().map_or_else(String::new, |http| format!(", pages at http://{http}"));
    let metrics =
        broker.metrics_address().map_or_else(String::new, |http| format!(", metrics at http://{http}"));
    let registry = broker.registry_url().map_or_else(String::new, |url| format!(", registry at {url}"));
    let more = broker.addresses().iter().skip(1).fold(String::new(), |mut text, (name, address)| {
        // Writing to a string cannot fail.
        let _ = write!(text, ", {name} on {address}");
        text
    });
    println!(
        "Ottla serves on {address}{more}{pages}{metrics}{registry}, {}, ready after {millis:.1} ms",
        broker.describe()
    );
    tracing::info!(
        version = env!("CARGO_PKG_VERSION"),
        commit = ottla_web::build_info::commit(),
        %address,
        storage = broker.describe(),
        "started"
    );
    systemd::ready(broker.describe());
    std::future::pending().await
}

/// A spare has no clients to serve, but its start is complete.
async fn announce_spare(health: &NodeHealth) -> Infallible {
    health.until_spare().await;
    println!("Ottla waits as a spare, ready to take over");
    systemd::ready("a spare, ready to take over");
    std::future::pending().await
}

fn stop(broker: Broker) -> Result<(), BrokerFailure> {
    let begun = Instant::now();
    tracing::info!("stopping");
    systemd::stopping();
    broker.stop().inspect(|()| tracing::info!(millis = begun.elapsed().as_millis() as u64, "stopped"))
}

/// Waits for Ctrl-C, SIGTERM or a failure of the log.
async fn wait(
    broker: &Broker,
    logging: &Logging,
    stop_requested: impl Future<Output = ()>,
    started: Instant,
) -> Option<BrokerFailure> {
    tokio::select! {
        biased;
        failed = broker.failed() => Some(failed),
        () = stop_requested => None,
        () = logging.report_dropped() => None,
        () = reload_on_signal(broker) => None,
        // Last, so that the signals are handled before anything learns that the broker is ready.
        () = announce(broker, started) => None,
    }
}

/// Reads the keys and certificates again at each SIGHUP.
async fn reload_on_signal(broker: &Broker) {
    let Some(mut signal) = reload_signal() else { return std::future::pending().await };
    while signal.recv().await.is_some() {
        broker.reload_certificates();
    }
    std::future::pending().await
}
