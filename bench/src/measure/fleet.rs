//! Three new nodes under the clients of e2e/bench/fleet. A measurement fails if the cluster does not hold them.

pub(crate) mod traffic;

use super::worker::Worker;
use crate::figures::Sample;
use crate::system;
use crate::work::{Fleet, FleetLoad};
use ottla_harness::launch::{Deployment, Layout, Node, cluster};
use ottla_harness::{files, process};
use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, Instant};

const STORE_DELAY: Duration = Duration::from_millis(50);
const LIMIT: Duration = Duration::from_secs(180);
/// A member that a takeover has left behind is removed after this time, and only then does its group rebalance.
const SESSION_TIMEOUT: Duration = Duration::from_secs(45);
/// As in the client program.
const TOPICS: u32 = 100;
/// One process would run out of file descriptors.
const CLIENT_PROCESSES: u32 = 2;
const GROUPS_PER_REAL_GROUP: u32 = 20;
const MAX_REBALANCED_SHARE: f64 = 0.02;

fn program() -> PathBuf {
    process::root().join("target/bench/clients/fleet")
}

pub(super) fn prepare() -> Result<(), String> {
    let binary = program().display().to_string();
    process::run(&process::root().join("e2e/bench/fleet"), &["go", "build", "-o", &binary, "."])
}

pub(crate) fn measure(Fleet { load, open_files }: Fleet) -> Result<Sample, String> {
    let folder = files::fresh_folder("bench/fleet")?;
    let mut deployment =
        Deployment::builder(Layout::Bucket(3), &folder).store_in_memory(STORE_DELAY).build()?;
    deployment.nodes.iter_mut().for_each(|node| node.open_files = Some(open_files));
    deployment.start_all()?;
    let mut create = deployment.command(&["topic", "create", "--partitions=4"]);
    process::output(create.args((0..TOPICS).map(|number| format!("fleet-{number}"))), LIMIT)?;

    let outcome = match load {
        FleetLoad::Groups(groups) => consumers(&mut deployment.nodes, groups),
        FleetLoad::Wave(clients) => wave(&deployment.nodes, clients, clients < open_files / 2),
    };
    deployment.kill_all();
    outcome
}

fn start_clients(nodes: &[Node]) -> Result<Worker, String> {
    Worker::start(Command::new(program()).arg(cluster::bootstrap(nodes)))
}

fn ask(worker: &mut Worker, request: &str) -> Result<Sample, String> {
    Sample::read(worker.ask(request, "done", LIMIT)?.trim_start_matches("done"))
}

/// The most memory that any running node has had.
fn peak_mebibytes(nodes: &[Node]) -> Result<f64, String> {
    let mut processes = nodes.iter().filter_map(Node::process);
    processes.try_fold(0.0, |peak, process| Ok(system::peak_mebibytes(process.id())?.max(peak)))
}

fn check_membership(leader: &Node) -> Result<(), String> {
    let output = leader.output();
    let is_bad = |line: &&str| line.contains("a node has left") || line.contains("Too many open files");
    output.lines().find(is_bad).map_or(Ok(()), |line| Err(format!("the leader has logged: {line}")))
}

fn wave(nodes: &[Node], clients: u32, all_fit: bool) -> Result<Sample, String> {
    let (leader, replicas) = nodes.split_at(1);
    let mut worker = start_clients(replicas)?;
    let mut sample = ask(&mut worker, &format!("wave {clients}"))?;
    let failed = sample.get("failed").unwrap_or_default();
    if all_fit != (failed == 0.0) {
        return Err(format!("{failed} of {clients} clients have failed"));
    }
    if ask(&mut start_clients(leader)?, "wave 10")?.get("failed") != Some(0.0) {
        return Err("the leader no longer serves its own clients".to_owned());
    }
    check_membership(&leader[0])?;
    sample.add("peak", peak_mebibytes(nodes)?);
    Ok(sample)
}

fn consumers(nodes: &mut [Node], groups: u32) -> Result<Sample, String> {
    let start = Instant::now();
    let share = groups / CLIENT_PROCESSES;
    let mut workers = Vec::new();
    for number in 0..CLIENT_PROCESSES {
        let mut worker = start_clients(nodes)?;
        let real = share.div_ceil(GROUPS_PER_REAL_GROUP);
        worker.ask(&format!("join {} {share} {real}", number * share), "done", LIMIT)?;
        workers.push(worker);
    }
    await_all(&mut workers, "holding")?;
    let joined = start.elapsed();
    // The last members have yet to open their connections for fetching.
    std::thread::sleep(Duration::from_secs(10));
    check_membership(&nodes[0])?;
    let peak = peak_mebibytes(nodes)?;

    workers.iter_mut().try_for_each(|worker| worker.ask("mark", "done", LIMIT).map(drop))?;
    let killed = Instant::now();
    nodes[0].kill();
    workers[0].ask("produce", "done", LIMIT)?;
    await_all(&mut workers, "committed")?;
    let resumed = killed.elapsed();
    std::thread::sleep(SESSION_TIMEOUT.saturating_sub(resumed) + Duration::from_secs(10));
    let mut sample = await_all(&mut workers, "holding")?;
    let rebalanced = sample.get("rebalanced").unwrap_or_default();
    if rebalanced > MAX_REBALANCED_SHARE * f64::from(groups) {
        return Err(format!(
            "{rebalanced} of {groups} groups have rebalanced; all resumed after {resumed:.0?}"
        ));
    }
    sample.add("duration", joined.as_secs_f64());
    sample.add("resumed", resumed.as_secs_f64());
    sample.add("peak", peak.max(peak_mebibytes(nodes)?));
    Ok(sample)
}

/// Waits until the status counts every member under this name.
fn await_all(workers: &mut [Worker], name: &str) -> Result<Sample, String> {
    let deadline = Instant::now() + LIMIT;
    loop {
        let parts: Result<Vec<Sample>, String> =
            workers.iter_mut().map(|worker| ask(worker, "status")).collect();
        let status = Sample::sum(parts?.iter());
        let [count, members] = [name, "requests"].map(|name| status.get(name).unwrap_or_default());
        if count >= members {
            return Ok(status);
        }
        if Instant::now() > deadline {
            return Err(format!("only {count} of {members} members count as {name} after {LIMIT:?}"));
        }
        std::thread::sleep(Duration::from_secs(1));
    }
}
