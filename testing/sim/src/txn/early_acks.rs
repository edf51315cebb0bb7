//! What a producer may expect of a broker that acknowledges the steps of transactions early.
//!
//! While the leader and its witness never fail together, it may expect all that it can without the setting: no commit
//! is refused, and each acknowledged record keeps its offset. Otherwise the checker still demands whole transactions.

use super::{Producer, Trouble};
use crate::client::{Care, Client, PATIENCE};
use crate::crash_points::CrashPoint;
use crate::world::{World, count, rest};
use ottla_checker::{OpId, Value};
use ottla_wire::messages::{AddOffsetsToTxnRequest, ApiVersionsRequest};
use std::sync::Arc;

#[derive(Default)]
pub(super) struct EarlyAcks {
    /// Only such a producer may lose acknowledged records.
    pub(super) has_sent_offsets: bool,
    /// Offsets that are certain only once their transaction has committed.
    provisional: Vec<(OpId, Value, i64)>,
}

impl Producer {
    fn may_lose_steps(&self) -> bool {
        self.client.world.plan.may_lose_steps() && self.early.has_sent_offsets
    }

    /// Notes where records have landed.
    pub(super) fn note_offsets(&mut self, op: OpId, offsets: Vec<(Value, i64)>) {
        self.early.provisional.extend(offsets.into_iter().map(|(value, offset)| (op, value, offset)));
        if !self.may_lose_steps() {
            self.early.confirm(&self.client.world);
        }
    }

    /// Half of the producers of transaction version 1 present themselves as Java 3, and the others as librdkafka.
    pub(super) fn is_java_3(&self) -> bool {
        let plan = &self.client.world.plan;
        // The lowest bit of the seed decides which crashes occur.
        let number = plan.seed / 2 + self.id.bytes().map(u64::from).sum::<u64>();
        plan.has_early_acks() && !self.second && number.is_multiple_of(2)
    }

    /// The broker grants permits only to the libraries that it knows.
    pub(super) async fn name_library(&mut self) {
        if !self.client.world.plan.has_early_acks() {
            return;
        }
        let (name, version) = match (self.second, self.is_java_3()) {
            (true, _) => ("apache-kafka-java", "4.4.0"),
            (false, true) => ("apache-kafka-java", "3.9.1"),
            (false, false) => ("librdkafka", "2.16.0"),
        };
        let request = ApiVersionsRequest {
            client_software_name: name.into(),
            client_software_version: version.into(),
            ..Default::default()
        };
        // After a lost connection the commit comes from an unknown library, which is worth testing too.
        let _ = self.client.ask(&request, 3, Care::Strict, PATIENCE).await;
    }

    /// Call this just before a commit is sent.
    pub(super) fn announce_commit(&self) {
        if !self.second && self.may_lose_steps() {
            let point = if self.is_java_3() { CrashPoint::JavaCommit } else { CrashPoint::LibrdkafkaCommit };
            self.client.world.crash_points.reach(point);
        }
    }

    /// Sometimes ignores the response to a commit at version 1, and waits before the retry. The network alone rarely
    /// puts a crash between the two, where the retry looks like the commit of a lost transaction.
    pub(super) async fn misses_commit_response(&mut self) -> bool {
        if self.second || !self.may_lose_steps() {
            return false;
        }
        let world = Arc::clone(&self.client.world);
        let points = &world.crash_points;
        if points.is_awaited(CrashPoint::LateStep) || self.client.random.per_mille(15) {
            self.deliver_late_step().await;
            // The step matters only if it becomes durable.
            rest(&mut self.client.random, 500).await;
            points.reach(CrashPoint::LateStep);
        } else if points.is_awaited(CrashPoint::MissedResponse) || self.client.random.per_mille(35) {
            points.reach(CrashPoint::MissedResponse);
        } else {
            return false;
        }
        rest(&mut self.client.random, 2500).await;
        true
    }

    /// A step of the committed transaction arrives once more, on a connection that the producer has given up.
    async fn deliver_late_step(&mut self) {
        let name = format!("{} (late)", self.client.name);
        let mut abandoned = Client::new(&self.client.world, name, self.client.random.fork());
        let request = AddOffsetsToTxnRequest {
            transactional_id: self.id.as_str().into(),
            producer_id: self.producer,
            producer_epoch: self.epoch,
            group_id: "late".into(),
            ..Default::default()
        };
        let _ = abandoned.ask(&request, 3, Care::Strict, PATIENCE).await;
    }

    /// Whether a whole transaction may be lost, so that the end of one is fenced. That must not happen to Java.
    pub(super) fn may_be_in_doubt(&self) -> bool {
        self.may_lose_steps() && !self.second && !self.is_java_3()
    }

    /// Judges a commit that was refused because steps may have been lost.
    pub(super) fn lose_steps(&mut self) -> Trouble {
        let world = &self.client.world;
        count(&world.figures.refused_commits);
        if !self.may_lose_steps() {
            world.find(format!("{}: a commit is refused although no step can be lost", self.client.name));
        }
        Trouble::Abort
    }
}

impl EarlyAcks {
    pub(super) fn forget_transaction(&mut self) {
        self.provisional.clear();
    }

    pub(super) fn confirm(&mut self, world: &World) {
        let mut history = world.history();
        self.provisional.drain(..).for_each(|(op, value, offset)| history.ack(op, value, offset));
    }
}
