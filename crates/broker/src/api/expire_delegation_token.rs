//! ExpireDelegationToken 1-2: ends a delegation token, now or after a time (KIP-48).

use super::common::token_caller;
use crate::context::Context;
use crate::host::HostError;
use crate::security::audit;
use crate::session::Session;
use ottla_core::delegation_tokens::ExpireToken;
use ottla_types::Millis;
use ottla_wire::ErrorCode;
use ottla_wire::messages::{ExpireDelegationTokenRequest, ExpireDelegationTokenResponse};

pub(crate) async fn answer(
    ctx: &Context,
    session: &Session,
    request: ExpireDelegationTokenRequest,
    _version: i16,
) -> Result<ExpireDelegationTokenResponse, HostError> {
    let (error_code, expiry_timestamp_ms) = token_caller::outcome(expire(ctx, session, &request).await?);
    Ok(ExpireDelegationTokenResponse { error_code, expiry_timestamp_ms, ..Default::default() })
}

async fn expire(
    ctx: &Context,
    session: &Session,
    request: &ExpireDelegationTokenRequest,
) -> Result<Result<Millis, ErrorCode>, HostError> {
    let id = match token_caller::find(ctx, session, &request.hmac) {
        Ok(id) => id,
        Err(code) => return Ok(Err(code)),
    };
    let caller = session.principal().to_owned();
    let period = Millis(request.expiry_time_period_ms);
    let result = ctx.host.submit(session.attributed(ExpireToken { id: id.clone(), caller, period })).await?;
    if result.is_ok() {
        audit::change(session.caller(), "delegation token expired", &id);
    }
    Ok(result.map_err(token_caller::code))
}
