//! Chooses the id of a new schema. Serializers cache ids, so none may be given twice, not even after the log has lost
//! the record that gave it (C-51).

use super::Schemas;
use ottla_types::record::{ContextRestored, LogRecord};
use ottla_types::registry::SchemaId;
use std::collections::BTreeSet;

/// The highest id of this context applies to all, because the lost part may have created contexts that the state does
/// not know. No subject can name it.
const EVERY_CONTEXT: &str = "";
/// The lost part has fewer new schemas than this.
const MIN_SKIPPED_IDS: u64 = 100_000;
/// At most this fraction of the remaining ids is skipped, so that many recoveries in a row leave enough of them.
const RANDOM_SHARE: u64 = 16;

impl Schemas {
    /// None if the ids are exhausted.
    pub(super) fn next_id(&self, context: &str) -> Option<SchemaId> {
        self.last_id(context).checked_add(1).map(SchemaId)
    }

    fn last_id(&self, context: &str) -> i32 {
        self.max_id(context).0.max(self.max_id(EVERY_CONTEXT).0)
    }

    /// The records that skip a number of ids, which depends on `nonce`, in every present and future context.
    pub(crate) fn id_skips(&self, nonce: u64) -> Vec<LogRecord> {
        let contexts: BTreeSet<&str> =
            self.contexts.keys().map(|name| &**name).chain([EVERY_CONTEXT]).collect();
        let skip = |context: &str| {
            let max_id = SchemaId(after_skip(self.last_id(context), nonce));
            ContextRestored { context: context.to_owned(), max_id }.into()
        };
        contexts.into_iter().map(skip).collect()
    }
}

fn after_skip(last_id: i32, nonce: u64) -> i32 {
    let remaining = u64::from(i32::MAX.abs_diff(last_id.max(0)));
    let skipped = MIN_SKIPPED_IDS + nonce % (remaining / RANDOM_SHARE + 1);
    last_id + skipped.min(remaining / 2) as i32
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::reach::Reach;

    fn recover(schemas: &mut Schemas, nonce: u64) {
        for record in schemas.id_skips(nonce) {
            let LogRecord::Registry(record) = record else { panic!("{record:?}") };
            schemas.apply(&record, &Reach::ALL);
        }
    }

    #[test]
    fn c_51_each_context_skips_its_own_ids_and_an_unknown_one_skips_too() {
        let imported = ContextRestored { context: ".imported".to_owned(), max_id: SchemaId(2_000_000_000) };
        let mut schemas = Schemas::of_foreign([], [], [imported]);
        recover(&mut schemas, 7);
        assert_eq!(schemas.next_id(".imported"), Some(SchemaId(2_000_100_008)));
        assert_eq!(schemas.next_id(".later"), Some(SchemaId(100_008)));
        assert_eq!(schemas.contexts(), [".".into()]);
    }

    #[test]
    fn c_51_a_hundred_recoveries_in_a_row_leave_ids() {
        let largest_skip = |id: i32| after_skip(id, u64::from(i32::MAX.abs_diff(id)) / RANDOM_SHARE);
        let last_id = (0..100).fold(0, |id, _| largest_skip(id));
        assert!(i32::MAX - last_id > 1_000_000, "{last_id}");
        assert_eq!(after_skip(i32::MAX, u64::MAX), i32::MAX);
    }
}
