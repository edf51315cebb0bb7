//! A consumer group (KIP-848) of 1,000 members and 10,000 partitions.

use super::{Client, TOPIC, no_error};
use ottla_wire::messages::alter_configs_request::{AlterConfigsResource, AlterableConfig};
use ottla_wire::messages::{AlterConfigsRequest, ConsumerGroupHeartbeatRequest};

const MEMBERS: usize = 1000;
const PARTITIONS: i32 = 10_000;
const GROUP: &str = "counted";

impl Client {
    /// One time is a heartbeat of a stable member, or a rebalance: a member joins and every member sends a heartbeat.
    pub(super) async fn consumer_group(&mut self, rebalances: bool, times: usize) -> Result<(), String> {
        self.create_topic(PARTITIONS).await?;
        // The clock stands still, so these joins compute no assignment before the interval is 0.
        let mut epochs = vec![0; MEMBERS];
        self.heartbeats(&mut epochs, true).await?;
        let interval = AlterableConfig {
            name: "consumer.assignment.interval.ms".into(),
            value: Some("0".into()),
            ..Default::default()
        };
        let group = AlterConfigsResource {
            resource_type: 32,
            resource_name: GROUP.into(),
            configs: vec![interval],
            ..Default::default()
        };
        self.call(&AlterConfigsRequest { resources: vec![group], ..Default::default() }, 2).await?;
        self.heartbeats(&mut epochs, true).await?;
        if !rebalances {
            for member in (0..MEMBERS).cycle().take(times) {
                self.heartbeat(member, epochs[member], false).await?;
            }
            return Ok(());
        }
        for _ in 0..times {
            let epoch = self.heartbeat(epochs.len(), 0, true).await?;
            epochs.push(epoch);
            self.heartbeats(&mut epochs, true).await?;
            if epochs.iter().any(|other| *other != epoch) {
                return Err("a member has not reached the new epoch".to_owned());
            }
        }
        Ok(())
    }

    async fn heartbeats(&mut self, epochs: &mut [i32], confirms: bool) -> Result<(), String> {
        for (member, epoch) in epochs.iter_mut().enumerate() {
            *epoch = self.heartbeat(member, *epoch, confirms).await?;
        }
        Ok(())
    }

    /// Returns the member's new epoch. A member that `confirms` lists no partitions, so it has none to revoke.
    async fn heartbeat(&mut self, member: usize, member_epoch: i32, confirms: bool) -> Result<i32, String> {
        let request = ConsumerGroupHeartbeatRequest {
            group_id: GROUP.into(),
            member_id: format!("member-{member}").into(),
            member_epoch,
            rebalance_timeout_ms: if member_epoch == 0 { 60_000 } else { -1 },
            subscribed_topic_names: (member_epoch == 0).then(|| vec![TOPIC.into()]),
            topic_partitions: confirms.then(Vec::new),
            ..Default::default()
        };
        let response = self.call(&request, 1).await?;
        no_error("ConsumerGroupHeartbeat", std::iter::once(response.error_code))?;
        Ok(response.member_epoch)
    }
}
