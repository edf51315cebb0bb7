//! Notes of destructive changes, and deleted topics that are kept.

use super::field::fields;
use ottla_types::record::{ChangeNoted, HiddenTopicRestored, TopicHidden, TopicUndeleted};

fields! {
    ChangeNoted { at, principal, host, action, subject, detail }
    TopicHidden { id, at }
    TopicUndeleted { id, name }
    HiddenTopicRestored { topic, deleted }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::record::generators::{any_configs, any_millis, any_topic, round_trip};
    use ottla_types::record::{LogRecord, TopicCreated};
    use proptest::prelude::*;

    pub(crate) fn any_record() -> impl Strategy<Value = LogRecord> {
        let topic = (any_topic(), ".{0,20}", any::<i32>(), any_configs(), any_millis()).prop_map(
            |(id, name, partitions, configs, at)| TopicCreated { id, name, partitions, configs, at },
        );
        prop_oneof![
            (any_millis(), [".{0,8}"; 5]).prop_map(|(at, [principal, host, action, subject, detail])| {
                LogRecord::ChangeNoted(ChangeNoted { at, principal, host, action, subject, detail })
            }),
            (any_topic(), any_millis()).prop_map(|(id, at)| TopicHidden { id, at }.into()),
            (any_topic(), ".{0,20}").prop_map(|(id, name)| TopicUndeleted { id, name }.into()),
            (topic, any_millis()).prop_map(|(topic, deleted)| HiddenTopicRestored { topic, deleted }.into()),
        ]
    }

    proptest! {
        #[test]
        fn is_read_as_written(record in any_record()) {
            round_trip(&record)?;
        }
    }
}
