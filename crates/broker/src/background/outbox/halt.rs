//! Why a relay is not publishing.

use crate::host::{HostError, NoRoom};
use crate::outbox_database::DatabaseError;
use crate::outbox_positions::PositionError;
use crate::security::audit::truncate;
use ottla_core::NoMemory;
use ottla_core::outboxes::OutboxError;
use ottla_outbox::status::State;
use ottla_outbox::{Origin, Row};
use std::fmt::{self, Display};

#[derive(Debug, thiserror::Error)]
pub(super) enum Halt {
    /// The relay starts over after a pause, and shows this state and reason meanwhile.
    #[error("{1}")]
    Pause(State, String),
    #[error("{0}")]
    Refused(Box<Refusal>),
    #[error("this node is no longer the leader")]
    HostGone,
}

/// A transaction that the broker does not accept.
#[derive(Debug)]
pub(super) struct Refusal {
    /// Its index among the transactions that were to be published together.
    pub(super) index: usize,
    pub(super) origin: Option<Origin>,
    pub(super) subject: Subject,
    pub(super) why: String,
}

/// What has to become acceptable before it is worth sending the transaction again.
#[derive(Debug)]
pub(super) enum Subject {
    Row(Row),
    /// It needs at least this many bytes of the stored state.
    Memory(usize),
}

impl Halt {
    pub(super) fn waiting(why: impl ToString) -> Halt {
        Halt::Pause(State::Waiting, why.to_string())
    }

    pub(super) fn stopped(why: impl ToString) -> Halt {
        Halt::Pause(State::Stopped, why.to_string())
    }
}

impl Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.subject {
            Subject::Row(row) if row.id.is_empty() => write!(f, "a row"),
            Subject::Row(row) => write!(f, "the row with the id {:?}", truncate(&row.id)),
            Subject::Memory(_) => write!(f, "a transaction"),
        }?;
        write!(f, " is refused: {}", self.why)
    }
}

impl From<Refusal> for Halt {
    fn from(refusal: Refusal) -> Halt {
        Halt::Refused(Box::new(refusal))
    }
}

impl From<HostError> for Halt {
    fn from(error: HostError) -> Halt {
        match error {
            HostError::Gone => Halt::HostGone,
            HostError::RecordRefused => Halt::waiting(error),
        }
    }
}

impl From<NoRoom> for Halt {
    fn from(error: NoRoom) -> Halt {
        Halt::waiting(error)
    }
}

impl From<DatabaseError> for Halt {
    fn from(error: DatabaseError) -> Halt {
        match error {
            DatabaseError::Busy(why) | DatabaseError::Unavailable(why) => Halt::waiting(why),
            DatabaseError::Setup(why) => Halt::stopped(why),
        }
    }
}

impl From<OutboxError> for Halt {
    fn from(error: OutboxError) -> Halt {
        match error {
            OutboxError::Interrupted => Halt::waiting("the relay's Kafka transaction was interrupted"),
            OutboxError::NoMemory => Halt::waiting(NoMemory),
        }
    }
}

impl From<PositionError> for Halt {
    fn from(error: PositionError) -> Halt {
        match error {
            PositionError::Host(error) => error.into(),
            other => Halt::waiting(other),
        }
    }
}
