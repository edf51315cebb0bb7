//! One node at a time crashes or pauses. No commit may be refused, and every program must stay exact.

use super::brokers::Brokers;
use super::run::Run;
use std::fmt;
use std::time::Instant;

#[derive(Clone, Copy)]
struct Fault {
    kind: Kind,
    victim: Victim,
    load: Load,
}

#[derive(Clone, Copy)]
enum Kind {
    Crash,
    Pause,
}

#[derive(Clone, Copy)]
enum Victim {
    Leader,
    Witness,
    SingleBroker,
}

#[derive(Clone, Copy)]
enum Load {
    Busy,
    Idle,
}

impl fmt::Display for Fault {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = match self.kind {
            Kind::Crash => "crash",
            Kind::Pause => "pause",
        };
        let victim = match self.victim {
            Victim::Leader => "the leader",
            Victim::Witness => "a replica",
            Victim::SingleBroker => "the broker",
        };
        let load = match self.load {
            Load::Busy => "busy",
            Load::Idle => "idle",
        };
        write!(formatter, "a {kind} of {victim} while {load}")
    }
}

pub(super) fn check(run: &mut Run, rounds: u32) -> Result<(), String> {
    run.start_programs()?;
    let faults = faults(&run.brokers);
    let mut result = Ok(());
    for fault in (0..rounds).flat_map(|_| &faults) {
        let begun = Instant::now();
        cause(run, *fault).and_then(|()| run.copy_more()).map_err(|why| format!("{fault}: {why}"))?;
        result = check_no_refusals(&run.brokers).and(run.check_running());
        result = result.map_err(|why| format!("after {fault}, {why}"));
        if result.is_err() {
            break;
        }
        println!("all programs have continued after {fault} ({:.0?})", begun.elapsed());
    }
    // The outputs also show what harm a failure has done.
    result.and(run.check_outputs())?;
    check_single_broker_waits(&run.brokers)
}

fn faults(brokers: &Brokers) -> Vec<Fault> {
    let victims =
        if brokers.is_cluster() { &[Victim::Leader, Victim::Witness][..] } else { &[Victim::SingleBroker] };
    let mut faults = Vec::new();
    for &victim in victims {
        for kind in [Kind::Crash, Kind::Pause] {
            faults.extend([Load::Busy, Load::Idle].map(|load| Fault { kind, victim, load }));
        }
    }
    faults
}

fn cause(run: &mut Run, fault: Fault) -> Result<(), String> {
    run.await_early_acks()?;
    if matches!(fault.load, Load::Idle) {
        run.become_idle()?;
    }
    // A crash resets the counter of its node.
    check_no_refusals(&run.brokers)?;
    let index = match fault.victim {
        Victim::SingleBroker => 0,
        Victim::Witness => run.brokers.await_witness()?,
        Victim::Leader => run.brokers.await_witness().and_then(|_| run.brokers.leader())?,
    };
    let action = |brokers: &mut Brokers| match fault.kind {
        Kind::Crash => brokers.crash(index),
        Kind::Pause => brokers.pause(index),
    };
    match fault.load {
        Load::Busy => run.while_busy(action),
        Load::Idle => action(&mut run.brokers),
    }
}

fn check_no_refusals(brokers: &Brokers) -> Result<(), String> {
    let ids = brokers.refused_ids()?;
    if !ids.is_empty() {
        return Err(format!("the brokers have refused commits of {}", ids.join(", ")));
    }
    match brokers.refused_commits()? {
        0 => Ok(()),
        count => Err(format!("ottla_early_ack_refused_commits_total is {count}")),
    }
}

/// A single broker has no witness, so every step must wait for its disk.
fn check_single_broker_waits(brokers: &Brokers) -> Result<(), String> {
    if brokers.is_cluster() {
        return Ok(());
    }
    match brokers.metrics(0)?.early_acks().ok_or("the broker does not count its early acknowledgements")? {
        0 => Ok(()),
        count => Err(format!("the single broker has acknowledged {count} steps early")),
    }
}
