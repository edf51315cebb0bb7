//! Carries out the faults that a test has injected.

use crate::context::Context;
use crate::context::faults::FaultAction;
use crate::net::{Reply, ReplyFuture};
use std::sync::Arc;

/// The context in which a request with this fault is answered. Every API can refuse a request without executing it, and
/// knows where its errors belong: it does so for a client without rights.
pub(crate) fn context(ctx: Arc<Context>, action: FaultAction) -> Arc<Context> {
    match action {
        FaultAction::Error(code) => Arc::new(ctx.refusing_with(code)),
        _ => ctx,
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
