//! Requests and responses of any API as trait objects. All that dispatch does with them is compiled once, and not once
//! for each API.

use crate::api::common::authorization::{self, Authorization, Verdict};
use crate::api::{Api, OnReplica, Outcome};
use crate::context::Context;
use crate::session::Session;
use ottla_wire::frame::{self, Frame};
use ottla_wire::{DecodeError, EncodeError, ErrorCode, Reader, Response};
use std::any::Any;
use std::pin::Pin;

/// The outcome of any API.
pub(super) type AnyOutcome = Outcome<Box<dyn AnyResponse>>;

type OutcomeFuture<'a> = Pin<Box<dyn Future<Output = AnyOutcome> + Send + 'a>>;

/// The request of any [`Api`].
pub(super) trait AnyRequest: Any + Send {
    /// As [`Api::on_replica`].
    fn on_replica(&self) -> OnReplica;

    /// The response that has no rows.
    fn empty_response(&self) -> Box<dyn AnyResponse>;

    /// Checks the rights of the client, and answers what it may do.
    fn authorize_and_answer<'a>(
        self: Box<Self>,
        ctx: &'a Context,
        session: &'a Session,
        version: i16,
    ) -> OutcomeFuture<'a>;
}

/// Decodes the request of one API at a version.
pub(super) type Decode = fn(&mut Reader, i16) -> Result<Box<dyn AnyRequest>, DecodeError>;

pub(super) fn decode<A: Api>(body: &mut Reader, version: i16) -> Result<Box<dyn AnyRequest>, DecodeError> {
    Ok(Box::new(A::decode(body, version)?))
}

impl<A: Api> AnyRequest for A {
    fn on_replica(&self) -> OnReplica {
        Api::on_replica(self)
    }

    fn empty_response(&self) -> Box<dyn AnyResponse> {
        Box::new(A::Response::default())
    }

    fn authorize_and_answer<'a>(
        mut self: Box<Self>,
        ctx: &'a Context,
        session: &'a Session,
        version: i16,
    ) -> OutcomeFuture<'a> {
        let completion = match authorize(&mut *self, ctx, session, version) {
            Verdict::Allowed => None,
            Verdict::Partly(completion) => Some(completion),
            Verdict::Refused(response) => return ready(Outcome::Send(Box::new(response))),
            Verdict::Closed(why) => return ready(Outcome::Close(why.to_owned())),
        };
        Box::pin(async move {
            let mut outcome = (*self).answer(ctx, session, version).await;
            if let Some(completion) = completion {
                authorization::complete(&mut outcome, completion);
            }
            boxed(outcome)
        })
    }
}

/// Takes out of a request what the client may not do, by the API's row.
fn authorize<A: Api>(
    request: &mut A,
    ctx: &Context,
    session: &Session,
    version: i16,
) -> Verdict<A::Response> {
    let Authorization::Checked(check) = A::AUTHORIZATION else { return Verdict::Allowed };
    let rights = ctx.rights(session);
    if rights.is_unlimited() {
        Verdict::Allowed
    } else {
        check(request, &rights.for_request(A::KEY, version), version)
    }
}

fn ready(outcome: AnyOutcome) -> OutcomeFuture<'static> {
    Box::pin(std::future::ready(outcome))
}

fn boxed<T: AnyResponse + 'static>(outcome: Outcome<T>) -> AnyOutcome {
    match outcome {
        Outcome::Send(response) => Outcome::Send(Box::new(response)),
        Outcome::Charged(response, charge) => Outcome::Charged(Box::new(response), charge),
        Outcome::Packed(response, rows) => Outcome::Packed(Box::new(response), rows),
        Outcome::Nothing => Outcome::Nothing,
        Outcome::Close(why) => Outcome::Close(why),
        Outcome::SendAndClose(response, why) => Outcome::SendAndClose(Box::new(response), why),
        Outcome::Muted(outcome, span) => Outcome::Muted(Box::new(boxed(*outcome)), span),
    }
}

/// Any [`Response`]. Its methods are those of that trait.
pub(super) trait AnyResponse: Send {
    fn error_codes(&self, visit: &mut dyn FnMut(ErrorCode));
    fn replace_errors(&mut self, replace: &dyn Fn(ErrorCode) -> ErrorCode);
    fn throttle_time(&self) -> i32;
    fn set_throttle_time(&mut self, millis: i32);
    fn frame(&self, correlation_id: i32, version: i16) -> Result<Frame, EncodeError>;
}

impl<T: Response + Send> AnyResponse for T {
    fn error_codes(&self, visit: &mut dyn FnMut(ErrorCode)) {
        Response::error_codes(self, visit);
    }

    fn replace_errors(&mut self, replace: &dyn Fn(ErrorCode) -> ErrorCode) {
        Response::replace_errors(self, replace);
    }

    fn throttle_time(&self) -> i32 {
        Response::throttle_time(self)
    }

    fn set_throttle_time(&mut self, millis: i32) {
        Response::set_throttle_time(self, millis);
    }

    fn frame(&self, correlation_id: i32, version: i16) -> Result<Frame, EncodeError> {
        frame::response(correlation_id, self, version)
    }
}
