//! Counts the bytes between the leader and its replicas in a proxy, under a steady stream of records.

use super::{LIMIT, STORE_DELAY, ask, start_clients};
use crate::figures::Sample;
use crate::sides::Side;
use crate::system;
use crate::work::Traffic;
use ottla_harness::launch::{Deployment, Layout, Node, cluster, ottla};
use ottla_harness::{files, process};
use ottla_test_support::relay::{self, Direction};
use std::io;
use std::net::SocketAddr;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::thread::sleep;
use std::time::Duration;

const BYTES_PER_SECOND: u32 = 6_000_000;
/// Until then, the group has formed, its members have found their nodes, and the leader has stopped sending batches
/// to the nodes that they used at first.
const WARM_UP: Duration = Duration::from_secs(40);
/// The time from one flush to the next at this rate.
const MEASURED: Duration = Duration::from_secs(45);
/// The most bytes per byte produced: from the leader to its replicas, and between zones for a cheap topic.
const MAX_SENT: f64 = 1.2;
const MAX_CHEAP_CROSSED: f64 = 0.05;

#[derive(Default)]
struct Counts {
    to_leader: AtomicU64,
    from_leader: AtomicU64,
}

fn start_proxy(leader: SocketAddr, counts: Arc<Counts>) -> io::Result<SocketAddr> {
    relay::start(leader, move |_| {
        let counts = Arc::clone(&counts);
        move |direction, chunk: &[u8]| {
            let count = if direction == Direction::Request { &counts.to_leader } else { &counts.from_leader };
            count.fetch_add(chunk.len() as u64, Relaxed);
        }
    })
}

pub(crate) fn measure(work: Traffic, side: Side) -> Result<Sample, String> {
    let folder = files::fresh_folder("bench/fleet")?;
    let layout = Layout::cluster(work.nodes, side == Side::Wal);
    let mut deployment = Deployment::builder(layout, &folder).store_in_memory(STORE_DELAY).build()?;
    let nodes = &mut deployment.nodes;
    let counts = Arc::<Counts>::default();
    let internal = process::local(nodes[0].reserve_port()?);
    let proxy = start_proxy(internal, Arc::clone(&counts)).map_err(|error| error.to_string())?;
    nodes[0].flags.extend([format!("--listen-internal={internal}"), format!("--advertise-internal={proxy}")]);
    for (zone, node) in nodes.iter_mut().enumerate() {
        node.set(work.has_zones.then_some(("broker.rack", zone)));
        node.start()?;
    }
    let outcome = observe(work, nodes, &counts);
    deployment.kill_all();
    let mut sample = outcome?;
    if work.has_zones {
        let crossed =
            ["to_leader", "from_leader", "client_crossed"].iter().filter_map(|name| sample.get(name)).sum();
        sample.add("crossed", crossed);
        sample.add("predicted", predict(work, side, &sample)?);
    }
    let (name, limit) = match work.write_path {
        "cheap" => ("crossed", MAX_CHEAP_CROSSED),
        _ => ("from_leader", MAX_SENT),
    };
    let share = sample.get(name).unwrap_or_default() / sample.get("bytes").unwrap_or_default();
    if share > limit {
        return Err(format!("{name} is {share:.3} bytes per byte produced, more than {limit}"));
    }
    Ok(sample)
}

fn observe(work: Traffic, nodes: &[Node], counts: &Counts) -> Result<Sample, String> {
    let mut create = Command::new(ottla::binary());
    create.args(["topic", "create", "stream", "--partitions=6", "-b", &cluster::bootstrap(nodes)]);
    create.arg(format!("--replication-factor={}", nodes.len().min(3)));
    process::output(create.arg(format!("--config=ottla.write.path={}", work.write_path)), LIMIT)?;
    let mut clients = start_clients(nodes)?;
    clients.ask(&format!("stream {BYTES_PER_SECOND} {}", work.max_batch_bytes), "done", LIMIT)?;
    sleep(WARM_UP);

    let leader = nodes[0].process().ok_or("the leader does not run")?.id();
    let take = || [&counts.to_leader, &counts.from_leader].map(|count| count.swap(0, Relaxed) as f64);
    ask(&mut clients, "report")?;
    take();
    let cpu = system::cpu_seconds(leader)?;
    sleep(MEASURED);
    let mut sample = ask(&mut clients, "report")?;
    let [to_leader, from_leader] = take();
    sample.add("to_leader", to_leader);
    sample.add("from_leader", from_leader);
    sample.add("leader_cpu", system::cpu_seconds(leader)? - cpu);
    let [produced, consumed] = ["bytes", "consumed"].map(|name| sample.get(name).unwrap_or_default());
    if consumed < 0.9 * produced || cluster::leader(nodes) != Some(0) {
        return Err(format!("the stream was interrupted: {consumed} of {produced} bytes have arrived"));
    }
    Ok(sample)
}

/// The bytes that `ottla cost` expects for the measured rate and batch size. The proxy does not see those to the WAL.
fn predict(work: Traffic, side: Side, sample: &Sample) -> Result<f64, String> {
    let [bytes, seconds, batches] =
        ["bytes", "seconds", "requests"].map(|name| sample.get(name).unwrap_or_default());
    let mut cost = Command::new(ottla::binary());
    cost.args(["cost", "--json", "--zones=3", "--write-path", work.write_path]);
    cost.args([format!("--rate={:.0}", bytes / seconds), format!("--request-bytes={:.0}", bytes / batches)]);
    cost.arg(format!("--put-ms={}", STORE_DELAY.as_millis()))
        .args((side == Side::Wal).then_some("--with-wal"));
    let estimate: serde_json::Value =
        serde_json::from_str(&process::output(&mut cost, LIMIT)?).map_err(|error| error.to_string())?;
    let rows = estimate["traffic"]
        .as_array()
        .into_iter()
        .flatten()
        .filter(|row| row["purpose"] != "log, sent to the WAL");
    Ok(seconds * rows.filter_map(|row| row["bytes_per_second"].as_f64()).sum::<f64>())
}
