//! The same clients on a cluster, whose store counts the bytes that it receives and sends.

use super::{LIMIT, finished, start_clients};
use crate::figures::Sample;
use crate::measure::memory_store::MemoryStore;
use ottla_harness::launch::{Node, Program, cluster, ottla};
use ottla_harness::{files, process};
use std::process::Command;
use std::time::Duration;

const STORE_DELAY: Duration = Duration::from_millis(5);
/// This fills the tail, so that it holds about as much at the beginning of the count as at its end.
const WARM_UP_BYTES: u64 = 350_000_000;

pub(super) fn measure(nodes: usize, has_wal: bool, bytes: u64) -> Result<Sample, String> {
    let store = MemoryStore::start(STORE_DELAY).map_err(|error| error.to_string())?;
    let folder = files::fresh_folder("bench/bucket-bytes")?;
    let mut nodes = cluster::some_nodes(nodes, &Program::Ottla(ottla::binary()), &folder, store.port)?;
    for node in &mut nodes {
        node.flags.extend(has_wal.then(|| "--wal=s3://fast/wal".to_owned()));
        node.start()?;
    }
    let bootstrap = cluster::bootstrap(&nodes);
    produce(&bootstrap, "warm-up", WARM_UP_BYTES)?;
    store.take_bytes();
    let mut sample = produce(&bootstrap, "counted", bytes)?;
    let [uploaded, downloaded] = store.take_bytes();
    nodes.iter_mut().rev().for_each(Node::kill);
    sample.add("device_written", uploaded);
    sample.add("device_read", downloaded);
    Ok(sample)
}

fn produce(bootstrap: &str, topic: &str, bytes: u64) -> Result<Sample, String> {
    let mut create = Command::new(ottla::binary());
    process::output(create.args(["topic", "create", topic, "--partitions=12", "-b", bootstrap]), LIMIT)?;
    finished(&start_clients(bootstrap, topic, bytes, 0)?.ask("go", "done ", LIMIT)?)
}
