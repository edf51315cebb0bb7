//! Rewinds of groups, and the producers that cause them.

use super::field::fields;
use ottla_types::record::{ProducersFenced, ProducersLinked, RewindChanged};

fields! {
    ProducersFenced { below }
    ProducersLinked { group_id, family }
    RewindChanged { group_id, awaited_members }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::generators::{any_producer, round_trip};
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn comes_back_as_written(below in any_producer(), group_id in ".{0,12}", family in ".{0,12}", awaited_members in any::<Option<u32>>()) {
            round_trip(&ProducersFenced { below }.into())?;
            round_trip(&ProducersLinked { group_id: group_id.clone(), family }.into())?;
            round_trip(&RewindChanged { group_id, awaited_members }.into())?;
        }
    }
}
