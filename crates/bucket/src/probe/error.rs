//! Why a store fails the probe, and what the operator can do.

use crate::service::{RequestError, Right};
use std::io::{self, ErrorKind};

/// Why a store cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum ProbeError {
    /// A request failed.
    #[error("{}", with_advice(.0))]
    Request(#[from] io::Error),
    /// The store lacks a guarantee.
    #[error("{0}; Ottla could lose acknowledged records on this store: upgrade it, or choose another")]
    Guarantee(String),
    /// A setting of the bucket or of this machine is wrong, or the probe has not finished.
    #[error("{0}")]
    Setting(String),
}

impl ProbeError {
    /// The failure of an operation on a store that has accepted an object, so that address and credentials are right.
    pub(crate) fn of(error: io::Error, operation: &str, right: Right) -> ProbeError {
        let Some(RequestError { service, kind, cause }) = RequestError::inside(&error).cloned() else {
            return ProbeError::Request(io::Error::new(error.kind(), format!("{operation}: {error}")));
        };
        match kind {
            ErrorKind::PermissionDenied => ProbeError::Setting(format!(
                "access is denied for {operation}: grant {}, and check the bucket policy ({cause})",
                service.name_of(right)
            )),
            ErrorKind::Unsupported | ErrorKind::InvalidInput => ProbeError::Setting(format!(
                "the store refuses {operation}: {} ({cause})",
                service.advice_if_unsupported()
            )),
            _ => ProbeError::Request(
                RequestError { service, kind, cause: format!("{operation}: {cause}") }.into(),
            ),
        }
    }
}

fn with_advice(error: &io::Error) -> String {
    RequestError::inside(error).map_or_else(|| error.to_string(), RequestError::with_advice)
}
