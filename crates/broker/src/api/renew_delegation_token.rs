//! RenewDelegationToken 1-2: moves the end of a delegation token (KIP-48).

use super::common::token_caller;
use crate::context::Context;
use crate::host::HostError;
use crate::security::audit;
use crate::session::Session;
use ottla_core::delegation_tokens::RenewToken;
use ottla_types::Millis;
use ottla_wire::ErrorCode;
use ottla_wire::messages::{RenewDelegationTokenRequest, RenewDelegationTokenResponse};

pub(crate) async fn answer(
    ctx: &Context,
    session: &Session,
    request: RenewDelegationTokenRequest,
    _version: i16,
) -> Result<RenewDelegationTokenResponse, HostError> {
    let (error_code, expiry_timestamp_ms) = token_caller::outcome(renew(ctx, session, &request).await?);
    Ok(RenewDelegationTokenResponse { error_code, expiry_timestamp_ms, ..Default::default() })
}

async fn renew(
    ctx: &Context,
    session: &Session,
    request: &RenewDelegationTokenRequest,
) -> Result<Result<Millis, ErrorCode>, HostError> {
    let id = match token_caller::find(ctx, session, &request.hmac) {
        Ok(id) => id,
        Err(code) => return Ok(Err(code)),
    };
    let caller = session.principal().to_owned();
    let period = Millis(request.renew_period_ms);
    let result = ctx.host.submit(RenewToken { id: id.clone(), caller, period }).await?;
    if result.is_ok() {
        audit::change(session.caller(), "delegation token renewed", &id);
    }
    Ok(result.map_err(token_caller::code))
}
