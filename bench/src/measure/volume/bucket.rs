//! The same clients on a cluster, whose store counts the bytes that it receives and sends.

use super::{LIMIT, finished, start_clients};
use crate::figures::Sample;
use ottla_harness::files;
use ottla_harness::launch::{Deployment, Layout};
use std::time::Duration;

const STORE_DELAY: Duration = Duration::from_millis(5);
/// This fills the tail, so that it holds about as much at the beginning of the count as at its end.
const WARM_UP_BYTES: u64 = 350_000_000;

pub(super) fn measure(nodes: usize, has_wal: bool, bytes: u64) -> Result<Sample, String> {
    let folder = files::fresh_folder("bench/bucket-bytes")?;
    let mut deployment =
        Deployment::builder(Layout::Bucket(nodes), &folder).store_in_memory(STORE_DELAY).build()?;
    for node in &mut deployment.nodes {
        node.flags.extend(has_wal.then(|| "--wal=s3://fast/wal".to_owned()));
    }
    deployment.start_all()?;
    produce(&deployment, "warm-up", WARM_UP_BYTES)?;
    deployment.memory_store().take_bytes();
    let mut sample = produce(&deployment, "counted", bytes)?;
    let [uploaded, downloaded] = deployment.memory_store().take_bytes();
    deployment.kill_all();
    sample.add("device_written", uploaded);
    sample.add("device_read", downloaded);
    Ok(sample)
}

fn produce(deployment: &Deployment, topic: &str, bytes: u64) -> Result<Sample, String> {
    deployment.run(&["topic", "create", topic, "--partitions=12"])?;
    finished(&start_clients(&deployment.bootstrap(), topic, bytes, 0)?.ask("go", "done ", LIMIT)?)
}
