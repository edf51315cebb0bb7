//! Answers one decoded request: applies limits and quotas, counts and traces it, and encodes its response.

use super::any_api::{AnyOutcome, AnyRequest};
use super::throttle::with_busy_time;
use super::{Call, log_line};
use crate::api::Outcome;
use crate::api::common::{injection, partition_lists};
use crate::context::Context;
use crate::net::{Reply, ReplyFuture};
use crate::observe::metrics::with_wait_timer;
use crate::observe::trace::Stage;
use crate::quota::QuotaKind;
use crate::work::{self, Pool};
use ottla_store::WriteWaiter;
use ottla_types::TopicId;
use ottla_wire::{ApiKey, ErrorCode, Uuid};
use std::any::Any;
use std::time::Duration;

/// A producer waits for each of these before it continues its transaction.
const TRANSACTION_STEPS: [ApiKey; 4] =
    [ApiKey::ADD_PARTITIONS_TO_TXN, ApiKey::ADD_OFFSETS_TO_TXN, ApiKey::TXN_OFFSET_COMMIT, ApiKey::END_TXN];
/// If a transaction times out after a step or a Produce took this long, the broker may be to blame.
const SLOW_STEP: Duration = Duration::from_secs(1);

/// The answer begins with the first poll, so that overlapping requests keep their order.
pub(super) fn begin(request: Box<dyn AnyRequest>, mut call: Call) -> ReplyFuture {
    if let Some(notes) = &call.ctx.notes {
        notes.reach(Stage::Decoded);
    }
    if TRANSACTION_STEPS.contains(&call.row.key) {
        call.ctx.reader.expedite_writes(WriteWaiter::Single);
    }
    let fault = call.ctx.faults.take(call.row.key, &call.session.client_id);
    if let Some(action) = fault {
        call.ctx = injection::context(call.ctx, action);
    }
    let reply = Box::pin(with_wait_timer(serve(request, call)));
    match fault {
        None => reply,
        Some(action) => injection::disturb(reply, action),
    }
}

pub(super) async fn serve(request: Box<dyn AnyRequest>, call: Call) -> Reply {
    if call.needs_pool {
        work::move_to(Pool::Answers).await;
    }
    let quotas = call.ctx.host.settings().quotas();
    let answered = judge_and_answer(request, &call);
    let outcome = if quotas.limits_any(QuotaKind::RequestTime) {
        let (outcome, busy) = with_busy_time(answered).await;
        let percent = busy.as_secs_f64() * 100.0;
        outcome.throttled(quotas.record(QuotaKind::RequestTime, call.session.client(), percent))
    } else {
        answered.await
    };
    let (mut outcome, mute) = outcome.split_mute();
    if let Some(code) = call.ctx.injected_error {
        set_error(&mut outcome, code);
    }
    note_errors(&call, &outcome);
    let reply = finish(&call, reply(outcome, &call)).await;
    if mute.is_zero() { reply } else { Reply::Muted(Box::new(reply), mute) }
}

async fn judge_and_answer(request: Box<dyn AnyRequest>, call: &Call) -> AnyOutcome {
    let key = call.row.key;
    match partition_lists::count(key, &*request as &dyn Any) {
        0 => {}
        count @ ..=partition_lists::MAX_NUMBERS => {
            call.ctx.work.charge(partition_lists::row_bytes(key, count)).await
        }
        count => {
            let most = partition_lists::MAX_NUMBERS;
            return Outcome::Close(format!(
                "the request lists {count} partitions or ids, but the limit is {most}"
            ));
        }
    }
    request.authorize_and_answer(&call.ctx, &call.session, call.version).await
}

/// Replaces a response's errors with the one that a test injected. If it has no errors, every error field is set.
fn set_error(outcome: &mut AnyOutcome, injected: ErrorCode) {
    if let Outcome::Send(response) | Outcome::Charged(response, _) = outcome {
        let mut has_error = false;
        response.error_codes(&mut |code| has_error |= code != ErrorCode::NONE);
        response.replace_errors(&|code| if has_error && code == ErrorCode::NONE { code } else { injected });
    }
}

/// Counts the error codes of a response, and notes them if the request is traced.
pub(super) fn note_errors(call: &Call, outcome: &AnyOutcome) {
    let (Outcome::Send(response)
    | Outcome::Charged(response, _)
    | Outcome::Packed(response, _)
    | Outcome::SendAndClose(response, _)) = outcome
    else {
        return;
    };
    if let Some(metrics) = call.ctx.metrics().api(call.row.key) {
        response.error_codes(&mut |code| metrics.error(code));
    }
    if let Some(notes) = &call.ctx.notes {
        response.error_codes(&mut |code| notes.error(code));
    }
}

/// Counts and traces a reply.
pub(super) async fn finish(call: &Call, reply: Reply) -> Reply {
    count_reply(call, &reply);
    note_reply(&call.ctx, &reply).await;
    reply
}

/// Records the names in a traced request, and looks up the names of topics that are given only by id.
async fn note_reply(ctx: &Context, reply: &Reply) {
    let Some(notes) = &ctx.notes else { return };
    notes.reach(Stage::Answered);
    let response = if let Reply::Send(chunks, _) = reply { Some(&chunks[..]) } else { None };
    let subjects = notes.find_subjects(response);
    let unknown = ctx.trace.unknown_topics(&subjects.topic_ids);
    if !unknown.is_empty() {
        let look = ctx.host.peek(move |shard, _, _| {
            let name = |id: &Uuid| Some((*id, shard.catalog().topic(TopicId(id.0))?.name.clone()));
            unknown.iter().filter_map(name).collect::<Vec<_>>()
        });
        ctx.trace.add_topic_names(look.await.unwrap_or_default().into_iter());
    }
    notes.set_subjects(&ctx.trace, subjects);
}

fn count_reply(call: &Call, reply: &Reply) {
    let Some(metrics) = call.ctx.metrics().api(call.row.key) else { return };
    let latency = call.begun.elapsed();
    metrics.record_latency(latency);
    if latency >= SLOW_STEP && (call.row.key == ApiKey::PRODUCE || TRANSACTION_STEPS.contains(&call.row.key))
    {
        let live = call.ctx.host.live();
        live.observe(|observer| observer.disturbed(live.now().0));
    }
    match reply {
        Reply::Send(chunks, _) | Reply::SendAndClose(chunks, _) => {
            metrics.bytes_out.add(chunks.iter().map(|chunk| chunk.len() as u64).sum())
        }
        Reply::SendPacked(response, _) => metrics.bytes_out.add(response.plain_bytes() as u64),
        Reply::Nothing | Reply::Muted(..) => {}
        Reply::Close(_) => metrics.broken.add(1),
    }
}

/// Encodes the response of an outcome, whose mute has been split off.
pub(super) fn reply(outcome: AnyOutcome, call: &Call) -> Reply {
    let Call { row, session, version, correlation_id, .. } = call;
    let line = |why: String| log_line(session, row.key, *version, why);
    let mut close = None;
    let (response, charge) = match outcome {
        Outcome::Send(response) => (response, None),
        Outcome::SendAndClose(response, why) => {
            close = Some(line(why));
            (response, None)
        }
        Outcome::Charged(response, charge) => (response, Some(charge)),
        Outcome::Packed(response, rows) => {
            let own = response.frame(*correlation_id, *version).map_err(Into::into);
            return match own.and_then(|own| rows.put_into(&own, row.key, *version)) {
                Ok(packed) => Reply::SendPacked(Box::new(packed), None),
                Err(error) => Reply::Close(line(format!("cannot encode the response: {error}"))),
            };
        }
        Outcome::Nothing => return Reply::Nothing,
        Outcome::Close(why) => return Reply::Close(line(why)),
        Outcome::Muted(outcome, _) => return reply(*outcome, call),
    };
    match response.frame(*correlation_id, *version) {
        Ok(frame) => match close {
            None => Reply::Send(frame.into_chunks(), charge),
            Some(why) => Reply::SendAndClose(frame.into_chunks(), why),
        },
        Err(error) => {
            Reply::Close(line(format!("cannot encode the response, which is a bug in the broker: {error}")))
        }
    }
}
