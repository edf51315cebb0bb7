//! DescribeDelegationToken 1-3: the tokens that the client may see, with what proves them (KIP-48).

use super::common::token_caller;
use crate::context::Context;
use crate::host::HostError;
use crate::security::authorizer::{Resource, Rights};
use crate::session::Session;
use crate::work::{self, Pool};
use bytes::Bytes;
use ottla_types::acl::Operation;
use ottla_types::record::DelegationToken;
use ottla_wire::messages::describe_delegation_token_response::{
    DescribedDelegationToken, DescribedDelegationTokenRenewer,
};
use ottla_wire::messages::{DescribeDelegationTokenRequest, DescribeDelegationTokenResponse};
use std::collections::BTreeSet;

pub(crate) async fn answer(
    ctx: &Context,
    session: &Session,
    request: DescribeDelegationTokenRequest,
    version: i16,
) -> Result<DescribeDelegationTokenResponse, HostError> {
    let checked = token_caller::check_connection(ctx, session).and_then(|()| token_caller::check_on(ctx));
    if let Err(code) = checked {
        return Ok(DescribeDelegationTokenResponse { error_code: code.0, ..Default::default() });
    }
    // All tokens are copied and checked, and each that is shown needs an HMAC.
    work::move_to(Pool::Answers).await;
    let owners = request.owners.map(|owners| {
        let named = owners.into_iter().map(|one| format!("{}:{}", one.principal_type, one.principal_name));
        named.collect::<BTreeSet<_>>()
    });
    let rights = ctx.rights(session);
    let tokens = ctx.host.settings().access().tokens();
    let wanted = |token: &DelegationToken| match &owners {
        None => true,
        Some(owners) => principals(token).any(|principal| owners.contains(principal)),
    };
    let found = tokens.all().into_iter().filter(|token| wanted(token) && is_visible(token, session, &rights));
    let row = |token: DelegationToken| {
        let hmac = tokens.hmac(&token.id);
        row(&token, version, hmac.map_or_else(Bytes::new, |hmac| Bytes::copy_from_slice(hmac.bytes())))
    };
    let mut rows = Vec::new();
    for token in found {
        let texts: usize = principals(&token)
            .map(|principal| size_of::<DescribedDelegationTokenRenewer>() + principal.len())
            .sum();
        ctx.work.charge(size_of::<DescribedDelegationToken>() + texts).await;
        rows.push(row(token));
    }
    Ok(DescribeDelegationTokenResponse { tokens: rows, ..Default::default() })
}

/// The owner of a token, the principal that requested it, and those that may renew it.
fn principals(token: &DelegationToken) -> impl Iterator<Item = &String> {
    [&token.owner, &token.requester].into_iter().chain(&token.renewers)
}

/// Whether the client may see the token (S-169).
fn is_visible(token: &DelegationToken, session: &Session, rights: &Rights<'_>) -> bool {
    principals(token).any(|principal| **principal == *session.principal())
        || rights.probes(Operation::Describe, Resource::DelegationToken(&token.id))
        || rights.probes(Operation::DescribeTokens, Resource::User(&token.owner))
}

fn row(token: &DelegationToken, version: i16, hmac: Bytes) -> DescribedDelegationToken {
    let (principal_type, principal_name) = token_caller::parts(&token.owner);
    // Versions before 3 have no requester.
    let (token_requester_principal_type, token_requester_principal_name) =
        if version >= 3 { token_caller::parts(&token.requester) } else { Default::default() };
    let renewer = |principal: &String| {
        let (principal_type, principal_name) = token_caller::parts(principal);
        DescribedDelegationTokenRenewer { principal_type, principal_name, ..Default::default() }
    };
    DescribedDelegationToken {
        principal_type,
        principal_name,
        token_requester_principal_type,
        token_requester_principal_name,
        issue_timestamp: token.issued.0,
        expiry_timestamp: token.expires.0,
        max_timestamp: token.latest.0,
        token_id: token.id.as_str().into(),
        hmac,
        renewers: token.renewers.iter().map(renewer).collect(),
        ..Default::default()
    }
}
