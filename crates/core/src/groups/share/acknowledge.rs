//! The ends of deliveries that a command brings: acknowledgements, closed sessions, and dead letters (G-118 to G-120).

use super::ShareGroup;
use super::command::{
    Acknowledge, AcknowledgeError, AcknowledgeReply, AcknowledgeType, Acknowledgement, ArchiveDeadLetters,
};
use super::partition::{Lock, SharePartition, archived, offsets_of, range, released};
use crate::config::ShareConfig;
use crate::groups::turn::Turn;
use crate::refusal::{Facts, Rejection};
use ottla_types::record::{Delivery, DeliveryRange, RecordState};
use ottla_types::{Offset, TopicPartition};
use std::collections::BTreeMap;
use std::ops::Range;

impl ShareGroup {
    pub(in crate::groups) fn acknowledge(
        &mut self,
        command: &Acknowledge,
        turn: &mut Turn,
    ) -> AcknowledgeReply {
        let config = turn.catalog.group_config(&self.id).share();
        let mut changes: BTreeMap<TopicPartition, Vec<DeliveryRange>> = BTreeMap::new();
        if command.is_final {
            // The acknowledgements follow in the same record, and replace the releases of their offsets.
            let is_own = |lock: &Lock| lock.member_id == command.member_id;
            changes.extend(
                self.partitions.iter().map(|(at, partition)| (at, partition.release(&config, is_own))),
            );
        }
        let renewed = Lock { member_id: command.member_id.clone(), deadline: self.lock_deadline(turn) };
        let mut judge = |at: TopicPartition, list: &[Acknowledgement]| {
            let refused = |error| Rejection::by("G-118", error, Facts::None);
            turn.catalog.topic(at.topic).ok_or(refused(AcknowledgeError::UnknownTopic))?;
            if !is_well_formed(list) {
                return Err(refused(AcknowledgeError::Malformed));
            }
            let partition = self.partitions.get_mut(at).filter(|partition| partition.start() != Offset::NONE);
            let partition = partition.ok_or(refused(AcknowledgeError::UnknownPartition))?;
            let states = new_states(partition, list, &command.member_id, &config);
            for range in states.map_err(|error| Rejection::by("G-120", error, Facts::None))? {
                match range.delivery.state {
                    RecordState::Acquired => partition.lock(&range, &renewed),
                    _ => changes.entry(at).or_default().push(range),
                }
            }
            Ok(())
        };
        let results = command.partitions.iter().map(|(at, list)| (*at, judge(*at, list))).collect();
        self.end_deliveries(changes.into_iter().collect(), turn);
        AcknowledgeReply { results, lock_duration: config.lock_duration }
    }

    pub(in crate::groups) fn archive_dead_letters(&self, command: &ArchiveDeadLetters, turn: &mut Turn) {
        let Some(partition) = self.partitions.get(command.partition) else { return };
        let states = command.ranges.iter().flat_map(|range| partition.states(offsets_of(range)));
        let archiving = states.filter(|(_, delivery)| delivery.state.is_archiving());
        let ranges = archiving
            .map(|(offsets, delivery)| range(offsets, Delivery { state: RecordState::Archived, ..delivery }));
        self.end_deliveries(vec![(command.partition, ranges.collect())], turn);
    }
}

fn is_well_formed(list: &[Acknowledgement]) -> bool {
    let has_types = |Acknowledgement { first, last, types }: &Acknowledgement| {
        first <= last && (types.len() == 1 || last.0.checked_sub(first.0) == Some(types.len() as i64 - 1))
    };
    list.iter().all(has_types) && list.is_sorted_by(|a, b| a.last < b.first)
}

/// The states that acknowledgements lead to. Offsets below the start of the partition are ignored.
fn new_states(
    partition: &SharePartition,
    list: &[Acknowledgement],
    member_id: &str,
    config: &ShareConfig,
) -> Result<Vec<DeliveryRange>, AcknowledgeError> {
    let mut states = Vec::new();
    for acknowledgement in list.iter().filter(|one| one.last >= partition.start()) {
        if partition.start() == partition.end() {
            return Err(AcknowledgeError::NotAcquired);
        }
        if acknowledgement.last >= partition.end() {
            return Err(AcknowledgeError::NeverDelivered);
        }
        for (offsets, kind) in runs(acknowledgement) {
            for (offsets, Delivery { state, count }) in partition.states(offsets) {
                if state != RecordState::Acquired || !partition.is_locked_by(offsets.clone(), member_id) {
                    return Err(AcknowledgeError::NotAcquired);
                }
                states.push(range(offsets, Delivery { state: new_state(kind, count, config)?, count }));
            }
        }
    }
    Ok(states)
}

/// The consecutive offsets with the same type.
fn runs(acknowledgement: &Acknowledgement) -> impl Iterator<Item = (Range<Offset>, AcknowledgeType)> {
    let Acknowledgement { first, last, types } = acknowledgement;
    types.chunk_by(PartialEq::eq).scan(*first, |start, run| {
        let end = if types.len() == 1 { last.plus(1) } else { start.plus(run.len() as i64) };
        Some((std::mem::replace(start, end)..end, run[0]))
    })
}

/// The state to which an acknowledgement leads a record that was delivered `count` times (G-119).
fn new_state(
    kind: AcknowledgeType,
    count: i16,
    config: &ShareConfig,
) -> Result<RecordState, AcknowledgeError> {
    match kind {
        AcknowledgeType::Gap => Ok(RecordState::Archived),
        AcknowledgeType::Accept => Ok(RecordState::Acknowledged),
        AcknowledgeType::Release => Ok(released(count, config)),
        AcknowledgeType::Reject => Ok(archived(RecordState::ArchivingRejected, config)),
        AcknowledgeType::Renew if config.may_renew => Ok(RecordState::Acquired),
        AcknowledgeType::Renew => Err(AcknowledgeError::RenewDisabled),
    }
}
