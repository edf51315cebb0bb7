//! Faults that aim at early acknowledgements: of the leader while it has a witness, of the witness, and of both.

use super::events::{Cluster, Fault};
use super::node::Order;
use crate::crash_points::CrashPoint;
use crate::plan::NODES;
use crate::random::Random;
use crate::world::rest;
use std::time::Duration;
use tokio::time::sleep;

/// After this time, the leader has noticed the loss of a witness, and its dismissal is durable.
const SETTLING_TIME: Duration = Duration::from_millis(2500);
/// Long enough for a takeover, and too short for a replica without a session to yield.
const TAKEOVER_TIME: Duration = Duration::from_secs(4);
/// A run may have no producer that can reach a crash point.
const CRASH_POINT_TIME: Duration = Duration::from_millis(1500);

/// The nodes by their parts.
#[derive(Clone, Copy)]
struct Cast {
    leader: usize,
    witness: usize,
    other: usize,
}

impl Cluster {
    /// Runs until it is aborted. Each event begins in a complete cluster that has a witness.
    pub(super) async fn witness_events(self, mut random: Random) {
        loop {
            sleep(SETTLING_TIME).await;
            rest(&mut random, 1000).await;
            self.await_moment(&mut random).await;
            let Some(cast) = self.cast() else { continue };
            match random.within(0..7) {
                0..=3 if self.world.plan.may_lose_steps() => self.lose_both(cast, &mut random).await,
                0 | 1 => self.crash_two_leaders_in_a_row(cast, &mut random).await,
                6 => self.stall_witness_as_leader(cast).await,
                2 => {
                    self.strike(cast.leader, Fault::Process(Order::Kill));
                    rest(&mut random, 5000).await;
                }
                _ => {
                    let (node, fault) = self.choose(&mut random);
                    self.strike(node, fault);
                    rest(&mut random, 5000).await;
                }
            }
            for node in 0..NODES {
                self.recover(node);
            }
        }
    }

    /// Usually returns at a moment at which a crash can do harm.
    async fn await_moment(&self, random: &mut Random) {
        if self.world.plan.may_lose_steps() && random.per_mille(600) {
            let point = random.pick(&CrashPoint::ALL);
            if self.world.crash_points.wait_for(point, CRASH_POINT_TIME).await {
                return;
            }
        }
        if random.per_mille(850) {
            self.await_early_ack().await;
        }
    }

    /// Returns right after the leader has acknowledged a step that is not durable, or after five seconds.
    async fn await_early_ack(&self) {
        let count = || self.network.early_acks(self.leader()?);
        let before = count();
        for _ in 0..5000 {
            sleep(Duration::from_millis(1)).await;
            if count() != before {
                return;
            }
        }
    }

    fn cast(&self) -> Option<Cast> {
        let leader = self.leader().filter(|_| self.network.is_complete())?;
        let witness = self.network.witness_of(leader)?;
        let other = (0..NODES).find(|node| ![leader, witness].contains(node))?;
        Some(Cast { leader, witness, other })
    }

    /// The third node takes over, and crashes before or after the recalled records are durable.
    async fn crash_two_leaders_in_a_row(&self, cast: Cast, random: &mut Random) {
        self.strike(cast.other, Fault::Process(Order::CrashAsLeader(random.within(0..3) as u32)));
        self.strike(cast.witness, Fault::Process(Order::LoseStores));
        self.strike(cast.leader, Fault::Process(Order::Kill));
        sleep(TAKEOVER_TIME).await;
    }

    /// The witness takes over, but its writes stall. The third node must recall a process that has no role yet.
    async fn stall_witness_as_leader(&self, cast: Cast) {
        self.strike(cast.other, Fault::Process(Order::Freeze));
        self.strike(cast.witness, Fault::Process(Order::StallAsLeader));
        self.strike(cast.leader, Fault::Process(Order::Kill));
        sleep(TAKEOVER_TIME).await;
        self.recover(cast.other);
        sleep(2 * TAKEOVER_TIME).await;
    }

    async fn lose_both(&self, cast: Cast, random: &mut Random) {
        let crash = Fault::Process(Order::Kill);
        self.strike(cast.leader, random.pick(&[crash, crash, Fault::Process(Order::Freeze)]));
        self.strike(cast.witness, random.pick(&[crash, crash, crash, Fault::Isolation]));
        if random.per_mille(300) {
            self.strike(cast.other, crash);
        }
        let longest = random.pick(&[500, 500, 12_000]);
        rest(random, longest).await;
    }
}
