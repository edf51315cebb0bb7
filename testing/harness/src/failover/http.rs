//! Sends HTTP requests to the nodes that survive a fault, one of which changes its role.

use crate::launch::{Node, cluster};
use crate::process;
use crate::rest::Endpoint;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread::JoinHandle;
use std::time::Duration;

const PAUSE: Duration = Duration::from_millis(20);
const FLAG: &str = "--metrics=";

pub(super) fn add_address(node: &mut Node) -> Result<(), String> {
    let address = process::local(node.reserve_port()?);
    node.flags.push(format!("{FLAG}{address}"));
    Ok(())
}

/// Asks until it is finished. Any status is a response.
pub(super) struct Probe {
    stop: mpsc::Sender<()>,
    thread: JoinHandle<Result<(), String>>,
}

impl Probe {
    /// Probes the replicas that have an address from [`add_address`].
    pub(super) fn of_replicas(nodes: &[Node]) -> Probe {
        let leader = cluster::leader(nodes);
        let replicas = nodes.iter().enumerate().filter(|(index, _)| Some(*index) != leader);
        let flags = replicas.flat_map(|(_, node)| &node.flags);
        let addresses: Vec<_> = flags.filter_map(|flag| flag.strip_prefix(FLAG)?.parse().ok()).collect();
        let (stop, stopped) = mpsc::channel();
        let thread = std::thread::spawn(move || {
            while stopped.recv_timeout(PAUSE) == Err(RecvTimeoutError::Timeout) {
                // Each request has a new connection, because a server may close an idle one at any time.
                addresses.iter().try_for_each(|address| {
                    Endpoint::new(*address, "").send("GET", "/ready", "").map(drop)
                })?;
            }
            Ok(())
        });
        Probe { stop, thread }
    }

    /// Fails if a request has had no response.
    pub(super) fn finish(self) -> Result<(), String> {
        drop(self.stop);
        self.thread.join().map_err(|_| "the HTTP probe has panicked")?
    }
}
