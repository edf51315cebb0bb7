//! Measures one decision of [`AclIndex`] about a topic, with 1,000 ACLs in several shapes (S-208).
//!
//!     cargo run --release -p ottla-core --example acl_decision
//!
//! A round makes 1,000 different decisions in a scattered order. Rounds are shorter than a time slice of the scheduler,
//! so other processes hardly change the median.
#![expect(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    clippy::disallowed_macros,
    reason = "a benchmark reads the clock and prints"
)]

use ottla_core::acls::{Access, AclIndex, Decision};
use ottla_types::acl::{Acl, Operation, PatternType, Permission, ResourceType};
use ottla_types::record::AclsChanged;
use std::hint::black_box;
use std::net::IpAddr;
use std::time::Instant;

const ACLS: usize = 1000;
const ROUNDS: usize = 1001;

/// An ACL, and an access that it allows.
struct Case {
    acl: Acl,
    topic: String,
    client: IpAddr,
}

fn main() {
    println!("{:<44}{:>12}{:>12}", "1,000 ACLs, median ns per decision", "allowed", "denied");
    measure("1,000 topics, one principal each", |n| literal(n, n));
    measure("100 topics, 10 principals each", |n| literal(n / 10, n));
    measure("one topic, 1,000 principals", |n| literal(0, n));
    measure("1,000 prefixes of one length", |n| prefixed(n, 0));
    measure("1,000 prefixes of 20 lengths", |n| prefixed(n, n % 20));
    measure("800 topics, 190 prefixes, 10 wildcards", |n| match n {
        0..800 => literal(n, n),
        800..990 => prefixed(n, n % 20),
        _ => wildcard(n),
    });
    measure("one topic, one principal, 1,000 addresses", one_host);
}

fn literal(topic: usize, principal: usize) -> Case {
    let topic = format!("company.team-{topic:04}.orders.events");
    let acl = Acl {
        resource_type: ResourceType::Topic,
        pattern_type: PatternType::Literal,
        resource_name: topic.clone(),
        principal: format!("User:service-{principal:04}"),
        host: "*".to_owned(),
        operation: Operation::Write,
        permission: Permission::Allow,
    };
    Case { acl, topic, client: IpAddr::from([10, 0, 0, 1]) }
}

fn prefixed(number: usize, extra_bytes: usize) -> Case {
    let mut case = literal(number, number);
    case.acl.pattern_type = PatternType::Prefixed;
    case.acl.resource_name = format!("company.team-{number:04}{}.", "x".repeat(extra_bytes));
    case.topic = format!("{}orders.events", case.acl.resource_name);
    case
}

fn wildcard(number: usize) -> Case {
    let mut case = literal(number, number);
    case.acl.resource_name = "*".to_owned();
    case
}

fn one_host(number: usize) -> Case {
    let mut case = literal(0, 0);
    case.client = IpAddr::from([10, 0, (number / 256) as u8, (number % 256) as u8]);
    case.acl.host = case.client.to_string();
    case
}

fn measure(shape: &str, case: fn(usize) -> Case) {
    // 387 and 1,000 have no common divisor, so every number occurs once.
    let cases: Vec<Case> = (0..ACLS).map(|n| case(n * 387 % ACLS)).collect();
    let mut index = AclIndex::default();
    index.apply(&AclsChanged {
        removed: Vec::new(),
        added: cases.iter().map(|case| case.acl.clone()).collect(),
    });
    let allowed = median_nanos(&index, &cases, Operation::Write, Decision::Allowed);
    let denied = median_nanos(&index, &cases, Operation::Read, Decision::Denied);
    println!("{shape:<44}{allowed:>12}{denied:>12}");
}

fn median_nanos(index: &AclIndex, cases: &[Case], operation: Operation, expected: Decision) -> u128 {
    let round = |_| {
        let start = Instant::now();
        for case in cases {
            let access = Access {
                principal: &case.acl.principal,
                host: case.client,
                operation,
                resource_type: ResourceType::Topic,
                resource_name: &case.topic,
            };
            assert_eq!(index.decide(black_box(&access)), expected);
        }
        start.elapsed().as_nanos() / cases.len() as u128
    };
    let mut rounds: Vec<u128> = (0..ROUNDS).map(round).collect();
    rounds.sort_unstable();
    rounds[ROUNDS / 2]
}
