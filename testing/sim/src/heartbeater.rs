//! A member of a consumer group or a streams group, which receives partitions of the topic "in" by its heartbeats.

use crate::client::{Care, Client, PATIENCE};
use crate::lock::hold;
use crate::place::{IN, TOPICS};
use crate::plan::{Protocol, SESSION};
use ottla_checker::ownership::Heartbeat;
use ottla_wire::messages::consumer_group_heartbeat_request::TopicPartitions;
use ottla_wire::messages::streams_group_heartbeat_request::{Subtopology, TaskIds, Topology};
use ottla_wire::messages::{ConsumerGroupHeartbeatRequest, StreamsGroupHeartbeatRequest};
use ottla_wire::{ErrorCode, Numbers, Text};
use std::collections::BTreeMap;

/// The error code, the member epoch, and the assignment if the response has one.
type HeartbeatResult = (i16, i32, Option<Vec<i32>>);

pub(crate) struct Heartbeater {
    pub(crate) group: String,
    instance: Option<Text>,
    protocol: Protocol,
    pub(crate) id: String,
    /// 0 while it is no member.
    pub(crate) epoch: i32,
    /// The partitions that it has not revoked, each with the time at which it received it.
    pub(crate) owned: BTreeMap<i32, u64>,
    assigned: Vec<i32>,
    /// Heartbeats without a response since the last one with.
    unanswered: u32,
}

impl Heartbeater {
    pub(crate) fn new(group: &str, instance: Option<Text>, protocol: Protocol) -> Heartbeater {
        Heartbeater {
            group: group.to_owned(),
            instance,
            protocol,
            id: String::new(),
            epoch: 0,
            owned: BTreeMap::new(),
            assigned: Vec::new(),
            unanswered: 0,
        }
    }

    /// Joins, or sends a heartbeat, and takes new partitions.
    pub(crate) async fn beat(&mut self, client: &mut Client) {
        let world = client.world.clone();
        if self.id.is_empty() {
            self.id = format!("{}-{}", client.name, world.fresh());
        }
        let sent = world.stamp();
        let Some((code, epoch, assigned)) = self.send(client).await else {
            self.unanswered += 1;
            return;
        };
        if code == ErrorCode::FENCED_MEMBER_EPOCH.0 && self.unanswered == 0 {
            world.find(format!(
                "{} is fenced at epoch {}, which the broker has given it",
                self.id, self.epoch
            ));
        }
        if code != 0 {
            return self.reset();
        }
        let group = self.group.clone();
        let member = self.id.clone();
        hold(&world.heartbeats).push(Heartbeat {
            group,
            member,
            sent,
            epochs: (self.epoch, epoch),
            owned: self.owned.clone(),
        });
        self.epoch = epoch;
        self.unanswered = 0;
        if let Some(assigned) = assigned {
            self.assigned = assigned;
        }
        for partition in &self.assigned {
            self.owned.entry(*partition).or_insert_with(|| world.stamp());
        }
    }

    /// Releases the partitions that are no longer assigned, and returns them.
    pub(crate) fn revoke(&mut self) -> Vec<i32> {
        self.owned
            .extract_if(.., |partition, _| !self.assigned.contains(partition))
            .map(|(partition, _)| partition)
            .collect()
    }

    pub(crate) async fn leave(&mut self, client: &mut Client) {
        self.epoch = if self.instance.is_some() { -2 } else { -1 };
        // If the request fails, the session times out.
        self.send(client).await;
        self.reset();
    }

    fn reset(&mut self) {
        *self = Heartbeater::new(&self.group, self.instance.take(), self.protocol);
    }

    /// A heartbeat must not arrive late: an old list of partitions would confirm a newer revocation.
    async fn send(&self, client: &mut Client) -> Option<HeartbeatResult> {
        let owned = (!self.owned.is_empty()).then(|| self.owned.keys().copied().collect());
        match self.protocol {
            Protocol::Streams => self.send_as_stream_thread(client, owned).await,
            Protocol::Classic | Protocol::Consumer => self.send_as_consumer(client, owned).await,
        }
    }

    async fn send_as_consumer(
        &self,
        client: &mut Client,
        owned: Option<Numbers<i32>>,
    ) -> Option<HeartbeatResult> {
        let owned = owned.map(|partitions| TopicPartitions {
            topic_id: client.world.topic_id(IN),
            partitions,
            ..Default::default()
        });
        let is_full = self.epoch == 0 || self.unanswered > 0;
        let request = ConsumerGroupHeartbeatRequest {
            group_id: self.group.as_str().into(),
            member_id: self.id.as_str().into(),
            member_epoch: self.epoch,
            instance_id: self.instance.clone(),
            rebalance_timeout_ms: if is_full { SESSION as i32 } else { -1 },
            subscribed_topic_names: is_full.then(|| vec![TOPICS[IN].into()]),
            server_assignor: is_full.then(|| client.random.pick(&["uniform", "range"]).into()),
            topic_partitions: (is_full || client.random.per_mille(700)).then(|| Vec::from_iter(owned)),
            ..Default::default()
        };
        let response = client.ask(&request, 1, Care::Strict, PATIENCE).await.ok()?;
        let assigned = response
            .assignment
            .map(|all| all.topic_partitions.iter().flat_map(|topic| &topic.partitions).collect());
        Some((response.error_code, response.member_epoch, assigned))
    }

    async fn send_as_stream_thread(
        &self,
        client: &mut Client,
        owned: Option<Numbers<i32>>,
    ) -> Option<HeartbeatResult> {
        let owned = owned.map(|partitions| TaskIds { partitions, ..Default::default() });
        let subtopologies =
            vec![Subtopology { source_topics: vec![TOPICS[IN].into()], ..Default::default() }];
        let lists_tasks = self.epoch == 0 || self.unanswered > 0 || client.random.per_mille(700);
        let request = StreamsGroupHeartbeatRequest {
            group_id: self.group.as_str().into(),
            member_id: self.id.as_str().into(),
            member_epoch: self.epoch,
            instance_id: self.instance.clone(),
            rebalance_timeout_ms: SESSION as i32,
            topology: (self.epoch == 0).then(|| Topology { subtopologies, ..Default::default() }),
            process_id: (self.epoch == 0).then(|| client.random.pick(&["p", "q"]).into()),
            active_tasks: lists_tasks.then(|| Vec::from_iter(owned)),
            standby_tasks: lists_tasks.then(Vec::new),
            warmup_tasks: lists_tasks.then(Vec::new),
            ..Default::default()
        };
        let response = client.ask(&request, 1, Care::Strict, PATIENCE).await.ok()?;
        let assigned =
            response.active_tasks.map(|all| all.iter().flat_map(|tasks| &tasks.partitions).collect());
        Some((response.error_code, response.member_epoch, assigned))
    }
}
