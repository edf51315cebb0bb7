//! Transactional ids: updates, added partitions, the end, expiry, permits and the witness.

use super::field::{DecodeError, Field, Reader, fields};
use crate::span::FieldValue;
use ottla_types::record::{
    Permit, PermitChanged, TransactionEnded, TransactionExtended, TransactionForgotten, TransactionState,
    TransactionStatus, TransactionUpdated, Witness, WitnessChanged,
};

impl Field for TransactionStatus {
    const WORD: &'static str = "status";

    fn put(&self, out: &mut Vec<u8>) {
        let number: u8 = match self {
            TransactionStatus::Empty => 0,
            TransactionStatus::Ongoing => 1,
            TransactionStatus::CompleteCommit => 2,
            TransactionStatus::CompleteAbort => 3,
        };
        number.put(out);
    }

    fn take(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let (number, status, name) = input.choice("transaction status", |value| match value {
            0 => Some((0, TransactionStatus::Empty, "empty")),
            1 => Some((1, TransactionStatus::Ongoing, "ongoing")),
            2 => Some((2, TransactionStatus::CompleteCommit, "committed")),
            3 => Some((3, TransactionStatus::CompleteAbort, "aborted")),
            _ => None,
        })?;
        input.set_value(|| FieldValue::Named(number, name));
        Ok(status)
    }
}

impl Field for PermitChanged {
    const WORD: &'static str = "PermitChanged";

    fn put(&self, out: &mut Vec<u8>) {
        self.transactional_id.put(out);
        let number: u8 = match self.permit {
            Permit::None => 0,
            Permit::AfterFirstStep => 1,
            Permit::AllSteps => 2,
            Permit::Revoked => 3,
            Permit::InDoubt(_) => 4,
            Permit::AllStepsAtVersion1 => 5,
            Permit::Barred => 6,
        };
        number.put(out);
        if let Permit::InDoubt(tag) = self.permit {
            tag.put(out);
        }
    }

    fn take(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let transactional_id = input.field("transactional_id")?;
        let permit = match input.span("permit", None, "permit", take_plain_permit)? {
            Some(permit) => permit,
            None => Permit::InDoubt(input.field("tag")?),
        };
        Ok(PermitChanged { transactional_id, permit })
    }
}

/// Returns `None` for `Permit::InDoubt`, which is followed by a tag.
fn take_plain_permit(input: &mut Reader<'_>) -> Result<Option<Permit>, DecodeError> {
    let (number, permit, name) = input.choice("permit", |value| match value {
        0 => Some((0, Some(Permit::None), "none")),
        1 => Some((1, Some(Permit::AfterFirstStep), "after the first step")),
        2 => Some((2, Some(Permit::AllSteps), "all steps")),
        3 => Some((3, Some(Permit::Revoked), "revoked")),
        4 => Some((4, None, "in doubt")),
        5 => Some((5, Some(Permit::AllStepsAtVersion1), "all steps at version 1")),
        6 => Some((6, Some(Permit::Barred), "barred")),
        _ => None,
    })?;
    input.set_value(|| FieldValue::Named(number, name));
    Ok(permit)
}

fields! {
    TransactionState {
        transactional_id, producer_id, previous_producer_id, epoch, last_epoch, timeout, status,
        started, updated,
    }
    TransactionUpdated { state, partitions, offset_partitions }
    TransactionExtended { transactional_id, partitions, offset_partitions, at }
    TransactionEnded { state, marker, partitions }
    TransactionForgotten { transactional_id }
    Witness { node_id, address, term, records }
    WitnessChanged { witness }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::record::generators::{
        any_epoch, any_millis, any_offset, any_partition, any_producer, few, round_trip,
    };
    use crate::record::node::tests::any_address;
    use crate::record::partition::tests::any_marker;
    use ottla_types::record::{LogRecord, TransactionRecord};
    use proptest::prelude::*;

    fn any_state() -> impl Strategy<Value = TransactionState> {
        let status = prop_oneof![
            Just(TransactionStatus::Empty),
            Just(TransactionStatus::Ongoing),
            Just(TransactionStatus::CompleteCommit),
            Just(TransactionStatus::CompleteAbort),
        ];
        let ids = (any_producer(), any_producer(), any_epoch(), any_epoch());
        (".{0,12}", ids, status, any_millis(), any_millis(), any_millis()).prop_map(
            |(transactional_id, ids, status, timeout, started, updated)| TransactionState {
                transactional_id,
                producer_id: ids.0,
                previous_producer_id: ids.1,
                epoch: ids.2,
                last_epoch: ids.3,
                timeout,
                status,
                started,
                updated,
            },
        )
    }

    pub(crate) fn any_record() -> impl Strategy<Value = LogRecord> {
        let permits = vec![
            Permit::None,
            Permit::AfterFirstStep,
            Permit::AllSteps,
            Permit::AllStepsAtVersion1,
            Permit::Revoked,
            Permit::Barred,
            Permit::InDoubt(u64::MAX),
        ];
        let witness = (any::<i32>(), any_address(), any::<u64>(), any::<u64>())
            .prop_map(|(node_id, address, term, records)| Witness { node_id, address, term, records });
        prop_oneof![
            prop::option::of(witness).prop_map(|witness| WitnessChanged { witness }.into()),
            (".{0,12}", prop::sample::select(permits)).prop_map(|(transactional_id, permit)| PermitChanged {
                transactional_id,
                permit
            }
            .into()),
            (any_state(), few(any_partition()), few(any::<i32>())).prop_map(
                |(state, partitions, offset_partitions)| {
                    LogRecord::Transactions(TransactionRecord::TransactionUpdated(TransactionUpdated {
                        state,
                        partitions,
                        offset_partitions,
                    }))
                }
            ),
            (".{0,12}", few(any_partition()), few(any::<i32>()), any_millis()).prop_map(
                |(transactional_id, partitions, offset_partitions, at)| {
                    LogRecord::Transactions(TransactionRecord::TransactionExtended(TransactionExtended {
                        transactional_id,
                        partitions,
                        offset_partitions,
                        at,
                    }))
                }
            ),
            (any_state(), any_marker(), few((any_partition(), any_offset()))).prop_map(
                |(state, marker, partitions)| {
                    LogRecord::Transactions(TransactionRecord::TransactionEnded(TransactionEnded {
                        state,
                        marker,
                        partitions,
                    }))
                }
            ),
            ".{0,12}".prop_map(|transactional_id| {
                LogRecord::Transactions(TransactionRecord::TransactionForgotten(TransactionForgotten {
                    transactional_id,
                }))
            }),
        ]
    }

    proptest! {
        #[test]
        fn comes_back_as_written(record in any_record()) {
            round_trip(&record)?;
        }
    }
}
