//! Streams groups: their topology, members and tasks.

use super::field::fields;
use ottla_types::record::{
    InternalTopic, StreamsGroupUpdated, StreamsMember, Subtopology, Task, TaskAssignment, Topology,
};

fields! {
    InternalTopic { name, partitions, replication_factor, configs }
    Subtopology { id, sources, repartition_sources, repartition_sinks, changelogs, copartitioned }
    Topology { epoch, subtopologies }
    StreamsMember {
        member_id, instance_id, rack_id, client_id, client_host, rebalance_timeout, topology_epoch,
        process_id, endpoint, tags,
    }
    Task { is_standby, subtopology, partition }
    TaskAssignment { epoch, previous_epoch, assigned, revoking }
    StreamsGroupUpdated { group_id, topology, epochs, is_ready, endpoints_epoch, removed, members, targets }
}
