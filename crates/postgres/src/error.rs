//! The errors of PostgreSQL, with what to do about them.

use std::error::Error as _;
use std::io::{self, ErrorKind};
use tokio_postgres::Error;
use tokio_postgres::error::SqlState;

/// An error that only a change of the configuration mends.
pub fn invalid(why: impl ToString) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidInput, why.to_string())
}

fn with_causes(error: &Error) -> String {
    let causes = std::iter::successors(error.source(), |cause| (*cause).source());
    causes.fold(error.to_string(), |text, cause| format!("{text}: {cause}"))
}

/// The kind tells an error of the configuration from one that may pass.
pub fn explain(error: Error) -> io::Error {
    const PASSWORD: &str =
        "; the password comes from PGPASSWORD, or from a HOST:PORT:DATABASE:USER:PASSWORD line in PGPASSFILE";
    let text =
        error.as_db_error().map_or_else(|| with_causes(&error), |refusal| refusal.message().to_owned());
    let cause = error.source().map(|cause| cause.downcast_ref::<io::Error>().map(io::Error::kind));
    let (kind, advice) = match (error.code(), cause) {
        (Some(&SqlState::INVALID_PASSWORD), _) => (ErrorKind::PermissionDenied, PASSWORD),
        (Some(&SqlState::INVALID_AUTHORIZATION_SPECIFICATION), _) => {
            (ErrorKind::PermissionDenied, "; check the user, sslmode and pg_hba.conf")
        }
        (Some(&SqlState::INSUFFICIENT_PRIVILEGE | &SqlState::INVALID_SCHEMA_NAME), _) => (
            ErrorKind::PermissionDenied,
            "; all nodes must use the same user, with the CREATE privilege on its schema",
        ),
        (Some(&SqlState::INVALID_CATALOG_NAME), _) => {
            (ErrorKind::InvalidInput, "; create it, or correct the URL")
        }
        (None, _) if text.contains("password missing") => (ErrorKind::PermissionDenied, PASSWORD),
        (None, _) if text.contains("channel binding") => {
            (ErrorKind::InvalidInput, "; channel_binding=require needs TLS and SCRAM authentication")
        }
        (None, Some(None | Some(ErrorKind::InvalidData))) if text.contains("TLS") => {
            (ErrorKind::InvalidInput, "; check sslmode and sslrootcert")
        }
        _ => (ErrorKind::Other, ""),
    };
    io::Error::new(kind, format!("PostgreSQL: {text}{advice}"))
}
