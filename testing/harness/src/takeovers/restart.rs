//! Restarts the replicas of a cluster that has a long log of small transactions.

use super::{start_workers, three_nodes};
use crate::workload;
use std::thread::sleep;
use std::time::{Duration, Instant};

const MAX_START: Duration = Duration::from_secs(5);
const STORE_DELAYS: [Duration; 2] = [Duration::ZERO, Duration::from_millis(50)];
/// A start replays the log since the last snapshot, so the restarts are spread over the time between two of them.
const RESTARTS: usize = 8;
const RESTART_INTERVAL: Duration = Duration::from_secs(13);

pub(super) fn run(minutes: u64) -> Result<(), String> {
    workload::prepare_clients(&["librdkafka"])?;
    let mut cases = Vec::new();
    for request in STORE_DELAYS {
        let name = format!("restart-{}-ms", request.as_millis());
        let mut deployment = three_nodes(&name, request)?;
        deployment.start_all()?;
        let workers = start_workers(&deployment, "workers")?;
        cases.push((request, workers, deployment));
    }
    sleep(Duration::from_secs(60 * minutes));

    let mut slowest = Duration::ZERO;
    // Each case ends before the next one is measured.
    for (delay, mut workers, mut deployment) in cases {
        let mut times = Vec::new();
        for number in 0..RESTARTS {
            let replica = (deployment.leader()? + 1 + number % 2) % deployment.nodes.len();
            deployment.nodes[replica].kill();
            times.push(deployment.start(replica)?);
            workers.await_work(Instant::now())?;
            sleep(RESTART_INTERVAL);
        }
        println!("with {delay:?} for each request to the store, a node is ready after {times:.1?}");
        slowest = times.into_iter().fold(slowest, Duration::max);
    }
    if slowest <= MAX_START {
        Ok(())
    } else {
        Err(format!("a start takes {slowest:.1?}, more than {MAX_START:?}"))
    }
}
