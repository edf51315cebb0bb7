//! Why a schema or a value is refused.

use std::fmt;

/// Why a schema is refused. The text names the place and what to do.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SchemaError {
    /// It is not a schema of its language, or uses something that its references do not define.
    #[error("{0}")]
    Invalid(String),
    /// It exceeds one of the [limits](crate::limits).
    #[error("{0}")]
    TooLarge(String),
    /// Parsing it takes more memory than the caller allows.
    #[error("parsing the schema takes more than {} MiB of memory", allowed_bytes >> 20)]
    NoRoom {
        /// The allowance of the caller.
        allowed_bytes: usize,
    },
}

/// Why bytes or JSON are not a value of a schema.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub struct ValueError {
    /// The field, such as `customer.addresses[1].zip`; empty for the value as a whole.
    pub path: String,
    /// What is wrong there.
    pub message: String,
}

impl ValueError {
    /// An error of the value as a whole.
    pub fn new(message: impl Into<String>) -> ValueError {
        ValueError { path: String::new(), message: message.into() }
    }
}

impl fmt::Display for ValueError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.path.as_str() {
            "" => f.write_str(&self.message),
            path => write!(f, "field {path}: {}", self.message),
        }
    }
}
