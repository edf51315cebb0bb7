//! The faults of nodes: overlapping ones at random times, or one at a time with a check of progress during each.

use super::node::Order;
use super::progress::Probes;
use crate::network::Network;
use crate::plan::NODES;
use crate::random::Random;
use crate::world::{World, count, rest};
use std::sync::Arc;
use tokio::sync::mpsc::UnboundedSender;

/// The number of faults in a run that has one at a time.
const SINGLE_EVENTS: usize = 3;

#[derive(Clone, Copy, Debug)]
enum Fault {
    Process(Order),
    /// The node reaches no other node.
    Isolation,
    /// Its connections to other nodes are reset once.
    Reset,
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
            let (node, _) = self.strike(&mut random);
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
            let (node, fault) = self.strike(random);
            probes.check(Some(node), &format!("{fault:?} of node {node}")).await;
            self.recover(node);
            probes.check(None, &format!("the end of {fault:?} of node {node}")).await;
        }
    }

    /// Most faults strike the leader.
    fn strike(&self, random: &mut Random) -> (usize, Fault) {
        let leader = (0..NODES).find(|node| self.network.leads(*node)).filter(|_| random.per_mille(600));
        let node = leader.unwrap_or_else(|| random.within(0..NODES as u64) as usize);
        let crash = Order::CrashAfter(random.within(1..6) as u32);
        let fault = match random.within(0..8) {
            0 => Fault::Isolation,
            1 | 2 => Fault::Reset,
            _ => {
                Fault::Process(random.pick(&[Order::Kill, Order::Stop, crash, Order::Freeze, Order::Freeze]))
            }
        };
        self.world.say(format_args!("node {node}: {fault:?}"));
        count(&self.world.figures.node_faults);
        match fault {
            Fault::Process(order) => self.order(node, order),
            Fault::Isolation => self.network.set_isolated(node, true),
            Fault::Reset => self.network.cut_peers(node),
        }
        (node, fault)
    }

    /// Ends all faults of a node.
    pub(super) fn recover(&self, node: usize) {
        self.world.say(format_args!("node {node}: recovers"));
        self.network.set_isolated(node, false);
        self.order(node, Order::Recover);
    }

    fn order(&self, node: usize, order: Order) {
        self.network.set_frozen(node, matches!(order, Order::Freeze));
        // A node that has panicked takes no orders, and is reported at the end.
        let _ = self.orders[node].send(order);
    }
}
