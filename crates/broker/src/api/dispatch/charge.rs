//! Charges responses to the response budget.

use super::Dispatch;
use crate::net::{Reply, ReplyFuture, ResponseCharge};
use crate::session::Session;
use crate::work::AnswerCharge;
use bytes::Bytes;
use std::sync::Arc;

/// A request that changes nothing, so that it may be decoded and answered again.
pub(super) struct RepeatableRequest {
    pub(super) session: Arc<Session>,
    pub(super) frame: Bytes,
    /// Bytes that its arrays may take.
    pub(super) memory: usize,
}

impl Dispatch {
    /// Answers a request, and charges its response. A response that has to wait for the budget must not take memory
    /// without a charge. A large one keeps the charge under which it was built. A small one is dropped and made again
    /// later, if its request may be repeated.
    pub(super) async fn answer_and_charge(
        &self,
        begun: ReplyFuture,
        request: Option<RepeatableRequest>,
    ) -> Reply {
        let work = &self.context.work;
        let budget = &self.context.response_budget;
        let (reply, answer_charge) = work.run(begun, AnswerCharge::default()).await;
        let Some(size) = uncharged_bytes(&reply) else { return reply };
        if let Some(charge) = budget.try_charge(size) {
            return with_charge(reply, charge);
        }
        // A muted client was metered, and is not metered again.
        let request = request.filter(|_| !answer_charge.is_paid() && !matches!(reply, Reply::Muted(..)));
        let Some(RepeatableRequest { mut session, frame, memory }) = request else {
            return with_charge(reply, budget.charge(size).await);
        };
        drop(reply);
        let charge = budget.charge(size).await;
        match self.decode(&mut session, frame, memory, None) {
            Ok(again) => with_charge(work.run(again, AnswerCharge::exempt()).await.0, charge),
            Err(why) => Reply::Close(format!("a request that was decoded cannot be decoded again: {why:?}")),
        }
    }
}

/// The memory of a response that needs a charge.
fn uncharged_bytes(reply: &Reply) -> Option<u64> {
    match reply {
        Reply::Send(chunks, None) => Some(chunks.iter().map(|chunk| chunk.len() as u64).sum()),
        Reply::SendPacked(response, None) => Some(response.memory_bytes() as u64),
        Reply::Muted(reply, _) => uncharged_bytes(reply),
        _ => None,
    }
}

fn with_charge(reply: Reply, charge: ResponseCharge) -> Reply {
    match reply {
        Reply::Send(chunks, None) => Reply::Send(chunks, Some(charge)),
        Reply::SendPacked(response, None) => Reply::SendPacked(response, Some(charge)),
        Reply::Muted(reply, span) => Reply::Muted(Box::new(with_charge(*reply, charge)), span),
        other => other,
    }
}
