//! Three nodes on a bucket for `--nodes 3`. The first one leads, and the replicas write every batch to a data object.

use crate::e2e::broker;
use crate::launch::store::{Store, use_bucket, use_data_objects};
use crate::process::{self, Guard, ReservedPort};
use ottla_conformance::peer::Peer;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

pub(super) struct Cluster {
    nodes: Vec<Guard>,
    ports: [ReservedPort; 3],
    store: Store,
    folder: PathBuf,
}

impl Cluster {
    /// Starts the store, but no node.
    pub(super) fn new(folder: &Path) -> Result<Cluster, String> {
        let ports = [ReservedPort::new()?, ReservedPort::new()?, ReservedPort::new()?];
        Ok(Cluster { nodes: Vec::new(), ports, store: Store::start(folder)?, folder: folder.to_owned() })
    }

    /// Kills all nodes and starts them in their order. Returns the address of a replica.
    pub(super) fn restart(
        &mut self,
        binary: &Path,
        settings: &[(String, String)],
    ) -> Result<SocketAddr, String> {
        self.nodes.drain(..).rev().for_each(Guard::kill);
        for port in self.ports.iter().map(|port| port.number) {
            let log = self.folder.join(format!("node-{port}.log"));
            let mut command = broker::ottla_with_defaults(binary, port, port, &self.folder, &log)?;
            command
                .arg("--http=off")
                .args(settings.iter().map(|(name, value)| format!("--set={name}={value}")));
            use_data_objects(use_bucket(&mut command, self.store.port), 1);
            self.nodes.push(broker::wait_until_ready(command, port, &log)?);
        }
        Ok(self.replica())
    }

    pub(super) fn peer(&self) -> Peer {
        Peer::new(self.replica()).with_coordinator(process::local(self.ports[0].number))
    }

    fn replica(&self) -> SocketAddr {
        process::local(self.ports[1].number)
    }
}
