//! The record that maps wall time to positions of the log.

use crate::Millis;

/// The records from here to the next such record were appended at this time. It lies between two steps of the state
/// machine, changes no state, and occurs only in a log that keeps a history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TimeMarked {
    /// Wall time. It is lower than that of the previous mark if the clock was set back.
    pub at: Millis,
}
