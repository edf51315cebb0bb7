//! Why an import has failed, and what to do about it.

use ottla_client::ClientError;
use ottla_wire::ErrorCode;

/// Why an import has failed.
#[derive(Debug)]
pub struct ImportFailure {
    /// What has happened.
    pub cause: Box<Cause>,
    /// A sentence that says what to do. Without one, the caller may know a remedy for the cause.
    pub remedy: Option<String>,
}

/// What has happened. No text has a full stop.
#[derive(Debug)]
pub enum Cause {
    /// A request to the source has failed.
    Source(ClientError),
    /// Another server does not answer, and may later.
    Outage(String),
    /// The options are wrong.
    Usage(String),
    /// The options name a topic that the copy does not have.
    UnknownTopic {
        /// That name.
        name: String,
        /// The topics of the copy.
        known: Vec<String>,
    },
    /// Anything else.
    Other(String),
}

impl ImportFailure {
    pub(crate) fn new(what: impl Into<String>) -> ImportFailure {
        Cause::Other(what.into()).into()
    }

    pub(crate) fn usage(what: impl Into<String>) -> ImportFailure {
        Cause::Usage(what.into()).into()
    }

    pub(crate) fn remedy(self, remedy: impl Into<String>) -> ImportFailure {
        ImportFailure { remedy: Some(remedy.into()), ..self }
    }

    /// Says in front where it happened.
    pub(crate) fn within(mut self, place: &str) -> ImportFailure {
        if let Cause::Outage(what) | Cause::Other(what) = &mut *self.cause {
            *what = format!("{place}: {what}");
        }
        self
    }

    /// What has happened, as text.
    pub fn what(&self) -> String {
        match &*self.cause {
            Cause::Source(error) => error.to_string(),
            Cause::Outage(what) | Cause::Usage(what) | Cause::Other(what) => what.clone(),
            Cause::UnknownTopic { name, .. } => format!("the copy has no topic {name:?}"),
        }
    }

    /// The error code, if the source has refused.
    pub(crate) fn code(&self) -> Option<ErrorCode> {
        if let Cause::Source(error) = &*self.cause { error.code() } else { None }
    }

    /// Whether waiting may mend it.
    pub(crate) fn is_outage(&self) -> bool {
        match &*self.cause {
            Cause::Source(ClientError::Unreachable { .. } | ClientError::Timeout { .. })
            | Cause::Outage(_) => true,
            Cause::Source(error) => error.is_retriable(),
            Cause::Usage(_) | Cause::UnknownTopic { .. } | Cause::Other(_) => false,
        }
    }
}

impl From<Cause> for ImportFailure {
    fn from(cause: Cause) -> ImportFailure {
        ImportFailure { cause: Box::new(cause), remedy: None }
    }
}

impl From<ClientError> for ImportFailure {
    fn from(error: ClientError) -> ImportFailure {
        Cause::Source(error).into()
    }
}
