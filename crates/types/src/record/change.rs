//! The record of who destroyed what.

use crate::Millis;

/// A destructive change that a client makes while `ottla.history.ms` is set. It changes no state.
///
/// The notes of a command precede all its other records, so the log before a note has the state before the change.
/// After a crash between them, a note may lack its change; no change lacks its note.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangeNoted {
    /// Wall time.
    pub at: Millis,
    /// The client, as `Type:name`.
    pub principal: String,
    /// Its IP address.
    pub host: String,
    /// The kind of change, such as `topic deleted`.
    pub action: String,
    /// The name of the topic, group, user or other thing that changes.
    pub subject: String,
    /// What changes of it; may be empty, and has no secret.
    pub detail: String,
}
