//! The faults of nodes: overlapping ones at random times, or one at a time with a check of progress during each.

use super::node::Order;
use super::progress::Probes;
use crate::network::Network;
use crate::plan::NODES;
use crate::random::Random;
use crate::world::{World, count, rest};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use tokio::sync::mpsc::UnboundedSender;
use tokio::time::sleep;

/// The number of faults in a run that has one at a time.
const SINGLE_EVENTS: usize = 3;

/// How long a node may take to act on its own fault, and how long a shared one is watched.
const REACTION_TIME: Duration = Duration::from_secs(20);
const TINY_TAIL_BATCHES: u64 = 10;
const DAY_MILLIS: i64 = 86_400_000;

#[derive(Clone, Copy, Debug)]
pub(super) enum Fault {
    Process(Order),
    /// Nothing passes between the node and the others.
    Isolation,
    /// What it sends to the others is lost.
    Mute,
    /// What they send to it is lost.
    Deaf,
    /// Nothing passes between the node and this one.
    CutFrom(usize),
    /// Its connections to other nodes are reset once.
    Reset,
}

fn others(node: usize) -> impl Iterator<Item = usize> {
    (0..NODES).filter(move |other| *other != node)
}

/// What injects the faults.
#[derive(Clone)]
pub(super) struct Cluster {
    pub(super) world: Arc<World>,
    pub(super) network: Arc<Network>,
    /// By node.
    pub(super) orders: Vec<UnboundedSender<Order>>,
}

impl Cluster {
    /// Runs until it is aborted.
    pub(super) async fn random_events(self, mut random: Random) {
        let Some(every) = self.world.plan.faults.machine else { return };
        loop {
            rest(&mut random, 2 * every).await;
            let (node, mut fault) = self.choose(&mut random);
            // Which node stops serving then depends on who leads, so a check of progress could not name it.
            if random.per_mille(100) {
                fault = Fault::CutFrom((node + random.within(1..NODES as u64) as usize) % NODES);
            }
            self.strike(node, fault);
            let longest = random.pick(&[500, 5000, 15_000]);
            rest(&mut random, longest).await;
            self.recover(node);
        }
    }

    /// A fault lasts until the other nodes have served, so that no later event can end a stall.
    pub(super) async fn single_events(&self, probes: &mut Probes, random: &mut Random) {
        for _ in 0..SINGLE_EVENTS {
            rest(random, 3000).await;
            // A replica that has fallen behind starts again. That would be a second fault: an isolated leader of only
            // two nodes does not hand over.
            if !self.network.is_complete() {
                probes.check(None, "the restart of a node").await;
            }
            match (random.within(0..10), self.leader()) {
                (0, Some(leader)) => self.let_an_isolated_node_take_over(leader, probes).await,
                (1, Some(_)) => self.isolate_all_nodes(probes).await,
                _ => self.single_fault(probes, random).await,
            }
        }
    }

    async fn single_fault(&self, probes: &mut Probes, random: &mut Random) {
        let (node, fault) = self.choose(random);
        self.strike(node, fault);
        // A slow leader keeps its role, and needs up to half a minute per flush. If a flush makes room for only a few
        // batches, the other clients take it all.
        let is_slow_leader = matches!(fault, Fault::Process(Order::SlowDown)) && self.network.leads(node);
        if is_slow_leader && self.world.plan.tail_batches <= TINY_TAIL_BATCHES {
            sleep(REACTION_TIME).await;
        } else {
            probes.check(Some(node), &format!("{fault:?} of node {node}")).await;
        }
        match fault {
            Fault::Process(Order::LoseStores) => {
                self.expect(&format!("node {node} keeps its clients without the stores"), || {
                    !self.network.serves_clients(node)
                })
                .await;
            }
            Fault::Process(Order::JumpClock(_)) => {
                self.expect(&format!("node {node} keeps leading with a wrong clock"), || {
                    !self.network.leads(node)
                })
                .await;
            }
            _ => {}
        }
        self.recover(node);
        probes.check(None, &format!("the end of {fault:?} of node {node}")).await;
    }

    /// The leader restarts while one replica is isolated, and the other one is too slow to claim the log first.
    async fn let_an_isolated_node_take_over(&self, leader: usize, probes: &mut Probes) {
        let [isolated, slow] = [1, 2].map(|step| (leader + step) % NODES);
        self.strike(isolated, Fault::Isolation);
        sleep(Duration::from_secs(12)).await;
        self.strike(slow, Fault::Process(Order::Freeze));
        self.strike(leader, Fault::Process(Order::Stop));
        sleep(Duration::from_secs(4)).await;
        [slow, leader].into_iter().for_each(|node| self.order(node, Order::Recover));
        probes.check(Some(isolated), &format!("a takeover by the isolated node {isolated}")).await;
        self.recover(isolated);
        probes.check(None, &format!("the end of the isolation of node {isolated}")).await;
    }

    /// No node is better off than the leader, so none should replace it.
    async fn isolate_all_nodes(&self, probes: &mut Probes) {
        (0..NODES).for_each(|node| self.strike(node, Fault::Isolation));
        let before = self.world.figures.handovers.load(Relaxed);
        sleep(REACTION_TIME).await;
        if self.world.figures.handovers.load(Relaxed) > before {
            self.world.find("rotation: a leader has yielded to nodes that share its fault".to_owned());
        }
        (0..NODES).for_each(|node| self.recover(node));
        probes.check(None, "the isolation of all nodes").await;
    }

    async fn expect(&self, otherwise: &str, holds: impl Fn() -> bool) {
        for _ in 0..REACTION_TIME.as_secs() {
            if holds() {
                return;
            }
            sleep(Duration::from_secs(1)).await;
        }
        self.world.find(format!("stall: {otherwise}"));
    }

    pub(super) fn leader(&self) -> Option<usize> {
        (0..NODES).find(|node| self.network.leads(*node))
    }

    /// Most faults strike the leader.
    pub(super) fn choose(&self, random: &mut Random) -> (usize, Fault) {
        let leader = self.leader().filter(|_| random.per_mille(600));
        let node = leader.unwrap_or_else(|| random.within(0..NODES as u64) as usize);
        let crash = Order::CrashAfter(random.within(1..6) as u32);
        let jump = Order::JumpClock(random.pick(&[8 * DAY_MILLIS, 600_000, -DAY_MILLIS]));
        let fault = match random.within(0..12) {
            0 | 1 => random.pick(&[Fault::Isolation, Fault::Mute, Fault::Deaf]),
            2 | 3 => Fault::Reset,
            4..=6 => Fault::Process(random.pick(&[Order::SlowDown, Order::LoseStores, jump])),
            _ => {
                Fault::Process(random.pick(&[Order::Kill, Order::Stop, crash, Order::Freeze, Order::Freeze]))
            }
        };
        (node, fault)
    }

    pub(super) fn strike(&self, node: usize, fault: Fault) {
        self.world.say(format_args!("node {node}: {fault:?}"));
        count(&self.world.figures.node_faults);
        match fault {
            Fault::Process(order) => self.order(node, order),
            Fault::Isolation => {
                self.network.cut(others(node).flat_map(|other| [(node, other), (other, node)]))
            }
            Fault::Mute => self.network.cut(others(node).map(|other| (node, other))),
            Fault::Deaf => self.network.cut(others(node).map(|other| (other, node))),
            Fault::CutFrom(other) => self.network.cut([(node, other), (other, node)]),
            Fault::Reset => self.network.reset_peers(node),
        }
    }

    /// Ends all faults of a node.
    pub(super) fn recover(&self, node: usize) {
        self.world.say(format_args!("node {node}: recovers"));
        self.network.heal(node);
        self.order(node, Order::Recover);
    }

    fn order(&self, node: usize, order: Order) {
        self.network.set_frozen(node, matches!(order, Order::Freeze));
        // A node that has panicked takes no orders, and is reported at the end.
        let _ = self.orders[node].send(order);
    }
}
