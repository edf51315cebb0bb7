//! Plays the threads of background jobs. Each advances at a speed of its own, so jobs overlap and overtake each other.

use crate::random::Random;
use crate::world::{World, count};
use ottla_broker::host::DrivenHost;
use ottla_core::maintenance::JobKind;

pub(crate) fn step_jobs(world: &World, host: &mut DrivenHost, random: &mut Random) {
    let jobs = host.jobs();
    if jobs.len() > 1 {
        count(&world.figures.concurrent_steps);
    }
    for (job, kind) in jobs {
        // Some jobs are so slow that deletions, snapshots and many flushes happen while they run.
        let is_slow = kind != JobKind::Flush && job.0 % 4 == world.plan.seed % 4 && !world.is_calm();
        let steps =
            if is_slow { usize::from(random.per_mille(30)) } else { random.pick(&[1, 2, usize::MAX]) };
        host.step_job(job, steps);
    }
}
