//! `cargo xtask e2e`: stock clients against Ottla and against Apache Kafka, one list of scenarios (e2e/README.md).

use crate::{files, process, raw};
use broker::Broker;
use clap::Args;
use clients::{Client, Mark, Task, Verdict};
use skips::ExpectedSkips;
use std::io::Write;
use std::path::PathBuf;
use std::time::{Instant, SystemTime, UNIX_EPOCH};
use table::Results;
use tap::Tap;
use traffic::Traffic;

pub(crate) mod broker;
pub mod clients;
mod proxy;
mod skips;
mod table;
mod tap;
mod traffic;

/// In the order of e2e/README.md.
const SCENARIOS: [&str; 15] = [
    "produce-consume-none",
    "produce-consume-gzip",
    "produce-consume-snappy",
    "produce-consume-lz4",
    "produce-consume-zstd",
    "admin",
    "group-rebalance",
    "static-member",
    "idempotent-reconnect",
    "txn-commit-abort",
    "ctp",
    "zombie-fenced",
    "read-committed-open",
    "group-migration",
    "share-consume",
];

/// What to run.
#[derive(Args)]
pub struct Options {
    /// The broker under test: ottla, ottla-secured (SASL_SSL), ottla-mtls (client certificates), ottla-bucket (three
    /// nodes), kafka, or HOST:PORT of one that runs; may be given more than once.
    #[arg(long, default_value = "ottla")]
    against: Vec<String>,
    /// Only this client; may be given more than once.
    #[arg(long)]
    client: Vec<String>,
    /// Only this scenario; may be given more than once.
    #[arg(long)]
    scenario: Vec<String>,
    /// Write the results to docs/evidence/clients.md; for whole runs only.
    #[arg(long, conflicts_with_all = ["client", "scenario"])]
    docs: bool,
    /// Put `ottla tap` between clients and broker and check every frame.
    #[arg(long)]
    through_tap: bool,
    /// With --through-tap: write the counts to docs/evidence/traffic.md and crates/microscope/data/traffic.tsv.
    #[arg(long, requires = "through_tap", conflicts_with_all = ["against", "client", "scenario"])]
    write: bool,
    /// Show what the client programs print on stderr also when they pass.
    #[arg(long)]
    verbose: bool,
    /// The binary of Ottla to run as the broker [default: a release build of this tree]
    #[arg(long)]
    binary: Option<PathBuf>,
}

/// A broker under test.
struct Target {
    broker: Broker,
    skips: ExpectedSkips,
}

/// Runs the scenarios, prints the table, and fails when one failed.
pub(crate) fn run(options: &Options) -> Result<(), String> {
    let scenarios = chosen(&options.scenario)?;
    let clients = clients::load(&options.client)?;
    for client in &clients {
        client.prepare()?;
    }
    let mut results = Vec::new();
    let mut traffic = options.through_tap.then(Traffic::default);
    for against in &options.against {
        let broker = broker::start(against, options.binary.clone())?;
        let target = Target { broker, skips: ExpectedSkips::load(against)? };
        let result = run_all(&target, &clients, &scenarios, &mut traffic, options.verbose)?;
        println!("\n{}", result.plain(&clients));
        results.push(result);
    }
    if options.docs {
        files::write(&process::root().join("docs/evidence/clients.md"), table::page(&clients, &results))?;
    }
    let total = |marks: &[Mark]| results.iter().map(|r| r.count(marks)).sum::<usize>();
    let passed = total(&[Mark::Pass]);
    let failed = total(&[Mark::Fail]);
    let skipped = total(&[Mark::Cannot, Mark::Skip]);
    println!("{passed} passed, {failed} failed, {skipped} skipped");
    if let Some(traffic) = &traffic {
        println!("{}", traffic.sentence());
    }
    match (failed, &traffic) {
        (0, Some(traffic)) => finish(traffic, options, &clients),
        (0, None) => Ok(()),
        _ => Err(format!("{failed} scenarios failed")),
    }
}

/// Fails when a frame was not what it should be.
fn finish(traffic: &Traffic, options: &Options, clients: &[Client]) -> Result<(), String> {
    if traffic.faulty() > 0 {
        return Err(traffic.sentence());
    }
    if options.write { traffic.write(clients) } else { Ok(()) }
}

fn chosen(names: &[String]) -> Result<Vec<&'static str>, String> {
    if let Some(name) = names.iter().find(|name| !SCENARIOS.contains(&name.as_str())) {
        return Err(format!("no scenario {name}; there are {}", SCENARIOS.join(", ")));
    }
    let wanted = |scenario: &&str| names.is_empty() || names.iter().any(|name| name == scenario);
    Ok(SCENARIOS.into_iter().filter(wanted).collect())
}

/// Client by client, so that a program that breaks is seen at once.
fn run_all(
    target: &Target,
    clients: &[Client],
    scenarios: &[&'static str],
    traffic: &mut Option<Traffic>,
    verbose: bool,
) -> Result<Results, String> {
    let broker = &target.broker;
    println!("against {} on {}", broker.title, broker.address);
    let mut rows: Vec<Vec<Verdict>> = scenarios.iter().map(|_| Vec::new()).collect();
    for client in clients {
        let started = Instant::now();
        print!("{}:", client.title);
        let tap = traffic.as_ref().map(|_| Tap::start(broker.address, &client.name)).transpose()?;
        let bootstrap = tap.as_ref().map_or(broker.address, |tap| tap.address).to_string();
        for (scenario, row) in scenarios.iter().zip(&mut rows) {
            let verdict = run_one(target, &bootstrap, client, scenario, verbose);
            row.push(verdict);
        }
        println!(" ({} s)", started.elapsed().as_secs());
        if let (Some(tap), Some(traffic)) = (tap, traffic.as_mut()) {
            traffic.read(&client.name, &tap.stop())?;
        }
    }
    Ok(Results { broker: broker.title.clone(), scenarios: scenarios.to_vec(), rows })
}

fn run_one(target: &Target, bootstrap: &str, client: &Client, scenario: &str, verbose: bool) -> Verdict {
    let broker = &target.broker;
    if scenario == "idempotent-reconnect" && broker.control.is_none() {
        return Verdict::new(Mark::Skip, "the broker is not behind the runner's proxy");
    }
    let run_id = run_id(&client.name, scenario);
    let secured = broker.secured.as_ref();
    let task = Task { bootstrap, scenario, run_id: &run_id, control: broker.control, secured };
    let started = Instant::now();
    let (verdict, stderr) = client.run(&task);
    let mut verdict = target.skips.judge(&client.name, scenario, verdict);
    let took = started.elapsed().as_millis();
    if let (Some(codec), Mark::Pass) = (scenario.strip_prefix("produce-consume-"), verdict.mark) {
        verdict = check_codec(broker, &run_id, codec, verdict);
    }
    let sign = match verdict.mark {
        Mark::Pass => ".",
        Mark::Fail => "F",
        Mark::Cannot => "c",
        Mark::Skip => "s",
    };
    print!("{sign}");
    // Progress only; a terminal that is gone does not change the results.
    let _ = std::io::stdout().flush();
    if verbose || verdict.mark == Mark::Fail {
        eprintln!("\n--- {} {scenario} ({run_id}), {took} ms: {}", client.name, verdict.detail);
        eprintln!("{}", files::last_lines(&stderr, 60));
    }
    verdict
}

/// The client believes it compressed; the stored batch must say so too.
fn check_codec(broker: &Broker, topic: &str, codec: &str, verdict: Verdict) -> Verdict {
    match raw::first_codec(broker.plain, topic, 0) {
        Ok(stored) if stored == codec => verdict,
        Ok(stored) => Verdict::new(Mark::Fail, format!("the stored batch has codec {stored}")),
        Err(error) => Verdict::new(Mark::Fail, format!("cannot see the stored batch: {error}")),
    }
}

/// New for every run: the time in base 36 keeps runs against one broker apart.
fn run_id(client: &str, scenario: &str) -> String {
    let since = SystemTime::now().duration_since(UNIX_EPOCH);
    let mut rest = since.map_or(0, |time| time.as_millis());
    let mut digits = Vec::new();
    while rest > 0 {
        digits.extend(char::from_digit((rest % 36) as u32, 36));
        rest /= 36;
    }
    let stamp: String = digits.iter().rev().collect();
    format!("{client}-{scenario}-{stamp}")
}
