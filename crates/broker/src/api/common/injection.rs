//! Carries out the faults that a test has injected.

use crate::api::Outcome;
use crate::context::Context;
use crate::context::faults::FaultAction;
use crate::net::{Reply, ReplyFuture};
use ottla_wire::{ErrorCode, Response};
use std::sync::Arc;

/// The context in which a request with this fault is answered. Every API can refuse a request without executing it, and
/// knows where its errors belong: it does so for a client without rights.
pub(crate) fn context(ctx: Arc<Context>, action: FaultAction) -> Arc<Context> {
    match action {
        FaultAction::Error(code) => Arc::new(ctx.refusing_with(code)),
        _ => ctx,
    }
}

/// Replaces the errors of the refusal. A response without any gets the error in all its fields.
pub(crate) fn set_error<T: Response>(outcome: &mut Outcome<T>, injected: ErrorCode) {
    if let Outcome::Send(response) | Outcome::Charged(response, _) = outcome {
        let mut has_error = false;
        response.error_codes(&mut |code| has_error |= code != ErrorCode::NONE);
        response.replace_errors(&|code| if has_error && code == ErrorCode::NONE { code } else { injected });
    }
}

/// Delays or drops a reply that has not begun yet.
pub(crate) fn disturb(reply: ReplyFuture, action: FaultAction) -> ReplyFuture {
    let close = move || Reply::Close(format!("a test has injected {action:?}"));
    Box::pin(async move {
        if action == FaultAction::DropRequest {
            return close();
        }
        let reply = reply.await;
        if let FaultAction::DelayResponse(delay) = action {
            tokio::time::sleep(delay).await;
        }
        if action == FaultAction::DropResponse { close() } else { reply }
    })
}
