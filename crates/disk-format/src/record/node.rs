//! The nodes of a cluster.

use super::field::fields;
use ottla_types::record::{
    LevelRaised, Node, NodeAddress, ObjectsReserved, SettingsAccepted, SharedSettings,
};

fields! {
    NodeAddress { host, port }
    Node { id, is_live, zone, listeners, internal }
    LevelRaised { level }
    ObjectsReserved { next }
    SharedSettings { version, values }
    SettingsAccepted { versions }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::record::generators::{few, round_trip};
    use ottla_types::record::LogRecord;
    use proptest::option;
    use proptest::prelude::*;

    pub(crate) fn any_address() -> impl Strategy<Value = NodeAddress> {
        (".{0,8}", any::<u16>()).prop_map(|(host, port)| NodeAddress { host, port })
    }

    pub(crate) fn any_record() -> impl Strategy<Value = LogRecord> {
        let addresses = (few((".{0,8}", any_address())), option::of(any_address()));
        let node = (any::<i32>(), any::<bool>(), option::of(".{0,8}"), addresses).prop_map(
            |(id, is_live, zone, (listeners, internal))| {
                Node { id, is_live, zone, listeners, internal }.into()
            },
        );
        let settings = (any::<i32>(), few((".{0,8}", ".{0,8}")))
            .prop_map(|(version, values)| SharedSettings { version, values });
        prop_oneof![
            few(settings).prop_map(|versions| SettingsAccepted { versions }.into()),
            node,
            any::<i16>().prop_map(|level| LevelRaised { level }.into()),
            any::<u64>().prop_map(|next| ObjectsReserved { next }.into()),
        ]
    }

    proptest! {
        #[test]
        fn is_read_as_written(record in any_record()) {
            round_trip(&record)?;
        }
    }
}
