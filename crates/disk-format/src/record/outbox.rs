//! The state of outboxes.

use super::field::{DecodeError, Field, Reader, fields};
use crate::span::FieldValue;
use ottla_types::record::{
    OutboxDeclared, OutboxLink, OutboxLinkChanged, OutboxPaused, OutboxPhase, OutboxPosition, OutboxSource,
    OutboxStaged, OutboxState, OutboxUpdated, TableContent,
};

/// Stores an enum as one byte.
macro_rules! choice {
    ($kind:ident $word:literal { $($number:literal $variant:ident,)* }) => {
        impl Field for $kind {
            const WORD: &'static str = $word;

            fn put(&self, out: &mut Vec<u8>) {
                out.push(match self {
                    $($kind::$variant => $number,)*
                });
            }

            fn take(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
                let (number, value, name) = input.choice($word, |number| match number {
                    $($number => Some(($number, $kind::$variant, stringify!($variant))),)*
                    _ => None,
                })?;
                input.set_value(|| FieldValue::Named(number, name));
                Ok(value)
            }
        }
    };
}

choice! { OutboxPhase "phase" {
    0 Recovering,
    1 Streaming,
    2 Diverged,
    3 Deleted,
    4 HeldRecovering,
    5 HeldStreaming,
    6 HeldDiverged,
}}

choice! { TableContent "table content" {
    0 Exact,
    1 HasOldRows,
    2 LosesRows,
}}

fields! {
    OutboxSource { system_id, database, table, id_column }
    OutboxPosition { lsn, commit_micros }
    OutboxState { source, timeline, publication, phase, position, horizon, table, first_id_list, recoveries }
    OutboxUpdated { name, state, ids }
    OutboxStaged { producer_id, update }
    OutboxLink { outbox, topic_id, is_stale, recovered_ends }
    OutboxLinkChanged { topic, group_id, link }
    OutboxPaused { name, is_paused }
    OutboxDeclared { name, settings }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::record::generators::{any_bytes, any_producer, round_trip};
    use ottla_types::record::{LogRecord, Lsn};
    use ottla_types::{Offset, TopicId};
    use proptest::prelude::*;

    fn any_state() -> impl Strategy<Value = OutboxState> {
        use OutboxPhase::{Deleted, Diverged, Recovering, Streaming};
        use TableContent::{Exact, HasOldRows, LosesRows};
        let source = any::<(u64, u32, u32, i16)>().prop_map(|(system_id, database, table, id_column)| {
            OutboxSource { system_id, database, table, id_column }
        });
        let position = any::<(u64, Option<i64>)>()
            .prop_map(|(lsn, commit_micros)| OutboxPosition { lsn: Lsn(lsn), commit_micros });
        let phases = [Recovering, Streaming, Diverged, Deleted];
        let phase = prop::sample::select([phases, phases.map(OutboxPhase::held)].concat());
        let table = prop::sample::select(vec![Exact, HasOldRows, LosesRows]);
        (source, any::<u32>(), ".{0,8}", phase, position, table, any::<[u64; 3]>()).prop_map(
            |(source, timeline, publication, phase, position, table, numbers)| OutboxState {
                source,
                timeline,
                publication,
                phase,
                position,
                horizon: Lsn(numbers[0]),
                table,
                first_id_list: numbers[1],
                recoveries: numbers[2],
            },
        )
    }

    pub(crate) fn any_record() -> impl Strategy<Value = LogRecord> {
        let stager = prop::option::of(any_producer());
        (".{0,8}", any_state(), any_bytes(), stager).prop_map(|(name, state, ids, stager)| {
            let update = OutboxUpdated { name, state: Box::new(state), ids };
            match stager {
                Some(producer_id) => OutboxStaged { producer_id, update }.into(),
                None => update.into(),
            }
        })
    }

    proptest! {
        #[test]
        fn is_read_as_written(record in any_record()) {
            round_trip(&record)?;
        }

        #[test]
        fn a_link_and_a_pause_are_read_as_written(name in ".{0,8}", flag in any::<bool>(), ends in any::<Option<Vec<i64>>>()) {
            let link = ends.map(|ends| {
                let recovered_ends = ends.into_iter().map(Offset).collect();
                Box::new(OutboxLink { outbox: name.clone(), topic_id: TopicId([7; 16]), is_stale: flag, recovered_ends })
            });
            round_trip(&OutboxLinkChanged { topic: name.clone(), group_id: name.clone(), link }.into())?;
            round_trip(&OutboxPaused { name, is_paused: flag }.into())?;
        }

        #[test]
        fn a_declaration_is_read_as_written(name in ".{0,8}", settings in prop::collection::vec((".{0,8}", ".{0,8}"), 0..4)) {
            round_trip(&OutboxDeclared { name, settings }.into())?;
        }
    }
}
