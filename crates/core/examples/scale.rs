//! Measures how the work of the state machine grows with the stored state, on one core and without I/O:
//! `cargo run --release -p ottla-core --example scale`.
//!
//! Each operation runs on 2,000 and on 20,000 items of each kind of state. It fails if one of them, or the restart for
//! each item, takes more than [`MAX_RATIO`] times as long on the larger state. Work that grows with the state gives 10.
#![expect(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    clippy::disallowed_macros,
    clippy::expect_used,
    reason = "a benchmark reads the clock and prints, and stops if it cannot build its state"
)]

#[path = "../tests/memory/state.rs"]
mod state;

use ottla_core::catalog::{DeleteTopics, TopicRef};
use ottla_core::groups::{DeleteGroups, Heartbeat, LeaveGroup, LeavingMember, MemberRef};
use state::{Add, KINDS, Node, TOPIC, name, outsider};
use std::process::ExitCode;
use std::time::{Duration, Instant};

const SIZES: [usize; 2] = [2_000, 20_000];
/// The registry refuses more than 10,000 contexts.
const SIZES_OF_CONTEXTS: [usize; 2] = [900, 9_000];
const RUNS: usize = 101;
/// Deeper trees and more cache misses explain up to this.
const MAX_RATIO: f64 = 4.0;

/// Operations whose own input is small. Each is given a new name.
const OPERATIONS: &[(&str, Add)] = &[
    ("create and delete a topic", |node, name| {
        node.create_topic(name, 1)
            && node.ask(DeleteTopics { topics: vec![TopicRef::Name(name.to_owned())] })[0].is_ok()
    }),
    ("commit and delete a group", |node, name| {
        node.commit(name, TOPIC, 1, 0) && node.ask(DeleteGroups { groups: vec![name.to_owned()] })[0].is_ok()
    }),
    ("a transaction", |node, name| {
        node.begin(name, TOPIC, 1, "group").is_some_and(|end| node.ask(end).is_ok())
    }),
    ("heartbeat and leave of a stranger", |node, name| {
        let instance_id = Some(name.to_owned());
        let member = MemberRef { instance_id: instance_id.clone(), ..outsider("group") };
        let members = vec![LeavingMember { member_id: String::new(), instance_id }];
        let _ = node.ask(LeaveGroup { group_id: "group".to_owned(), members });
        node.ask(Heartbeat { member }).is_err()
    }),
];

fn median(node: &mut Node, prefix: usize, operation: Add) -> Duration {
    let run = |number| {
        let name = name(prefix * 1_000_000 + number);
        let begun = Instant::now();
        assert!(operation(node, &name), "the operation was refused");
        begun.elapsed()
    };
    let mut times: Vec<_> = (0..RUNS).map(run).collect();
    times.sort();
    times[RUNS / 2]
}

/// The times of the restart for each item, of one more item, and of the operations.
fn measure(add: Add, size: usize) -> Vec<Duration> {
    let mut node = Node::new(&[]);
    node.log = Some(Vec::new());
    let mut node = node.with_topic();
    (0..size).for_each(|number| assert!(add(&mut node, &name(number))));
    let log = node.log.take().unwrap_or_default();
    let restart = |_| {
        let mut restarted = Node::new(&[]);
        let begun = Instant::now();
        log.iter().for_each(|record| restarted.apply(record));
        begun.elapsed() / size as u32
    };
    let mut times = vec![(0..3).map(restart).min().unwrap_or_default(), median(&mut node, 1, add)];
    times.extend(
        OPERATIONS.iter().zip(2..).map(|((_, operation), prefix)| median(&mut node, prefix, *operation)),
    );
    times
}

fn main() -> ExitCode {
    let titles = ["restart, for each item", "one more item"].into_iter();
    let titles: Vec<_> = titles.chain(OPERATIONS.iter().map(|(title, _)| *title)).collect();
    println!(
        "microseconds at {} items ({} contexts), and the ratio to a tenth of them\n",
        SIZES[1], SIZES_OF_CONTEXTS[1]
    );
    println!("| state | {} |\n| --- |{}", titles.join(" | "), " ---: |".repeat(titles.len()));
    let mut worst = 0.0_f64;
    for (title, add) in KINDS {
        let sizes = if *title == "contexts" { SIZES_OF_CONTEXTS } else { SIZES };
        let [small, large] = sizes.map(|size| measure(*add, size));
        print!("| {title} |");
        for (small, large) in small.into_iter().zip(large) {
            let ratio = large.as_secs_f64() / small.as_secs_f64().max(1e-7);
            worst = worst.max(ratio);
            print!(" {:.1} ({ratio:.1}) |", large.as_secs_f64() * 1e6);
        }
        println!();
    }
    println!("\nthe highest ratio is {worst:.1}, and may be {MAX_RATIO}");
    if worst <= MAX_RATIO { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}
