//! Measurements of a start: the time from exec to the first answer or record, and the memory one second later.

use super::probe;
use crate::brokers::{self, DataFolder};
use crate::figures::Sample;
use crate::programs;
use crate::sides::Side;
use crate::system::{self, MIB};
use crate::work::Start;
use ottla_harness::launch::{Node, Program, kafka};
use ottla_harness::process::{self, Guard};
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

/// The bytes of batches in a full tail: a little less than its default limit.
const TAIL_BYTES: u64 = 500 << 20;
/// With these limits the batches stay in the tail, and a start has no snapshot.
const LONG_TAIL: [(&str, u64); 2] = [("ottla.tail.max.bytes", 1 << 30), ("ottla.snapshot.bytes", 1 << 30)];

/// The nodes whose data is prepared once, and used by the start of each round.
#[derive(Default)]
pub(crate) struct Starts(BTreeMap<(Start, Side), (Node, DataFolder)>);

impl Starts {
    pub(crate) fn measure(
        &mut self,
        start: Start,
        side: Side,
        other: Option<&Path>,
    ) -> Result<Sample, String> {
        let new_node = || brokers::node(side, other, &format!("start-{start:?}-{side}").to_lowercase());
        match start {
            Start::FirstRecord if side == Side::Kfake => {
                let address = process::local(process::free_port()?);
                let mut command = Command::new(programs::kfake());
                command.arg(address.port().to_string()).stdin(Stdio::null());
                first_record(command, address, &[programs::kfake()])
            }
            Start::FirstRecord => {
                let node = new_node()?;
                let _data = DataFolder(node.data());
                let program = match &node.program {
                    Program::Ottla(binary) => vec![binary.clone()],
                    Program::Kafka => system::files_below(&kafka::fetch()?),
                };
                first_record(node.command()?, node.address(), &program)
            }
            Start::Empty => first_answer(&new_node()?),
            Start::Partitions | Start::FullTail => {
                let (node, data) = match self.0.entry((start, side)) {
                    Entry::Occupied(entry) => entry.into_mut(),
                    Entry::Vacant(entry) => entry.insert(prepare(new_node()?, start)?),
                };
                let scan_millis = (start == Start::FullTail).then(|| scan(&data.0)).transpose()?;
                let mut sample = first_answer(node)?;
                if let Some(millis) = scan_millis {
                    sample.add("scan_ms", millis);
                }
                Ok(sample)
            }
        }
    }
}

/// Gives the node its data, and ends it with `kill -9`.
fn prepare(mut node: Node, start: Start) -> Result<(Node, DataFolder), String> {
    let data = DataFolder(node.data());
    if start == Start::FullTail {
        node.set(LONG_TAIL);
        node.start()?;
        probe::create_topic(node.address(), 0, 16)?;
        probe::fill(node.address(), 16, TAIL_BYTES)?;
    } else {
        node.start()?;
        (0..10).try_for_each(|topic| probe::create_topic(node.address(), topic, 1000))?;
    }
    node.kill();
    Ok((node, data))
}

/// `program` has the files of the broker as it is installed.
fn first_record(command: Command, address: SocketAddr, program: &[PathBuf]) -> Result<Sample, String> {
    let mut sample = time(command, || probe::first_record(address))?;
    for path in program {
        let file = path.metadata().map_err(|e| format!("{}: {e}", path.display()))?;
        sample.add("program", file.len() as f64 / MIB);
    }
    Ok(sample)
}

fn first_answer(node: &Node) -> Result<Sample, String> {
    time(node.command()?, || probe::first_answer(node.address()))
}

/// Starts the command, waits for the probe, and ends the process with `kill -9`.
fn time(mut command: Command, probe: impl FnOnce() -> Result<(), String>) -> Result<Sample, String> {
    command.stdout(Stdio::null()).stderr(Stdio::null());
    let mut sample = Sample::default();
    let begun = Instant::now();
    let broker = Guard::start(&mut command)?;
    probe()?;
    sample.add("start", begun.elapsed().as_secs_f64() * 1e3);
    std::thread::sleep(Duration::from_secs(1));
    sample.add("resident", system::resident_mebibytes(broker.id())?);
    broker.kill();
    Ok(sample)
}

/// The milliseconds to read all segments with direct I/O.
fn scan(folder: &Path) -> Result<f64, String> {
    let begun = Instant::now();
    for path in system::files_below(folder) {
        if path.file_name().is_some_and(|name| name.to_string_lossy().starts_with("segment-")) {
            system::read_direct(&path).map_err(|e| format!("scan of {}: {e}", path.display()))?;
        }
    }
    Ok(begun.elapsed().as_secs_f64() * 1e3)
}
