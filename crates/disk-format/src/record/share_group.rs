//! Share groups: their members and partitions, and the states of their records.

use super::field::{DecodeError, Field, Reader, fields};
use crate::span::FieldValue;
use ottla_types::record::{
    DeliveriesUpdated, Delivery, DeliveryRange, PartitionDeliveries, RecordState, ShareGroupUpdated,
    ShareMember,
};

fields! {
    ShareMember { member_id, rack_id, client_id, client_host, topics, epoch, previous_epoch, assigned }
    ShareGroupUpdated { group_id, epochs, removed, members, targets, initialized, deleted }
    Delivery { state, count }
    DeliveryRange { first, last, delivery }
    PartitionDeliveries { partition, start, ranges }
    DeliveriesUpdated { group_id, partitions }
}

impl Field for RecordState {
    const WORD: &'static str = "record state";
    fn put(&self, out: &mut Vec<u8>) {
        (*self as u8).put(out);
    }
    fn take(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let state = input.choice(Self::WORD, |number| RecordState::ALL.get(usize::from(number)).copied())?;
        input.set_value(|| FieldValue::Named(state as i64, state.name()));
        Ok(state)
    }
}
