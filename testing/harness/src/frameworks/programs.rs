//! The programs of the check: the clients of e2e/frameworks/clients.toml, and the modes of those that have several.

use crate::e2e::clients::{self, Client};
use std::process::Command;

const SPRING_MODES: [&str; 4] = ["record", "batch", "cached", "shared"];

pub(super) struct Program {
    /// Of its group and its output topic. Its transactional ids begin with it.
    pub(super) name: String,
    /// The name of its client in the table.
    pub(super) framework: String,
    mode: Option<&'static str>,
}

impl Program {
    fn all_of(client: &Client) -> Vec<Program> {
        let program = |name, mode| Program { name, framework: client.name.clone(), mode };
        if client.name.starts_with("spring-") {
            SPRING_MODES.map(|mode| program(format!("{}-{mode}", client.name), Some(mode))).into()
        } else {
            vec![program(client.name.clone(), None)]
        }
    }

    /// Whether its producers also run transactions without offsets, which disqualify them from early acknowledgements.
    pub(super) fn shares_producers(&self) -> bool {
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
        *name == self.name || *name == self.framework
    }
}

/// Installs the programs with these names, or all if there is no name. Returns each with its command.
pub(super) fn prepare(names: &[String]) -> Result<Vec<(Program, Command)>, String> {
    let clients = clients::load_from("e2e/frameworks", &[])?;
    let all: Vec<Program> = clients.iter().flat_map(Program::all_of).collect();
    if let Some(name) = names.iter().find(|name| !all.iter().any(|program| program.is_named(name))) {
        let known: Vec<&str> = all.iter().map(|program| program.name.as_str()).collect();
        return Err(format!("no program {name}; there are {}", known.join(", ")));
    }
    let mut prepared = Vec::new();
    for client in &clients {
        let mut programs = Program::all_of(client);
        programs.retain(|program| names.is_empty() || names.iter().any(|name| program.is_named(name)));
        if !programs.is_empty() {
            client.prepare()?;
        }
        for program in programs {
            let mut command = client.command()?;
            command.args(program.mode);
            prepared.push((program, command));
        }
    }
    Ok(prepared)
}
