//! The errors of a session.

use std::fmt::{self, Display};
use std::io;

/// Why a session has failed. No text contains the password.
#[derive(Debug)]
pub enum SessionError {
    /// The server has refused something.
    Server {
        /// The SQLSTATE.
        code: String,
        /// The message, with its detail and hint.
        text: String,
    },
    /// The kind `InvalidInput` means that the settings are wrong, `PermissionDenied` that a password is needed, and
    /// `Unsupported` that the server has not asked for one that it must check.
    Connection(io::Error),
}

impl SessionError {
    /// Reads an ErrorResponse or a NoticeResponse.
    pub(super) fn of_server(body: &[u8]) -> SessionError {
        let parts = Vec::from_iter(b"MDH".iter().filter_map(|kind| field(body, *kind)));
        let parts = Vec::from_iter(parts.iter().map(|part| part.trim_end_matches('.')));
        SessionError::Server { code: field(body, b'C').unwrap_or_default(), text: parts.join(". ") }
    }

    /// The SQLSTATE, if the error is the server's.
    pub fn code(&self) -> Option<&str> {
        match self {
            SessionError::Server { code, .. } => Some(code),
            SessionError::Connection(_) => None,
        }
    }
}

impl From<io::Error> for SessionError {
    fn from(error: io::Error) -> SessionError {
        SessionError::Connection(error)
    }
}

impl Display for SessionError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SessionError::Server { text, .. } => f.write_str(text),
            SessionError::Connection(error) => error.fmt(f),
        }
    }
}

pub(super) fn is_warning(notice: &[u8]) -> bool {
    field(notice, b'V').is_some_and(|severity| severity == "WARNING")
}

pub(super) fn malformed() -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, "the server does not follow PostgreSQL's protocol")
}

/// Before the login, texts are in the server's own encoding.
fn field(body: &[u8], kind: u8) -> Option<String> {
    let value = body.split(|byte| *byte == 0).find_map(|field| field.strip_prefix(&[kind]))?;
    Some(String::from_utf8_lossy(value).into_owned())
}
