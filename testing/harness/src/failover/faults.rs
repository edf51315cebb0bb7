//! What happens to the nodes.

use crate::launch::{Node, cluster};
use ottla_client::BlockingConnection;
use ottla_wire::messages::CreateTopicsRequest;
use ottla_wire::messages::create_topics_request::{CreatableReplicaAssignment, CreatableTopic};
use std::fmt;
use std::thread::sleep;
use std::time::Duration;

const RESTART_DELAY: Duration = Duration::from_secs(2);
/// Longer than a pause that passes the test, so that a client cannot pass by waiting for the node.
const RETURN_DELAY: Duration = Duration::from_secs(20);
/// The time that clients get between two earlier failovers.
const SETTLE_TIME: Duration = Duration::from_secs(8);

#[derive(Clone, Copy, clap::ValueEnum)]
pub(super) enum Fault {
    /// The leader gets SIGTERM, and never returns.
    Sigterm,
    /// The leader gets SIGKILL, and never returns.
    Kill,
    /// The leader gets SIGKILL, and returns at another address.
    NewAddress,
    /// After three failovers, the leader and a replica get SIGTERM together, and restart.
    TwoNodes,
}

impl fmt::Display for Fault {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let value = clap::ValueEnum::to_possible_value(self).ok_or(fmt::Error)?;
        formatter.write_str(value.get_name())
    }
}

impl Fault {
    pub(super) fn spares_replicas(self) -> bool {
        !matches!(self, Fault::TwoNodes)
    }

    /// Does what precedes the measurement.
    pub(super) fn prepare(self, nodes: &mut [Node]) -> Result<(), String> {
        let failovers = if matches!(self, Fault::TwoNodes) { nodes.len() } else { 0 };
        for turn in 0..failovers {
            // Apache Kafka's coordinators move to the next node each time, and so end where they began.
            let node = &mut nodes[cluster::leader(nodes).unwrap_or(turn)];
            node.stop();
            node.start()?;
            sleep(SETTLE_TIME);
        }
        Ok(())
    }

    pub(super) fn cause(self, nodes: &mut [Node]) -> Result<(), String> {
        // Apache Kafka has no such leader; see `coordinate_on_first_node`.
        let leader = cluster::leader(nodes).unwrap_or(0);
        match self {
            Fault::Sigterm => nodes[leader].stop(),
            Fault::Kill => nodes[leader].kill(),
            Fault::NewAddress => {
                nodes[leader].kill();
                sleep(RETURN_DELAY);
                nodes[leader].change_port()?;
                nodes[leader].spawn()?;
            }
            Fault::TwoNodes => {
                let both = [leader, (leader + 1) % nodes.len()];
                std::thread::scope(|scope| {
                    for node in nodes.get_disjoint_mut(both).into_iter().flatten() {
                        scope.spawn(|| node.stop());
                    }
                });
                sleep(RESTART_DELAY);
                both.into_iter().try_for_each(|index| nodes[index].spawn().map(drop))?;
            }
        }
        Ok(())
    }
}

/// Makes the first node of Apache Kafka the coordinator of all groups and transactions, as Ottla's leader is. Otherwise
/// it would be chance whether a client loses its coordinator.
pub(crate) fn coordinate_on_first_node(nodes: &[Node]) -> Result<(), String> {
    /// As many as the launcher configures.
    const PARTITIONS: i32 = 5;
    let assignment = |partition_index| CreatableReplicaAssignment {
        partition_index,
        broker_ids: (1..=3).collect(),
        ..Default::default()
    };
    let topics = ["__consumer_offsets", "__transaction_state"].map(|name| CreatableTopic {
        name: name.into(),
        num_partitions: -1,
        replication_factor: -1,
        assignments: (0..PARTITIONS).map(assignment).collect(),
        ..Default::default()
    });
    let request = CreateTopicsRequest { topics: topics.into(), timeout_ms: 60_000, ..Default::default() };
    let connection = BlockingConnection::open(nodes[0].address(), "xtask", Duration::from_secs(60));
    let response = connection
        .map_err(|error| error.to_string())?
        .call(&request, 5)
        .map_err(|error| error.to_string())?;
    match response.topics.iter().find(|topic| topic.error_code != 0) {
        Some(topic) => Err(format!("Apache Kafka has not created {}: {:?}", topic.name, topic.error_message)),
        None => Ok(()),
    }
}
