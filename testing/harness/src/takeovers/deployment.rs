//! Three nodes on a store in memory, which needs far less CPU than a real one on the same machine.

use crate::launch::{Node, Program, cluster, ottla};
use crate::rest::Endpoint;
use crate::workload::{self, Activity, Load, Workload};
use crate::{files, process};
use ottla_test_support::s3::{self, Store};
use std::path::PathBuf;
use std::sync::Arc;
use std::thread::sleep;
use std::time::{Duration, Instant};

const READY_LIMIT: Duration = Duration::from_secs(60);
/// Each worker always has input, so its transactions follow each other without a pause.
const LOAD: Load = Load { workers: 3, record_bytes: 10, pause: Duration::from_millis(20) };

/// How long the store takes.
#[derive(Clone, Copy, Default)]
pub(crate) struct Delays {
    pub(crate) request: Duration,
    /// In addition, for each page of a listing.
    pub(crate) page: Duration,
}

pub(crate) struct Deployment {
    pub(crate) nodes: Vec<Node>,
    pub(crate) store: Arc<Store>,
    endpoints: Vec<Endpoint>,
    pub(crate) folder: PathBuf,
}

impl Deployment {
    /// Starts no node.
    pub(crate) fn new(name: &str, delays: Delays) -> Result<Deployment, String> {
        let folder = files::fresh_folder(&format!("takeovers/{name}"))?;
        let store = Arc::<Store>::default();
        let served = Arc::clone(&store);
        let address = s3::serve(move |request| {
            sleep(delays.request / 2);
            let response = served.answer(&request);
            let is_listing = request.operation() == "ListObjectsV2";
            sleep(delays.request / 2 + if is_listing { delays.page } else { Duration::ZERO });
            response
        });
        let port = address.map_err(|error| format!("cannot start the store: {error}"))?.port();
        let mut nodes = cluster::nodes(&Program::Ottla(ottla::binary()), &folder, port)?;
        let mut endpoints = Vec::new();
        for node in &mut nodes {
            let address = process::local(node.reserve_port()?);
            node.flags.push(format!("--metrics={address}"));
            endpoints.push(Endpoint::new(address, ""));
        }
        Ok(Deployment { nodes, store, endpoints, folder })
    }

    /// Starts a node, and returns the time until it is ready.
    pub(crate) fn start(&mut self, index: usize) -> Result<Duration, String> {
        let begun = Instant::now();
        self.nodes[index].spawn()?;
        self.await_ready(index).map(|()| begun.elapsed())
    }

    pub(crate) fn start_all(&mut self) -> Result<(), String> {
        (0..self.nodes.len()).try_for_each(|index| self.start(index).map(drop))
    }

    pub(crate) fn await_ready(&mut self, index: usize) -> Result<(), String> {
        let what = format!("node {} is ready; see {}", index + 1, self.folder.display());
        process::wait_until(READY_LIMIT, &what, || {
            self.nodes[index].check()?;
            Ok(self.endpoints[index].get("/ready").is_ok())
        })
    }

    pub(crate) fn leader(&self) -> Result<usize, String> {
        cluster::leader(&self.nodes).ok_or_else(|| "no node leads".to_owned())
    }

    /// The node's page `/metrics`.
    pub(crate) fn metrics_page(&self, index: usize) -> Result<String, String> {
        Ok(self.endpoints[index].get("/metrics")?.as_str().unwrap_or_default().to_owned())
    }

    /// Starts three transactional workers of librdkafka, and returns when they work.
    pub(crate) fn start_workers(&self, name: &str) -> Result<Workload, String> {
        let clients = workload::load_clients(&["librdkafka"])?;
        let bootstrap = cluster::bootstrap(&self.nodes);
        let mut workload = Workload::create(name, Activity::VERIFIABLE, &bootstrap, &[], &self.folder)?;
        let begun = Instant::now();
        workload.start(clients[0].command()?, LOAD, &self.folder)?;
        workload.await_work(begun).map(|()| workload)
    }
}
