//! SaslAuthenticate 0-2: a token of the SASL exchange (KIP-152, KIP-368).

use super::Outcome;
use crate::context::Context;
use crate::net::Reply;
use crate::security::login::{TokenContext, TokenOutcome};
use crate::session::Session;
use bytes::{BufMut, Bytes, BytesMut};
use data_encoding::HEXLOWER;
use ottla_wire::messages::{SaslAuthenticateRequest, SaslAuthenticateResponse};
use ottla_wire::{ErrorCode, Text};
use std::time::SystemTime;
use tokio::time::{Instant, sleep};

pub(crate) async fn answer(
    ctx: &Context,
    session: &Session,
    request: SaslAuthenticateRequest,
    _version: i16,
) -> Outcome<SaslAuthenticateResponse> {
    if let Err(why) = await_keys(session, &request.auth_bytes).await {
        return Outcome::Close(why);
    }
    match judge(ctx, session, &request.auth_bytes) {
        TokenOutcome::Challenge(token) => Outcome::Send(accepted(token)),
        TokenOutcome::Done(token, lifetime) => {
            let lifetime =
                lifetime.map_or(0, |lifetime| i64::try_from(lifetime.as_millis()).unwrap_or(i64::MAX));
            Outcome::Send(SaslAuthenticateResponse { session_lifetime_ms: lifetime, ..accepted(token) })
        }
        TokenOutcome::Failed(why, delay) => {
            // Neither the answer nor the end of the connection comes at once (S-107).
            sleep(delay).await;
            let refused = refused(ErrorCode::SASL_AUTHENTICATION_FAILED, &why);
            Outcome::SendAndClose(refused, format!("authentication failed: {why:?}"))
        }
        TokenOutcome::Illegal => {
            let why = "SaslAuthenticate is only valid after SaslHandshake on a SASL listener";
            Outcome::Send(refused(ErrorCode::ILLEGAL_SASL_STATE, why))
        }
    }
}

/// Answers a token that came without a request header, after version 0 of SaslHandshake (S-104).
pub(super) async fn answer_raw(ctx: &Context, session: &Session, token: &Bytes) -> Reply {
    if let Err(why) = await_keys(session, token).await {
        return Reply::Close(why);
    }
    match judge(ctx, session, token) {
        TokenOutcome::Challenge(token) | TokenOutcome::Done(token, _) => {
            let mut frame = BytesMut::with_capacity(4 + token.len());
            // A token is far below 4 GiB.
            frame.put_u32(u32::try_from(token.len()).unwrap_or(0));
            frame.put_slice(&token);
            Reply::Send(vec![frame.freeze()], None)
        }
        TokenOutcome::Failed(why, delay) => {
            sleep(delay).await;
            Reply::Close(format!("authentication failed: {why:?}"))
        }
        TokenOutcome::Illegal => Reply::Close("unexpected SASL token".to_owned()),
    }
}

async fn await_keys(session: &Session, token: &[u8]) -> Result<(), String> {
    let Some(login) = session.login() else { return Ok(()) };
    login.await_keys(token).await
}

fn judge(ctx: &Context, session: &Session, token: &[u8]) -> TokenOutcome {
    let Some(login) = session.login() else { return TokenOutcome::Illegal };
    let mut random = [0; 16];
    let Ok(()) = ctx.randomness.fill(&mut random) else { return TokenOutcome::Illegal };
    let nonce = HEXLOWER.encode(&random);
    let wall = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    let context = TokenContext {
        accounts: ctx,
        nonce: &nonce,
        decoy_secret: &[&ctx.reader.log_id().to_le_bytes(), ctx.cluster_id.as_bytes()].concat(),
        wall_seconds: wall.as_secs_f64(),
    };
    let metrics = &session.listener.metrics;
    let (successes, failures) = match login.principal() {
        None => (&metrics.successful_authentications, &metrics.failed_authentications),
        Some(_) => (&metrics.successful_reauthentications, &metrics.failed_reauthentications),
    };
    let outcome = login.token(token, &context, Instant::now(), |mechanism, failure| {
        failures.add(1);
        ctx.login_audit.login_failure(session.caller(), mechanism.name(), &failure.user, &failure.reason);
    });
    if let TokenOutcome::Done(..) = outcome {
        successes.add(1);
    }
    outcome
}

fn accepted(token: Vec<u8>) -> SaslAuthenticateResponse {
    SaslAuthenticateResponse {
        error_message: Some(Text::default()),
        auth_bytes: Bytes::from(token),
        ..Default::default()
    }
}

fn refused(code: ErrorCode, why: &str) -> SaslAuthenticateResponse {
    SaslAuthenticateResponse {
        error_code: code.0,
        error_message: Some(Text::from(why)),
        ..Default::default()
    }
}
