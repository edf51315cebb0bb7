//! The programs of the check: the clients of e2e/frameworks/clients.toml, and the modes of those that have several.

use super::Protocol;
use crate::e2e::clients::{self, Client};
use std::process::Command;
use std::sync::Arc;

const SPRING_MODES: [&str; 4] = ["record", "batch", "cached", "shared"];
/// The others use Java 3, whose consumer has it only as a preview, or always give their client settings of the classic
/// protocol.
const WITH_CONSUMER_PROTOCOL: [&str; 3] = ["spring-4", "quarkus", "streams"];

#[derive(Clone)]
pub(super) struct Program {
    /// Of its group and its output topic. Its transactional ids begin with it.
    pub(super) name: String,
    client: Arc<Client>,
    protocol: Protocol,
    mode: Option<&'static str>,
}

impl Program {
    fn all_of(client: &Arc<Client>, protocol: Protocol) -> Vec<Program> {
        let program = |name, mode| Program { name, client: Arc::clone(client), protocol, mode };
        if client.name.starts_with("spring-") {
            SPRING_MODES.map(|mode| program(format!("{}-{mode}", client.name), Some(mode))).into()
        } else {
            vec![program(client.name.clone(), None)]
        }
    }

    pub(super) fn command(&self) -> Result<Command, String> {
        let mut command = self.client.command()?;
        let protocol = format!("{:?}", self.protocol).to_lowercase();
        command.args(self.mode).env("NAME", &self.name).env("GROUP_PROTOCOL", protocol);
        Ok(command)
    }

    /// Micronaut's offsets name no member (T-300).
    pub(super) fn earns_early_acks(&self) -> bool {
        !self.shares_producers() && self.client.name != "micronaut"
    }

    /// Whether its producers also run transactions without offsets.
    fn shares_producers(&self) -> bool {
        self.mode == Some("shared")
    }

    /// The topics that must each get one copy of the input.
    pub(super) fn outputs(&self) -> Vec<String> {
        let audit = self.shares_producers().then(|| format!("{}-audit", self.name));
        [self.name.clone()].into_iter().chain(audit).collect()
    }

    pub(super) fn owns(&self, transactional_id: &str) -> bool {
        transactional_id.strip_prefix(&self.name).is_some_and(|rest| rest.starts_with('-'))
    }

    fn is_named(&self, name: &String) -> bool {
        *name == self.name || *name == self.client.name
    }
}

/// Installs the programs with these names, or all that have the protocol if there is no name.
pub(super) fn prepare(names: &[String], protocol: Protocol) -> Result<Vec<Program>, String> {
    let mut clients = clients::load_from("e2e/frameworks", &[])?;
    clients.retain(|client| {
        protocol == Protocol::Classic || WITH_CONSUMER_PROTOCOL.contains(&client.name.as_str())
    });
    let of_client = |client| Program::all_of(&Arc::new(client), protocol);
    let mut programs: Vec<Program> = clients.into_iter().flat_map(of_client).collect();
    if let Some(name) = names.iter().find(|name| !programs.iter().any(|program| program.is_named(name))) {
        let known: Vec<&str> = programs.iter().map(|program| program.name.as_str()).collect();
        return Err(format!("no program {name}; there are {}", known.join(", ")));
    }
    programs.retain(|program| names.is_empty() || names.iter().any(|name| program.is_named(name)));
    for modes in programs.chunk_by(|one, next| Arc::ptr_eq(&one.client, &next.client)) {
        modes[0].client.prepare()?;
    }
    Ok(programs)
}
