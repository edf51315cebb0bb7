//! Ends the leader again and again under transactional workers of librdkafka at their default settings.

use super::{start_workers, three_nodes};
use crate::launch::Deployment;
use crate::process;
use crate::workload::{self, Activity};
use std::thread::sleep;
use std::time::{Duration, Instant};

/// A client that has not continued after this time has stalled.
const STALL_TIME: Duration = Duration::from_secs(30);
/// Long enough that most requests are in flight when the leader ends.
const STORE_DELAY: Duration = Duration::from_millis(30);
const RESTART_DELAY: Duration = Duration::from_secs(1);
/// Longer than the replicas wait for a silent leader.
const PAUSE: Duration = Duration::from_millis(3500);

pub(super) fn run(count: usize) -> Result<(), String> {
    workload::prepare_clients(&["librdkafka"])?;
    let mut deployment = three_nodes("stalls", STORE_DELAY)?;
    deployment.start_all()?;
    let mut workers = start_workers(&deployment, "workers")?;
    let mut stalls = 0;
    let mut longest = Duration::ZERO;
    for number in 1..=count {
        sleep(Duration::from_millis(fastrand::u64(500..1500)));
        let begun = Instant::now();
        let event = end_leader(&mut deployment, number)?;
        let ended = Instant::now();
        let has_continued = || Ok(workers.has_worked(ended).is_some());
        if process::wait_until(STALL_TIME, "the workers continue", has_continued).is_ok() {
            longest =
                longest.max(workers.journal.longest_pause(Activity::Pipeline, &(begun..Instant::now())));
        } else {
            println!("takeover {number}: {} has stalled after {event}", workers.name);
            stalls += 1;
            workers = start_workers(&deployment, &format!("workers-{number}"))?;
        }
    }
    workers.stop_producing()?;
    let records = workers.verify()?;
    println!(
        "{stalls} stalls in {count} takeovers; the longest other pause is {longest:.1?}; {records} records are exact"
    );
    if stalls == 0 { Ok(()) } else { Err("the workers have stalled; see target/takeovers/stalls".to_owned()) }
}

/// Returns a description of the event when all nodes are ready again.
fn end_leader(deployment: &mut Deployment, number: usize) -> Result<&'static str, String> {
    let index = deployment.leader()?;
    let leader = &mut deployment.nodes[index];
    let event = match number % 4 {
        0 => {
            let process = leader.process().ok_or("the leader does not run")?;
            process.pause();
            sleep(PAUSE);
            process.resume();
            "a pause of the leader"
        }
        1 => {
            leader.stop();
            leader.spawn()?;
            "SIGTERM of the leader"
        }
        _ => {
            leader.kill();
            sleep(RESTART_DELAY);
            leader.spawn()?;
            "kill -9 of the leader"
        }
    };
    (0..deployment.nodes.len()).try_for_each(|index| deployment.await_ready(index))?;
    Ok(event)
}
