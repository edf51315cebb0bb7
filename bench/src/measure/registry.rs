//! Measurements of a schema registry. The work is a number of requests and not a time, so that all sides have had the
//! same load when their memory is read.

use super::probe;
use crate::brokers::{self, DataFolder};
use crate::figures::Sample;
use crate::sides::Side;
use crate::work::RegistryWork;
use crate::{programs, system};
use ottla_harness::files;
use ottla_harness::launch::Node;
use ottla_harness::launch::apicurio::{self, Apicurio};
use ottla_harness::process::{self, Guard};
use ottla_harness::rest::Endpoint;
use serde_json::json;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::net::SocketAddr;
use std::path::Path;
use std::time::{Duration, Instant};

/// A round has one registration for this many of `--versions`.
const VERSIONS_PER_REGISTRATION: u32 = 50;
/// The same for look-ups.
const VERSIONS_PER_LOOK_UP: u32 = 4;
/// The warm-up repeats the load of a round this often.
const WARM_UP_ROUNDS: u32 = 4;
const LOAD_LIMIT: Duration = Duration::from_secs(600);

/// The processes and the data that all rounds share.
#[derive(Default)]
pub(crate) struct Registries {
    servers: BTreeMap<Side, Server>,
    /// For each side, a stopped Ottla without versions and one with many.
    starts: BTreeMap<Side, [Ottla; 2]>,
}

struct Server {
    process: Process,
    address: SocketAddr,
    /// The runs that have registered versions. Each has subjects of its own.
    runs: u32,
}

enum Process {
    Ottla(Box<Ottla>),
    Apicurio(Apicurio),
    Sink(Guard),
}

struct Ottla {
    node: Node,
    /// Its `--registry`.
    address: SocketAddr,
    /// Declared after `node`, so that the process stops first.
    _data: DataFolder,
}

impl Registries {
    /// `versions` is the size of the scenario.
    pub(crate) fn measure(
        &mut self,
        work: RegistryWork,
        side: Side,
        other: Option<&Path>,
        versions: u32,
    ) -> Result<Sample, String> {
        let registrations = versions.div_ceil(VERSIONS_PER_REGISTRATION);
        let look_ups = versions.div_ceil(VERSIONS_PER_LOOK_UP);
        match work {
            RegistryWork::WarmUp => {
                let server = self.server(side, other)?;
                for _ in 0..WARM_UP_ROUNDS {
                    server.register(registrations)?;
                    server.look_up(look_ups)?;
                }
                Ok(Sample::default())
            }
            RegistryWork::Register => self.server(side, other)?.register(registrations),
            RegistryWork::LookUp => self.server(side, other)?.look_up(look_ups),
            RegistryWork::Start => self.start(side, other, versions),
        }
    }

    fn server(&mut self, side: Side, other: Option<&Path>) -> Result<&mut Server, String> {
        Ok(match self.servers.entry(side) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => entry.insert(Server::start(side, other)?),
        })
    }

    fn start(&mut self, side: Side, other: Option<&Path>, versions: u32) -> Result<Sample, String> {
        let [empty, full] = match self.starts.entry(side) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => {
                let mut empty = Ottla::start(side, other, "registry-empty")?;
                empty.node.kill();
                let mut full = Ottla::start(side, other, "registry-full")?;
                load(full.address, &["do=register", "prefix=start", &format!("count={versions}")])?;
                full.node.kill();
                entry.insert([empty, full])
            }
        };
        let without = empty.time_start("/subjects")?;
        // Ids count from 1, so this one exists only when all versions are there.
        let mut sample = full.time_start(&format!("/schemas/ids/{versions}"))?;
        let difference = sample.get("start").zip(without.get("start")).map(|(full, empty)| full - empty);
        sample.add("added_start", difference.ok_or("a start has no time")?);
        Ok(sample)
    }
}

impl Ottla {
    fn start(side: Side, other: Option<&Path>, name: &str) -> Result<Ottla, String> {
        let mut node = brokers::node(side, other, &format!("{name}-{side}"))?;
        let address = process::local(node.reserve_port()?);
        node.flags.extend(["--http=off".to_owned(), format!("--registry={address}")]);
        let mut ottla = Ottla { _data: DataFolder(node.data()), node, address };
        ottla.node.start()?;
        ottla.await_response("/subjects").map(|()| ottla)
    }

    fn await_response(&self, path: &str) -> Result<(), String> {
        let endpoint = Endpoint::new(self.address, "");
        probe::retry(|| endpoint.get(path).map(drop))
    }

    /// Measures from exec to the first response with status 200, and ends the process with `kill -9`.
    fn time_start(&mut self, path: &str) -> Result<Sample, String> {
        let mut sample = Sample::default();
        let begun = Instant::now();
        let process_id = self.node.spawn()?.id();
        self.await_response(path)?;
        sample.add("start", begun.elapsed().as_secs_f64() * 1e3);
        sample.add("resident", system::resident_mebibytes(process_id)?);
        self.node.kill();
        Ok(sample)
    }
}

impl Server {
    fn start(side: Side, other: Option<&Path>) -> Result<Server, String> {
        let (address, process) = match side {
            Side::Apicurio => {
                let apicurio = Apicurio::start(&files::fresh_folder("bench/apicurio")?)?;
                // Ottla's default. Apicurio's is to check nothing.
                apicurio.endpoint().call("PUT", "/config", &json!({"compatibility": "BACKWARD"}))?;
                (apicurio.address(), Process::Apicurio(apicurio))
            }
            Side::SinkHttp => {
                let port = process::free_port()?;
                let mut guard = Guard::start(programs::load().args(["http-sink", &port.to_string()]))?;
                guard.await_port(LOAD_LIMIT, port).map_err(|why| format!("{side} {why}"))?;
                (process::local(port), Process::Sink(guard))
            }
            _ => {
                let ottla = Ottla::start(side, other, "registry")?;
                (ottla.address, Process::Ottla(Box::new(ottla)))
            }
        };
        Ok(Server { process, address, runs: 0 })
    }

    fn register(&mut self, count: u32) -> Result<Sample, String> {
        self.runs += 1;
        self.run(&["do=register", &format!("prefix=run{}", self.runs), &format!("count={count}")])
    }

    fn look_up(&self, count: u32) -> Result<Sample, String> {
        self.run(&["do=look-up", &format!("count={count}")])
    }

    fn run(&self, words: &[&str]) -> Result<Sample, String> {
        let process_id = match &self.process {
            Process::Ottla(ottla) => ottla.node.process().map_or(0, Guard::id),
            Process::Apicurio(apicurio) => apicurio.process_id(),
            Process::Sink(guard) => guard.id(),
        };
        let base = if matches!(self.process, Process::Apicurio(_)) { apicurio::BASE_PATH } else { "" };
        let pid = format!("pid={process_id}");
        let mut sample = load(self.address, &[words, &[&pid, &format!("base={base}")]].concat())?;
        sample.add("resident", system::resident_mebibytes(process_id)?);
        Ok(sample)
    }
}

fn load(server: SocketAddr, words: &[&str]) -> Result<Sample, String> {
    let mut command = programs::load();
    command.arg("registry").arg(format!("server={server}")).args(words);
    Sample::read(&process::output(&mut command, LOAD_LIMIT)?)
}
