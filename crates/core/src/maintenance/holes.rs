//! Finds the dead parts of runs on a disk, and returns their space to the file system without copying anything.

use super::budget::{JobCost, MAX_JOB_PARTS};
use super::context::{Context, PlannedJob};
use super::job::{Action, DeadRanges, PartPlace, Task};
use super::run_table::RunTable;
use crate::shard::Shard;
use std::collections::{BTreeMap, BTreeSet};

/// The runs whose tables or footers one job reads.
const RUNS_PER_JOB: usize = 256;

/// The job that reads the sizes of runs from before the start, and so finds those that have dead parts.
pub(super) fn plan_survey(context: &mut Context<'_>) -> Option<PlannedJob> {
    let runs: BTreeSet<u64> = context.runs.unsurveyed.iter().copied().take(RUNS_PER_JOB).collect();
    if runs.is_empty() || !context.can_claim(&runs) {
        return None;
    }
    let cost = JobCost { requests: 2 * runs.len() as u64, ..JobCost::default() };
    Some(PlannedJob { task: Task::Survey(runs.iter().copied().collect()), cost, runs })
}

/// The job that finds the dead parts of the first runs of `queue`, which it takes from there.
pub(super) fn plan_search(context: &mut Context<'_>, queue: &mut BTreeSet<u64>) -> Option<PlannedJob> {
    let partitions = context.shard.partitions();
    let mut runs = BTreeSet::new();
    let mut parts = 0;
    while runs.len() < RUNS_PER_JOB
        && parts < MAX_JOB_PARTS
        && let Some(run) = queue.pop_first()
    {
        if context.runs.losses.contains_key(&run) && !context.runs.is_damaged(PartPlace::metadata(run)) {
            parts += partitions.run(run).map_or(0, |live| live.parts);
            runs.insert(run);
        }
    }
    if runs.is_empty() || !context.can_claim(&runs) {
        queue.extend(runs);
        return None;
    }
    let places = |run: &u64| (*run, partitions.parts_of_run(*run).map(|(_, part)| part.data).collect());
    let live: BTreeMap<u64, BTreeSet<u64>> = runs.iter().map(places).collect();
    let cost = JobCost { requests: 3 * runs.len() as u64, ..JobCost::default() };
    Some(PlannedJob { task: Task::FindDeadParts(live), cost, runs })
}

/// Punches the ranges that a search has found, except those that are holes already.
pub(super) fn punch(shard: &Shard, runs: &mut RunTable, dead: DeadRanges, actions: &mut Vec<Action>) {
    let Some(state) = runs.get_mut(dead.run) else { return };
    for range in &dead.ranges {
        if state.holes.binary_search_by_key(&(range.start, range.end), |hole| (hole.start, hole.end)).is_err()
        {
            actions.push(Action::Punch(dead.run, range.clone()));
        }
    }
    state.holes = dead.ranges;
    // Parts that died during the search are still in the file.
    if shard.partitions().run(dead.run).is_some_and(|live| live.parts == dead.live_parts) {
        runs.losses.remove(&dead.run);
    }
}
