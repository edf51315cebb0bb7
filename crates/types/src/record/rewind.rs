//! The records with which groups return to their committed offsets after the broker has failed a transaction.

use crate::ProducerId;

/// A record of rewinds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RewindRecord {
    /// A recovery has fenced all transactional producers (C-51).
    ProducersFenced(ProducersFenced),
    /// A group's offsets were sent by another family of transactional ids (T-310).
    ProducersLinked(ProducersLinked),
    /// A group's rewind has begun or ended (T-311).
    RewindChanged(RewindChanged),
}

/// The producers from before the last recovery.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProducersFenced {
    /// The lowest id that a later producer can have.
    pub below: ProducerId,
}

/// The producers that process a group's input.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProducersLinked {
    /// The group.
    pub group_id: String,
    /// A transactional id with `#` in place of each generated word.
    pub family: String,
}

/// The new state of a group's rewind.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RewindChanged {
    /// The group.
    pub group_id: String,
    /// How many of its members were removed, and are expected back. None ends the rewind.
    pub awaited_members: Option<u32>,
}
