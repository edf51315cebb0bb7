//! `cargo xtask failover`: stock clients at their default settings work while nodes fail. e2e/failover/README.md
//! describes the activities, the faults and the limits.

mod faults;
mod http;
mod progress;

use crate::e2e::clients::{self, Client};
use crate::launch::cluster::{Cluster, bootstrap};
use crate::launch::{Node, Program, kafka, ottla};
use crate::program::Running;
use crate::{files, process};
use clap::ValueEnum;
use faults::Fault;
use progress::{PARTITIONS, Pauses, Progress};
use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;
use std::thread::sleep;
use std::time::{Duration, Instant};

/// A longer pause fails, unless Apache Kafka has one as long.
const MAX_PAUSE: Duration = Duration::from_secs(15);
/// The activities repeat once per second, so two pauses that differ by less are equally long.
const RESOLUTION: Duration = Duration::from_secs(1);
const WARM_UP_LIMIT: Duration = Duration::from_secs(240);
/// How long the quiet topic has no records, both before and after the fault.
const QUIET_TIME: Duration = Duration::from_secs(15);
/// How long the clients are watched after the fault. It is longer than the default session timeout of 45 s.
const WATCH_TIME: Duration = Duration::from_secs(75);

/// What to run.
#[derive(clap::Args)]
pub struct Options {
    /// The faults [default: all]
    faults: Vec<Fault>,
    /// Only this client of e2e/failover/clients.toml; may be given more than once.
    #[arg(long = "client", value_name = "NAME")]
    clients: Vec<String>,
}

/// The pauses of each client, by its title.
type Outcome = BTreeMap<String, Pauses>;

pub(crate) fn run(options: &Options) -> Result<(), String> {
    let clients = clients::load_from("e2e/failover", &options.clients)?;
    clients.iter().try_for_each(Client::prepare)?;
    let program = Program::Ottla(ottla::build()?);
    let faults = if options.faults.is_empty() { Fault::value_variants() } else { &options.faults };
    let mut failures = Vec::new();
    for fault in faults {
        let folder = files::fresh_folder(&format!("failover/{fault}-ottla"))?;
        let mut cluster = Cluster::new(&program, &folder, &[])?;
        if fault.spares_replicas() {
            cluster.nodes.iter_mut().try_for_each(http::add_address)?;
        }
        cluster.start()?;
        let on_ottla = observe(&mut cluster.nodes, *fault, &clients.iter().collect::<Vec<_>>(), &folder)?;
        drop(cluster);
        print(&format!("{fault} on Ottla"), &on_ottla);

        let is_slow = |client: &&Client| on_ottla[&client.title].values().any(|pause| *pause > MAX_PAUSE);
        let slow: Vec<&Client> = clients.iter().filter(is_slow).collect();
        if !slow.is_empty() {
            let folder = files::fresh_folder(&format!("failover/{fault}-kafka"))?;
            let mut nodes = kafka::start_cluster(&folder)?;
            faults::coordinate_on_first_node(&nodes)?;
            let on_kafka = observe(&mut nodes, *fault, &slow, &folder)?;
            print(&format!("{fault} on Apache Kafka"), &on_kafka);
            failures.extend(slower(&on_ottla, &on_kafka).into_iter().map(|what| format!("{fault}: {what}")));
        }
    }
    if failures.is_empty() { Ok(()) } else { Err(format!("see target/failover\n{}", failures.join("\n"))) }
}

/// The activities that pause for too long, and for longer than on Apache Kafka.
fn slower(on_ottla: &Outcome, on_kafka: &Outcome) -> Vec<String> {
    let mut found = Vec::new();
    for (client, pauses) in on_kafka {
        for (activity, reference) in pauses {
            let pause = on_ottla[client][activity];
            if pause > MAX_PAUSE.max(reference.saturating_add(RESOLUTION)) {
                found.push(format!(
                    "{client}, {activity}: {} against {}",
                    seconds(pause),
                    seconds(*reference)
                ));
            }
        }
    }
    found
}

fn seconds(pause: Duration) -> String {
    if pause == progress::NEVER { "never".to_owned() } else { format!("{:.0} s", pause.as_secs_f64()) }
}

fn print(title: &str, outcome: &Outcome) {
    println!("{title}: the longest pauses");
    for (client, pauses) in outcome {
        let cells: String =
            pauses.iter().map(|(activity, pause)| format!("  {activity} {:>5}", seconds(*pause))).collect();
        println!("  {client:<20}{cells}");
    }
}

fn observe(nodes: &mut [Node], fault: Fault, clients: &[&Client], folder: &Path) -> Result<Outcome, String> {
    let topics = clients.iter().map(|client| client.name.as_str()).chain(["quiet", "output"]);
    let mut create = command(nodes, &["topic", "create", "--replication-factor=3"]);
    process::output(create.arg(format!("--partitions={PARTITIONS}")).args(topics), WARM_UP_LIMIT)?;
    // Apache Kafka's brokers learn of a topic one after the other.
    for node in nodes.chunks(1) {
        let is_known = || {
            Ok(process::output(&mut command(node, &["topic", "describe", "quiet"]), WARM_UP_LIMIT).is_ok())
        };
        process::wait_until(WARM_UP_LIMIT, "every node knows the topics", is_known)?;
    }
    let mut running = Vec::new();
    for client in clients {
        let mut command = client.command()?;
        let progress = Progress::default();
        command.args([&bootstrap(nodes), &client.name]);
        running.push((client, Running::start(command, folder, &client.name, progress.listener())?, progress));
    }
    feed_quiet_topic(nodes, "early", folder)?;
    for (client, _, progress) in &running {
        let what = format!("{} works before the fault; see {}", client.title, folder.display());
        process::wait_until(WARM_UP_LIMIT, &what, || Ok(progress.is_working()))?;
    }
    fault.prepare(nodes)?;
    sleep(QUIET_TIME);

    let probe = http::Probe::of_replicas(nodes);
    let begun = Instant::now();
    fault.cause(nodes)?;
    sleep(QUIET_TIME.saturating_sub(begun.elapsed()));
    probe.finish()?;
    let fed = Instant::now();
    feed_quiet_topic(nodes, "late", folder)?;
    sleep(WATCH_TIME.saturating_sub(begun.elapsed()));
    nodes.iter_mut().try_for_each(Node::check)?;
    let pauses = |(client, _, progress): &(&&Client, Running, Progress)| {
        (client.title.clone(), progress.pauses(begun..Instant::now(), fed))
    };
    Ok(running.iter().map(pauses).collect())
}

fn command(nodes: &[Node], words: &[&str]) -> Command {
    let mut command = Command::new(ottla::binary());
    command.args(words).args(["-b", &bootstrap(nodes)]);
    command
}

/// Writes one record to each partition.
fn feed_quiet_topic(nodes: &[Node], value: &str, folder: &Path) -> Result<(), String> {
    let file = folder.join("quiet.txt");
    files::write(&file, value)?;
    for partition in 0..PARTITIONS {
        let mut produce = command(nodes, &["produce", "quiet", &format!("--partition={partition}")]);
        // Apache Kafka's nodes can take longer to restart than the command waits by default.
        produce.arg(format!("--timeout={}", WARM_UP_LIMIT.as_secs()));
        process::output(produce.arg("--file").arg(&file), WARM_UP_LIMIT)?;
    }
    Ok(())
}
