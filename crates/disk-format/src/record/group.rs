//! Groups: a completed generation of a classic group, a change of a consumer group, a deletion.

use super::field::fields;
use ottla_types::record::{
    ClassicGroupUpdated, ClassicMember, ClassicProtocols, ConsumerGroupUpdated, ConsumerMember, GroupDeleted,
    GroupEpochs, MemberAssignment,
};

fields! {
    ClassicMember {
        member_id, instance_id, client_id, client_host, rebalance_timeout, session_timeout,
        protocols, assignment,
    }
    ClassicGroupUpdated { group_id, generation, protocol_type, protocol, leader, members, at }
    GroupDeleted { group_id }
    ClassicProtocols { session_timeout, protocols }
    ConsumerMember {
        member_id, instance_id, rack_id, client_id, client_host, rebalance_timeout, topics, regex,
        assignor, classic,
    }
    MemberAssignment { epoch, previous_epoch, assigned, revoking }
    GroupEpochs { group_epoch, assignment_epoch, assigned_at, topics_hash }
    ConsumerGroupUpdated { group_id, epochs, removed, members, assignments, targets, regexes }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::record::generators::{any_bytes, any_millis, any_partition, few, round_trip};
    use ottla_types::record::{GroupRecord, LogRecord};
    use proptest::option;
    use proptest::prelude::*;

    fn any_member() -> impl Strategy<Value = ClassicMember> {
        let client = (".{0,8}", ".{0,8}", any_millis(), any_millis());
        let protocols = few((".{0,8}", any_bytes()));
        (".{0,8}", option::of(".{0,8}"), client, protocols, any_bytes()).prop_map(
            |(member_id, instance_id, client, protocols, assignment)| ClassicMember {
                member_id,
                instance_id,
                client_id: client.0,
                client_host: client.1,
                rebalance_timeout: client.2,
                session_timeout: client.3,
                protocols,
                assignment,
            },
        )
    }

    fn any_consumer_group() -> impl Strategy<Value = ConsumerGroupUpdated> {
        let member = (any_member(), few(".{0,8}"), any::<bool>()).prop_map(|(member, topics, is_classic)| {
            let ClassicMember { member_id, instance_id, session_timeout, protocols, .. } = member;
            let classic = is_classic.then_some(ClassicProtocols { session_timeout, protocols });
            ConsumerMember { member_id, instance_id, topics, classic, ..ConsumerMember::default() }
        });
        let owned = || few((any_partition(), any::<i32>()));
        let assignment = (any::<[i32; 2]>(), owned(), owned()).prop_map(
            |([epoch, previous_epoch], assigned, revoking)| MemberAssignment {
                epoch,
                previous_epoch,
                assigned,
                revoking,
            },
        );
        (few(member), few((".{0,8}", assignment)), few((".{0,8}", few(any_partition())))).prop_map(
            |(members, assignments, targets)| ConsumerGroupUpdated {
                members,
                assignments,
                targets,
                ..Default::default()
            },
        )
    }

    pub(crate) fn any_record() -> impl Strategy<Value = LogRecord> {
        let names = (option::of(".{0,8}"), option::of(".{0,8}"), option::of(".{0,8}"));
        prop_oneof![
            any_consumer_group().prop_map(LogRecord::from),
            (".{0,8}", any::<i32>(), names, few(any_member()), any_millis()).prop_map(
                |(group_id, generation, (protocol_type, protocol, leader), members, at)| {
                    LogRecord::Groups(GroupRecord::ClassicUpdated(ClassicGroupUpdated {
                        group_id,
                        generation,
                        protocol_type,
                        protocol,
                        leader,
                        members,
                        at,
                    }))
                }
            ),
            ".{0,8}".prop_map(|group_id| LogRecord::Groups(GroupRecord::Deleted(GroupDeleted { group_id }))),
        ]
    }

    proptest! {
        #[test]
        fn comes_back_as_written(record in any_record()) {
            round_trip(&record)?;
        }
    }
}
