//! The copies of the context that belong to one request: one that is traced, or one that is refused unexecuted.

use super::Context;
use crate::observe::trace::Notes;
use crate::security::authorizer::Authorizer;
use ottla_core::Refusal;
use ottla_wire::ErrorCode;
use std::fmt::Display;
use std::sync::Arc;

impl Context {
    /// A copy for one request that is traced.
    pub(crate) fn traced(&self, notes: &Arc<Notes>) -> Context {
        Context { host: self.host.traced(Arc::clone(notes)), notes: Some(Arc::clone(notes)), ..self.clone() }
    }

    /// A copy for one request that is refused with this error, without being executed.
    pub(crate) fn refusing_with(&self, code: ErrorCode) -> Context {
        Context { authorizer: Authorizer::denying_all(), injected_error: Some(code), ..self.clone() }
    }

    /// Notes in the trace why the request, or a part of it, was refused. Does nothing if the request is not traced.
    pub(crate) fn refused(&self, subject: impl Display, code: ErrorCode, refusal: &dyn Refusal) {
        if let Some(notes) = &self.notes {
            notes.verdict(&subject, code, refusal);
        }
    }
}
