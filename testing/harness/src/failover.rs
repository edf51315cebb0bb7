//! `cargo xtask failover`: stock clients at their default settings work while nodes fail. e2e/workload/README.md
//! describes the activities, the faults and the limits.

mod faults;
mod http;

pub(crate) use faults::coordinate_on_first_node;

use crate::e2e::clients::Client;
use crate::launch::cluster::bootstrap;
use crate::launch::{Deployment, Layout};
use crate::launch::{Node, Program, kafka, ottla};
use crate::workload::{self, Activity, Load, Topics, Workload};
use crate::{files, process};
use clap::ValueEnum;
use faults::Fault;
use std::collections::BTreeMap;
use std::ops::Range;
use std::path::Path;
use std::thread::sleep;
use std::time::{Duration, Instant};

/// A longer pause fails, unless Apache Kafka has one as long.
const MAX_PAUSE: Duration = Duration::from_secs(15);
/// The activities repeat once per second, so two pauses that differ by less are equally long.
const RESOLUTION: Duration = Duration::from_secs(1);
/// The pause of an activity that has not resumed.
const NEVER: Duration = Duration::MAX;
/// An activity that has been silent for this long at the end of the watch has not resumed.
const MAX_FINAL_SILENCE: Duration = Duration::from_secs(15);
const WARM_UP_LIMIT: Duration = Duration::from_secs(240);
/// How long the quiet topic has no records, both before and after the fault.
const QUIET_TIME: Duration = Duration::from_secs(15);
/// How long the clients are watched after the fault. It is longer than the default session timeout of 45 s.
const WATCH_TIME: Duration = Duration::from_secs(75);

const CLIENTS: [&str; 11] = [
    "java",
    "java-old",
    "librdkafka",
    "librdkafka-old",
    "kafka-python",
    "kafka-python-old",
    "franz-go",
    "franz-go-old",
    "sarama",
    "sarama-old",
    "kafkajs",
];
const ACTIVITIES: &[Activity] =
    &[Activity::Produce, Activity::Consume, Activity::Quiet, Activity::Transaction, Activity::Admin];
const LOAD: Load = Load { workers: 0, record_bytes: 10, pause: RESOLUTION };
const QUIET_TOPIC: &str = "quiet";
/// The value of the quiet topic's records before the fault.
const EARLY_VALUE: i64 = 0;
/// Their value after the fault.
const LATE_VALUE: i64 = 1;
const REPLICATION: &str = "--replication-factor=3";

/// What to run.
#[derive(clap::Args)]
pub struct Options {
    /// The faults [default: all]
    faults: Vec<Fault>,
    /// Only this client of e2e/workload/clients.toml; may be given more than once.
    #[arg(long = "client", value_name = "NAME", default_values = CLIENTS)]
    clients: Vec<String>,
}

/// The longest pause of each activity, in any partition.
type Pauses = BTreeMap<&'static str, Duration>;
/// The pauses of each client, by its title.
type Outcome = BTreeMap<String, Pauses>;

pub(crate) fn run(options: &Options) -> Result<(), String> {
    let clients = workload::prepare_clients(&options.clients)?;
    let program = Program::Ottla(ottla::build()?);
    let faults = if options.faults.is_empty() { Fault::value_variants() } else { &options.faults };
    let mut failures = Vec::new();
    for fault in faults {
        let folder = files::fresh_folder(&format!("failover/{fault}-ottla"))?;
        let mut cluster = Deployment::builder(Layout::Bucket(3), &folder).program(&program).build()?;
        if fault.spares_replicas() {
            cluster.nodes.iter_mut().try_for_each(http::add_address)?;
        }
        cluster.start_all()?;
        let on_ottla = observe(&mut cluster.nodes, *fault, &clients.iter().collect::<Vec<_>>(), &folder)?;
        drop(cluster);
        print(&format!("{fault} on Ottla"), &on_ottla);

        let is_slow = |client: &&Client| on_ottla[&client.title].values().any(|pause| *pause > MAX_PAUSE);
        let slow: Vec<&Client> = clients.iter().filter(is_slow).collect();
        if !slow.is_empty() {
            let folder = files::fresh_folder(&format!("failover/{fault}-kafka"))?;
            let mut nodes = kafka::start_cluster(&folder)?;
            coordinate_on_first_node(&nodes)?;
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
            // An activity that has not resumed is only known to pause for as long as it was watched.
            if pause.min(WATCH_TIME) > MAX_PAUSE.max(reference.saturating_add(RESOLUTION)) {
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
    if pause == NEVER { "never".to_owned() } else { format!("{:.0} s", pause.as_secs_f64()) }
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
    let create = |client: &&Client| {
        Workload::create(&client.name, ACTIVITIES, &bootstrap(nodes), &[REPLICATION], folder)
    };
    let mut workloads = clients.iter().map(create).collect::<Result<Vec<_>, _>>()?;
    topics(nodes).create(&[QUIET_TOPIC], &[REPLICATION])?;
    // Apache Kafka's brokers learn of a topic one after the other.
    for node in nodes.chunks(1) {
        let is_known = || Ok(topics(node).exists(QUIET_TOPIC));
        process::wait_until(WARM_UP_LIMIT, "every node knows the topics", is_known)?;
    }
    let started = Instant::now();
    for (workload, client) in workloads.iter_mut().zip(clients) {
        workload.start(client.command()?, LOAD, folder)?;
    }
    topics(nodes).feed(QUIET_TOPIC, EARLY_VALUE, folder)?;
    for workload in &mut workloads {
        workload.await_work(started).map_err(|why| format!("{why}; see {}", folder.display()))?;
    }
    fault.prepare(nodes)?;
    sleep(QUIET_TIME);

    let probe = http::Probe::of_replicas(nodes);
    let begun = Instant::now();
    fault.cause(nodes)?;
    sleep(QUIET_TIME.saturating_sub(begun.elapsed()));
    probe.finish()?;
    let fed = Instant::now();
    topics(nodes).feed(QUIET_TOPIC, LATE_VALUE, folder)?;
    sleep(WATCH_TIME.saturating_sub(begun.elapsed()));
    nodes.iter_mut().try_for_each(Node::check)?;
    let watch = begun..Instant::now();
    let titles = clients.iter().map(|client| client.title.clone());
    Ok(titles.zip(workloads.iter().map(|workload| pauses(workload, &watch, fed))).collect())
}

/// `fed` is the time at which the quiet topic was given its late records.
fn pauses(workload: &Workload, watch: &Range<Instant>, fed: Instant) -> Pauses {
    let journal = &workload.journal;
    let pause = |activity| match activity {
        Activity::Quiet => journal.has_reported(activity, LATE_VALUE).map_or(NEVER, |time| time - fed),
        _ if journal.has_succeeded(activity, watch.end - MAX_FINAL_SILENCE).is_none() => NEVER,
        _ => journal.longest_pause(activity, watch),
    };
    workload.activities().into_iter().map(|activity| (activity.name(), pause(activity))).collect()
}

/// The topics, through those of the nodes that run.
fn topics(nodes: &[Node]) -> Topics {
    Topics { bootstrap: bootstrap(nodes) }
}
