//! CreateDelegationToken 1-3: a token with which others log in as its owner (KIP-48).

use super::AnswerError;
use super::common::token_caller;
use crate::context::Context;
use crate::security::audit;
use crate::security::authorizer::{Resource, STARTUP_PRINCIPAL};
use crate::session::Session;
use bytes::Bytes;
use ottla_core::delegation_tokens::{CreateToken, ExpireToken};
use ottla_types::Millis;
use ottla_types::acl::Operation;
use ottla_wire::messages::{CreateDelegationTokenRequest, CreateDelegationTokenResponse};
use ottla_wire::{ErrorCode, Uuid};

/// The only type of principal that may renew tokens.
const USER: &str = "User";

pub(crate) async fn answer(
    ctx: &Context,
    session: &Session,
    request: CreateDelegationTokenRequest,
    version: i16,
) -> Result<CreateDelegationTokenResponse, AnswerError> {
    let requester = session.principal().to_owned();
    let owner = match (&request.owner_principal_type, &request.owner_principal_name) {
        (kind, Some(name)) if !name.is_empty() => format!("{}:{name}", kind.as_deref().unwrap_or(USER)),
        _ => requester.clone(),
    };
    let base = response(&owner, (version >= 3).then_some(&*requester));
    if let Err(code) = check(ctx, session, &request, &owner) {
        return Ok(CreateDelegationTokenResponse { error_code: code.0, ..base });
    }
    let renewers = request.renewers.iter();
    let command = CreateToken {
        id: Uuid(ctx.randomness.uuid()?).to_string(),
        owner,
        requester,
        renewers: renewers.map(|one| format!("{}:{}", one.principal_type, one.principal_name)).collect(),
        max_lifetime: Millis(request.max_lifetime_ms),
    };
    let Ok(token) = ctx.host.submit(command).await? else {
        return Ok(CreateDelegationTokenResponse { error_code: ErrorCode::POLICY_VIOLATION.0, ..base });
    };
    // A deletion of the user between the check and the command has not removed this token.
    if let Err(code) = token_caller::check_connection(ctx, session) {
        let removal = ExpireToken { id: token.id, caller: token.owner, period: Millis(-1) };
        // It fails only if the token is gone already.
        let _ = ctx.host.submit(removal).await?;
        return Ok(CreateDelegationTokenResponse { error_code: code.0, ..base });
    }
    audit::change(
        session.caller(),
        "delegation token created",
        format_args!("{} for {}", token.id, token.owner),
    );
    let hmac = ctx.host.settings().access().tokens().hmac(&token.id);
    Ok(CreateDelegationTokenResponse {
        issue_timestamp_ms: token.issued.0,
        expiry_timestamp_ms: token.expires.0,
        max_timestamp_ms: token.latest.0,
        token_id: token.id.into(),
        hmac: hmac.map_or_else(Bytes::new, |hmac| Bytes::copy_from_slice(hmac.bytes())),
        ..base
    })
}

/// Whether the token may be created, checked in this order (S-166).
fn check(
    ctx: &Context,
    session: &Session,
    request: &CreateDelegationTokenRequest,
    owner: &str,
) -> Result<(), ErrorCode> {
    token_caller::check_connection(ctx, session)?;
    let rights = ctx.rights(session);
    if owner != session.principal() && !rights.allows(Operation::CreateTokens, Resource::User(owner)) {
        return Err(ErrorCode::DELEGATION_TOKEN_AUTHORIZATION_FAILED);
    }
    if owner == STARTUP_PRINCIPAL || request.renewers.iter().any(|renewer| &*renewer.principal_type != USER) {
        return Err(ErrorCode::INVALID_PRINCIPAL_TYPE);
    }
    token_caller::check_on(ctx)
}

/// A response without a token. Versions before 3 have no requester.
fn response(owner: &str, requester: Option<&str>) -> CreateDelegationTokenResponse {
    let (principal_type, principal_name) = token_caller::parts(owner);
    let (token_requester_principal_type, token_requester_principal_name) =
        requester.map(token_caller::parts).unwrap_or_default();
    CreateDelegationTokenResponse {
        principal_type,
        principal_name,
        token_requester_principal_type,
        token_requester_principal_name,
        issue_timestamp_ms: -1,
        expiry_timestamp_ms: -1,
        max_timestamp_ms: -1,
        ..Default::default()
    }
}
