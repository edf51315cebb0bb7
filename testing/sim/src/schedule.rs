//! Decides which of several nodes on one bucket runs next. A node may pause before and after each request to the
//! bucket, and the other nodes then run for any time.

use crate::lock::hold;
use crate::random::Random;
use ottla_bucket::{Clock, MemoryBucket};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::ops::Range;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex};

/// How many turns the leader takes while a node pauses in front of a slot. They suffice to delete that slot.
const LEADER_TURNS: Range<u64> = 3..12;

/// The nodes of a simulation, and the state of the scheduler.
pub(crate) struct Schedule<N> {
    bucket: MemoryBucket,
    /// A node is locked while it runs or pauses. None stands for a process that has ended.
    nodes: Vec<Mutex<Option<N>>>,
    random: Mutex<Random>,
    pauses_per_mille: u64,
    /// The probability that only leaders run during a pause in front of a slot.
    leader_pauses_per_mille: u64,
    steps: AtomicU64,
    lines: Mutex<Vec<String>>,
}

impl<N> Schedule<N> {
    pub(crate) fn new(bucket: MemoryBucket, nodes: u64, mut random: Random) -> Schedule<N> {
        Schedule {
            bucket,
            nodes: (0..nodes).map(|_| Mutex::default()).collect(),
            pauses_per_mille: random.pick(&[5, 20, 60]),
            leader_pauses_per_mille: random.pick(&[0, 10, 40]),
            random: random.into(),
            steps: AtomicU64::new(0),
            lines: Mutex::default(),
        }
    }

    pub(crate) fn random(&self, range: Range<u64>) -> u64 {
        hold(&self.random).within(range)
    }

    /// Removes the nodes that still run.
    pub(crate) fn take_nodes(&self) -> Vec<N> {
        self.nodes.iter().filter_map(|node| hold(node).take()).collect()
    }

    /// Every step and request so far, and their hash.
    pub(crate) fn take_trace(&self) -> (Vec<String>, u64) {
        let lines = std::mem::take(&mut *hold(&self.lines));
        let mut hasher = DefaultHasher::new();
        lines.hash(&mut hasher);
        (lines, hasher.finish())
    }
}

/// A simulation of several nodes.
pub(crate) trait Scheduled: Send + Sync + Sized + 'static {
    type Node;
    /// The steps of all nodes together.
    const STEPS: u64;
    /// The number of actions that a step chooses from.
    const ACTIONS: u64;
    /// The actions with which a leader writes, takes snapshots and deletes, and does not fail.
    const PROGRESS_ACTIONS: Range<u64>;

    fn schedule(&self) -> &Schedule<Self::Node>;

    /// Whether the node believes that it leads.
    fn leads(node: &Self::Node) -> bool;

    /// Runs one action, or starts a process if there is none. Returns none if the process ends.
    fn step(self: &Arc<Self>, node: Option<Self::Node>, action: u64, step: u64) -> Option<Self::Node>;

    /// Runs all steps.
    fn run_nodes(self: &Arc<Self>) {
        while self.schedule().steps.load(Relaxed) < Self::STEPS {
            run_a_node(self);
        }
    }

    /// A connection to the bucket whose requests may pause.
    fn connect(self: &Arc<Self>) -> MemoryBucket {
        let world = Arc::clone(self);
        self.schedule().bucket.connect(move |key| pause(&world, key))
    }
}

fn run_a_node<W: Scheduled>(world: &Arc<W>) {
    let schedule = world.schedule();
    take_turn(world, schedule.random(0..schedule.nodes.len() as u64) as usize, 0..W::ACTIONS);
}

/// Lets a node take some steps, unless it is paused.
fn take_turn<W: Scheduled>(world: &Arc<W>, number: usize, actions: Range<u64>) {
    let schedule = world.schedule();
    let Ok(mut node) = schedule.nodes[number].try_lock() else { return };
    for _ in 0..schedule.random(1..14) {
        let action = schedule.random(actions.clone());
        let step = schedule.steps.fetch_add(1, Relaxed) + 1;
        let line = format!("{:?}: step {step}, node {number}, action {action}", schedule.bucket.now());
        hold(&schedule.lines).push(line);
        *node = world.step(node.take(), action, step);
    }
}

fn pause<W: Scheduled>(world: &Arc<W>, key: &str) {
    let schedule = world.schedule();
    hold(&schedule.lines).push(format!("  {key}"));
    if schedule.steps.load(Relaxed) >= W::STEPS {
        return;
    }
    if schedule.random(0..1000) < schedule.pauses_per_mille {
        (0..schedule.random(1..7)).for_each(|_| run_a_node(world));
    } else if key.starts_with("log/") && schedule.random(0..1000) < schedule.leader_pauses_per_mille {
        // A seal becomes void only if no other node takes over meanwhile, which random turns rarely allow.
        let leads =
            |node: &Mutex<Option<W::Node>>| node.try_lock().is_ok_and(|node| node.iter().any(W::leads));
        for number in 0..schedule.nodes.len() {
            let turns = (0..schedule.random(LEADER_TURNS)).take_while(|_| leads(&schedule.nodes[number]));
            turns.for_each(|_| take_turn(world, number, W::PROGRESS_ACTIONS));
        }
    }
}
