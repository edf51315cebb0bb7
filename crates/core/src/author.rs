//! The client behind a command, for the notes of destructive changes.

/// A principal at an address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Author {
    /// `Type:name`.
    pub principal: String,
    /// The IP address.
    pub host: String,
}

/// A command with the client that sent it. With `ottla.history.ms`, the log notes what it destroys.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Attributed<C> {
    /// Without one, nothing is noted.
    pub author: Option<Author>,
    /// The command.
    pub command: C,
}
