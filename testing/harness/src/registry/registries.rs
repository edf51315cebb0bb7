//! The brokers of one scenario, and the addresses of their registry.

use super::expect_equal;
use crate::launch::secured::{self, Credential, Secured};
use crate::launch::{Deployment, Layout, Node, Program};
use crate::rest::Endpoint;
use serde_json::json;
use std::path::Path;
use std::time::{Duration, Instant};

/// The longest time for a start and for a takeover.
const TIMEOUT: Duration = Duration::from_secs(90);

pub(super) struct Registries {
    deployment: Deployment,
    /// Of a single node, `--registry` and the console's `/registry`. Of a cluster, `--registry` of each node.
    pub(super) endpoints: Vec<Endpoint>,
    pub(super) secured: Option<Secured>,
}

impl Registries {
    /// A secured node has SASL_SSL and ACLs, and its endpoints log in as the user of the clients.
    pub(super) fn start(
        layout: Layout,
        is_secured: bool,
        program: &Program,
        folder: &Path,
    ) -> Result<Registries, String> {
        let mut deployment = Deployment::builder(layout, folder).program(program).build()?;
        deployment.set([("group.initial.rebalance.delay.ms", 0)]);
        let mut endpoints = Vec::new();
        let mut secured = None;
        for node in &mut deployment.nodes {
            node.start_limit = TIMEOUT;
            endpoints.push(Endpoint::new(node.add_address("--registry")?, ""));
        }
        if let [node] = &mut deployment.nodes[..] {
            endpoints.push(Endpoint::new(node.add_address("--http")?, "/registry"));
            if is_secured {
                secured = Some(secured::secure(node, Credential::Password)?);
                endpoints.iter_mut().for_each(|one| *one = one.with_login(secured::USER, secured::PASSWORD));
            }
        }
        deployment.start_all()?;
        let mut registries = Registries { deployment, endpoints, secured };
        registries.await_registry().map(|()| registries)
    }

    fn is_cluster(&self) -> bool {
        self.deployment.nodes.len() > 1
    }

    /// The value of `bootstrap.servers`.
    pub(super) fn bootstrap(&self) -> String {
        match &self.secured {
            Some(secured) => secured.address.to_string(),
            None => self
                .deployment
                .nodes
                .iter()
                .map(|node| node.address().to_string())
                .collect::<Vec<_>>()
                .join(","),
        }
    }

    /// The URL for a client. Successive numbers give each endpoint in turn.
    pub(super) fn url(&self, number: usize) -> String {
        let url = &self.endpoints[number % self.endpoints.len()].url;
        if self.secured.is_some() { url.replace("http:", "https:") } else { url.clone() }
    }

    /// [`Registries::kill_leader`] and [`Registries::recover`].
    pub(super) fn crash(&mut self) -> Result<(), String> {
        self.kill_leader()?;
        self.recover()
    }

    /// Ends the leader, or the only node, with `kill -9`.
    pub(super) fn kill_leader(&mut self) -> Result<(), String> {
        let victim = if self.is_cluster() { self.await_leader()? } else { 0 };
        self.check()?;
        self.deployment.nodes[victim].kill();
        Ok(())
    }

    /// Waits for the takeover if there are other nodes, and then starts the killed node.
    pub(super) fn recover(&mut self) -> Result<(), String> {
        if self.is_cluster() {
            self.await_leader()?;
        }
        self.deployment.nodes.iter_mut().filter(|node| node.process().is_none()).try_for_each(Node::start)?;
        self.await_registry()
    }

    fn await_leader(&mut self) -> Result<usize, String> {
        self.poll(|registries| registries.deployment.leader())
    }

    fn await_registry(&mut self) -> Result<(), String> {
        self.poll(|registries| registries.endpoints.iter().try_for_each(|one| one.get("/config").map(drop)))
    }

    fn poll<T>(&mut self, probe: impl Fn(&Registries) -> Result<T, String>) -> Result<T, String> {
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
        self.deployment.check()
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
