//! The brokers of one scenario, and the addresses of their registry.

use super::expect_equal;
use crate::launch::cluster::{self, Cluster};
use crate::launch::secured::{self, Credential, Secured};
use crate::launch::store::Store;
use crate::launch::{Node, Program};
use crate::process;
use crate::rest::Endpoint;
use serde_json::json;
use std::path::Path;
use std::time::{Duration, Instant};

/// The longest time for a start and for a takeover.
const TIMEOUT: Duration = Duration::from_secs(90);

pub(super) struct Deployment {
    /// Declared first, so that the nodes stop while the store still runs.
    nodes: Vec<Node>,
    /// Of a single node, `--registry` and the console's `/registry`. Of a cluster, `--registry` of each node.
    pub(super) endpoints: Vec<Endpoint>,
    pub(super) secured: Option<Secured>,
    store: Option<Store>,
}

impl Deployment {
    pub(super) fn single(program: &Program, folder: &Path) -> Result<Deployment, String> {
        Deployment::with_console(program, folder)?.start()
    }

    /// One node with SASL_SSL and ACLs. The endpoints log in as the user of the clients.
    pub(super) fn secured(program: &Program, folder: &Path) -> Result<Deployment, String> {
        let mut deployment = Deployment::with_console(program, folder)?;
        deployment.secured = Some(secured::secure(&mut deployment.nodes[0], Credential::Password)?);
        for endpoint in &mut deployment.endpoints {
            *endpoint = endpoint.with_login(secured::USER, secured::PASSWORD);
        }
        deployment.start()
    }

    pub(super) fn cluster(program: &Program, folder: &Path) -> Result<Deployment, String> {
        let Cluster { nodes, store } = Cluster::new(program, folder, &[])?;
        Deployment::new(nodes, Some(store))?.start()
    }

    fn with_console(program: &Program, folder: &Path) -> Result<Deployment, String> {
        let mut deployment = Deployment::new(vec![Node::new(program.clone(), folder.to_owned())?], None)?;
        deployment.add_endpoint(0, "--http", "/registry")?;
        Ok(deployment)
    }

    fn new(nodes: Vec<Node>, store: Option<Store>) -> Result<Deployment, String> {
        let mut deployment = Deployment { nodes, endpoints: Vec::new(), secured: None, store };
        for index in 0..deployment.nodes.len() {
            deployment.nodes[index].start_limit = TIMEOUT;
            deployment.nodes[index].set([("group.initial.rebalance.delay.ms", 0)]);
            deployment.add_endpoint(index, "--registry", "")?;
        }
        Ok(deployment)
    }

    fn add_endpoint(&mut self, node: usize, flag: &str, base_path: &str) -> Result<(), String> {
        let address = process::local(self.nodes[node].reserve_port()?);
        self.nodes[node].flags.push(format!("{flag}={address}"));
        self.endpoints.push(Endpoint::new(address, base_path));
        Ok(())
    }

    fn start(mut self) -> Result<Deployment, String> {
        self.nodes.iter_mut().try_for_each(Node::start)?;
        self.await_registry().map(|()| self)
    }

    /// The value of `bootstrap.servers`.
    pub(super) fn bootstrap(&self) -> String {
        match &self.secured {
            Some(secured) => secured.address.to_string(),
            None => self.nodes.iter().map(|node| node.address().to_string()).collect::<Vec<_>>().join(","),
        }
    }

    /// The URL for a client. Successive numbers give each endpoint in turn.
    pub(super) fn url(&self, number: usize) -> String {
        let url = &self.endpoints[number % self.endpoints.len()].url;
        if self.secured.is_some() { url.replace("http:", "https:") } else { url.clone() }
    }

    /// [`Deployment::kill_leader`] and [`Deployment::recover`].
    pub(super) fn crash(&mut self) -> Result<(), String> {
        self.kill_leader()?;
        self.recover()
    }

    /// Ends the leader, or the only node, with `kill -9`.
    pub(super) fn kill_leader(&mut self) -> Result<(), String> {
        let victim = if self.store.is_some() { self.await_leader()? } else { 0 };
        self.check()?;
        self.nodes[victim].kill();
        Ok(())
    }

    /// Waits for the takeover if there are other nodes, and then starts the killed node.
    pub(super) fn recover(&mut self) -> Result<(), String> {
        if self.store.is_some() {
            self.await_leader()?;
        }
        self.nodes.iter_mut().filter(|node| node.process().is_none()).try_for_each(Node::start)?;
        self.await_registry()
    }

    fn await_leader(&mut self) -> Result<usize, String> {
        self.poll(|deployment| cluster::leader(&deployment.nodes).ok_or_else(|| "no node leads".to_owned()))
    }

    fn await_registry(&mut self) -> Result<(), String> {
        self.poll(|deployment| deployment.endpoints.iter().try_for_each(|one| one.get("/config").map(drop)))
    }

    fn poll<T>(&mut self, probe: impl Fn(&Deployment) -> Result<T, String>) -> Result<T, String> {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            self.check()?;
            match probe(self) {
                Err(_) if Instant::now() < deadline => std::thread::sleep(Duration::from_millis(50)),
                outcome => return outcome.map_err(|why| format!("after {TIMEOUT:?}: {why}")),
            }
        }
    }

    /// Fails if a node has ended by itself.
    pub(super) fn check(&mut self) -> Result<(), String> {
        self.nodes.iter_mut().try_for_each(Node::check)
    }

    /// Fails unless each address refuses requests without a login and with a wrong password.
    pub(super) fn check_logins(&self) -> Result<(), String> {
        for endpoint in &self.endpoints {
            for stranger in [endpoint.without_login(), endpoint.with_login(secured::USER, "wrong")] {
                let response = stranger.send("GET", "/subjects", "")?;
                let found = json!([response.status, response.body["error_code"]]);
                expect_equal(
                    &format!("{} without a valid login", endpoint.url),
                    &found,
                    &json!([401, 40101]),
                )?;
            }
        }
        Ok(())
    }
}
