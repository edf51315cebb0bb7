//! The state of an import.

use super::field::{DecodeError, Field, Reader, fields};
use crate::span::FieldValue;
use ottla_types::record::{ImportStage, ImportUpdated};

impl Field for ImportStage {
    const WORD: &'static str = "stage";

    fn put(&self, out: &mut Vec<u8>) {
        let number: u8 = match self {
            ImportStage::Copying => 0,
            ImportStage::Closing => 1,
            ImportStage::Finished => 2,
        };
        number.put(out);
    }

    fn take(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let (number, stage, name) = input.choice("stage of an import", |value| match value {
            0 => Some((0, ImportStage::Copying, "copying")),
            1 => Some((1, ImportStage::Closing, "closing")),
            2 => Some((2, ImportStage::Finished, "finished")),
            _ => None,
        })?;
        input.set_value(|| FieldValue::Named(number, name));
        Ok(stage)
    }
}

fields! {
    ImportUpdated { stage, topics, caught_up, late_topics }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::record::generators::{any_millis, few, round_trip};
    use ottla_types::record::LogRecord;
    use proptest::prelude::*;

    pub(crate) fn any_record() -> impl Strategy<Value = LogRecord> {
        let stage =
            prop::sample::select(vec![ImportStage::Copying, ImportStage::Closing, ImportStage::Finished]);
        (stage, prop::option::of(".{0,8}"), any_millis(), few(".{0,8}")).prop_map(
            |(stage, topics, caught_up, late_topics)| {
                ImportUpdated { stage, topics, caught_up, late_topics }.into()
            },
        )
    }

    proptest! {
        #[test]
        fn is_read_as_written(record in any_record()) {
            round_trip(&record)?;
        }
    }
}
