//! Runs seeds of the simulator: `ottla-sim --seeds 1000`, `ottla-sim --seed 7 --text`.

use clap::Parser;
use ottla_sim::{Report, run, run_once};
use std::process::ExitCode;
use std::time::{Duration, Instant};

/// Simulate the whole broker, one seed after the other, each twice.
#[derive(Parser)]
struct Options {
    /// How many seeds.
    #[arg(long, default_value_t = 100)]
    seeds: u64,
    /// Stop after so many minutes.
    #[arg(long)]
    minutes: Option<f64>,
    /// The first seed. From 1000000000 the broker has a bucket; from 2000000000 three nodes compete for one; from
    /// 3000000000 replicas write data objects; from 4000000000 producers abort as librdkafka does; from 5000000000
    /// three nodes serve transactions and forward; from 6000000000 schemas are registered; from 7000000000 the
    /// history is restored; from 8000000000 the cluster has a WAL; from 9000000000 some seeds show a limit of
    /// version 1 of transactions, and fail; from 10000000000 steps are acknowledged early; from 11000000000 backups
    /// are restored under running clients; from 12000000000 an outbox is relayed; from 13000000000 its rows return to
    /// the database while the disk is replaced from its archive; from 14000000000 an archive is added to a disk.
    #[arg(long, default_value_t = 0)]
    from: u64,
    /// Only this seed.
    #[arg(long)]
    seed: Option<u64>,
    /// Print what happens, every request included. Only with --seed.
    #[arg(long)]
    text: bool,
    /// Run each seed once, not twice: faster, and two runs are not compared.
    #[arg(long)]
    once: bool,
    /// Go on after a seed that fails.
    #[arg(long)]
    keep_going: bool,
}

fn main() -> ExitCode {
    let options = Options::parse();
    if let Some(seed) = options.seed {
        return one(seed, options.text);
    }
    let begun = Instant::now();
    let limit = options.minutes.map(|minutes| Duration::from_secs_f64(minutes * 60.0));
    let mut totals: Vec<(&str, u64)> = Vec::new();
    let mut done = 0_u64;
    let mut failed = 0_u64;
    for seed in options.from..options.from.saturating_add(options.seeds) {
        if limit.is_some_and(|limit| begun.elapsed() >= limit) {
            break;
        }
        let report = if options.once { run_once(seed, false) } else { run(seed) };
        done += 1;
        add(&mut totals, &report);
        if !report.findings.is_empty() {
            failed += 1;
            show(&report);
            if !options.keep_going {
                break;
            }
        }
    }
    let seconds = begun.elapsed().as_secs_f64();
    println!(
        "{done} seeds, {} in {seconds:.1} s: {:.1} a second; {failed} failed",
        if options.once { "each once," } else { "each twice," },
        done as f64 / seconds
    );
    for (name, count) in totals {
        println!("  {count:>12} {name}");
    }
    if failed == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn one(seed: u64, text: bool) -> ExitCode {
    let report = if text { run_once(seed, true) } else { run(seed) };
    for line in &report.lines {
        println!("{line}");
    }
    for (name, count) in &report.figures {
        println!("  {count:>12} {name}");
    }
    show(&report);
    println!("seed {seed}: trace {:016x}, {} findings", report.hash, report.findings.len());
    if report.findings.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn add(totals: &mut Vec<(&'static str, u64)>, report: &Report) {
    for &(name, count) in &report.figures {
        match totals.iter_mut().find(|(known, _)| *known == name) {
            Some((_, total)) => *total += count,
            None => totals.push((name, count)),
        }
    }
}

fn show(report: &Report) {
    if report.findings.is_empty() {
        return;
    }
    println!(
        "seed {} fails; again: cargo run --profile checked -p ottla-sim -- --seed {} --text",
        report.seed, report.seed
    );
    for finding in report.findings.iter().take(10) {
        println!("  {finding}");
    }
}
