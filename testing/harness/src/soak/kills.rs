//! `kill -9` at moments when the leader's metrics show a running job.

use super::subject::Subject;
use crate::launch::cluster;
use std::time::{Duration, Instant};

/// The time after a restart in which the clients catch up and jobs can finish.
const RECOVERY: Duration = Duration::from_secs(15);
/// Flushes are the most frequent jobs. So for this long, a kill waits for a kind that the last two kills missed.
const PATIENCE: Duration = Duration::from_secs(10);

pub(super) struct Killer {
    last_restart: Instant,
    /// The kinds of jobs that were running at each kill.
    interrupted: Vec<Vec<&'static str>>,
}

impl Killer {
    pub(super) fn new() -> Killer {
        Killer { last_restart: Instant::now(), interrupted: Vec::new() }
    }

    pub(super) fn kill_if_due(&mut self, subject: &mut Subject) -> Result<(), String> {
        let Some(waited) = self.last_restart.elapsed().checked_sub(RECOVERY) else { return Ok(()) };
        let leader = cluster::leader(&subject.deployment.nodes).unwrap_or(0);
        let running = subject.metrics.running_jobs(leader);
        let is_recent = |kind| self.interrupted.iter().rev().take(2).any(|kinds| kinds.contains(kind));
        if running.is_empty() || (waited < PATIENCE && running.iter().all(is_recent)) {
            return Ok(());
        }
        // The metrics do not say which replica runs a job, so every second kill takes both.
        let kills_leader = subject.deployment.nodes.len() == 1 || subject.kills.is_multiple_of(2);
        let victims = (0..subject.deployment.nodes.len()).filter(|node| (*node == leader) == kills_leader);
        for node in victims.clone() {
            subject.deployment.nodes[node].kill();
            subject.metrics.note_restart(node);
            let role = if kills_leader { "leader" } else { "replica" };
            println!("killed node {} ({role}) during: {}", node + 1, running.join(", "));
        }
        for node in victims {
            subject.deployment.nodes[node].start()?;
        }
        subject.kills += 1;
        self.interrupted.push(running);
        self.last_restart = Instant::now();
        Ok(())
    }
}
