//! What a producer may expect of a broker that acknowledges the steps of transactions early.

use super::{Producer, Trouble};
use crate::client::{Care, PATIENCE};
use crate::world::{World, count};
use ottla_checker::{OpId, Value};
use ottla_wire::messages::ApiVersionsRequest;
use std::sync::atomic::Ordering::Relaxed;

#[derive(Default)]
pub(super) struct EarlyAcks {
    /// Only such a producer may lose acknowledged records.
    pub(super) has_sent_offsets: bool,
    /// Offsets that are certain only once their transaction has committed.
    provisional: Vec<(OpId, Value, i64)>,
    /// The crashes of the broker before the last successful commit was sent.
    crashes_before_commit: u64,
}

impl Producer {
    /// Notes where records have landed.
    pub(super) fn note_offsets(&mut self, op: OpId, offsets: Vec<(Value, i64)>) {
        let world = &self.client.world;
        self.early.provisional.extend(offsets.into_iter().map(|(value, offset)| (op, value, offset)));
        if !(world.plan.has_early_acks() && self.early.has_sent_offsets) {
            self.early.confirm(world);
        }
    }

    /// At transaction version 1, the broker grants permits only to the libraries that it knows.
    pub(super) async fn name_library(&mut self) {
        if self.client.world.plan.has_early_acks() && !self.second {
            let request = ApiVersionsRequest {
                client_software_name: "librdkafka".into(),
                client_software_version: "2.16.0".into(),
                ..Default::default()
            };
            // After a lost connection the commit comes from an unknown library, which is worth testing too.
            let _ = self.client.ask(&request, 3, Care::Strict, PATIENCE).await;
        }
    }

    /// Whether every node that has heard of the last transaction may be gone or cut off. A commit is then fenced.
    pub(super) fn may_be_in_doubt(&self) -> bool {
        let plan = &self.client.world.plan;
        let has_overlapping_faults = plan.cluster.as_ref().is_some_and(|cluster| !cluster.has_single_events);
        plan.has_early_acks()
            && !plan.has_wal()
            && has_overlapping_faults
            && !self.second
            && self.early.has_sent_offsets
    }

    /// Judges a commit that was refused because steps may have been lost.
    pub(super) fn lose_steps(&mut self) -> Trouble {
        let world = &self.client.world;
        count(&world.figures.refused_commits);
        let may_have_crashed =
            world.network.is_some() || world.figures.crashes.load(Relaxed) > self.early.crashes_before_commit;
        if !(world.plan.has_early_acks() && self.early.has_sent_offsets && may_have_crashed) {
            world.find(format!("{}: a commit is refused although no step can be lost", self.client.name));
        }
        Trouble::Abort
    }
}

impl EarlyAcks {
    /// `crashes` is their number when the commit was first sent.
    pub(super) fn commit(&mut self, world: &World, crashes: u64) {
        self.crashes_before_commit = crashes;
        self.confirm(world);
    }

    pub(super) fn forget_transaction(&mut self) {
        self.provisional.clear();
    }

    fn confirm(&mut self, world: &World) {
        let mut history = world.history();
        self.provisional.drain(..).for_each(|(op, value, offset)| history.ack(op, value, offset));
    }
}
