//! What the APIs of delegation tokens check of their caller and have in common (S-166).

use crate::context::Context;
use crate::security::caller::ANONYMOUS;
use crate::security::protocol::SecurityProtocol;
use crate::session::Session;
use ottla_core::delegation_tokens::TokenRefusal;
use ottla_types::Millis;
use ottla_wire::{ErrorCode, Text};

/// Whether tokens may be asked for over this connection: not without a login, not by a client that came with a token
/// itself, and not by a user that was deleted after its login.
///
/// # Errors
/// The code of the refusal.
pub(crate) fn check_connection(ctx: &Context, session: &Session) -> Result<(), ErrorCode> {
    let is_anonymous = match session.listener.protocol {
        SecurityProtocol::Plaintext => true,
        SecurityProtocol::Ssl => session.principal() == ANONYMOUS,
        SecurityProtocol::SaslPlaintext | SecurityProtocol::SaslSsl => false,
    };
    if is_anonymous || session.has_token_login() || is_of_deleted_user(ctx, session) {
        return Err(ErrorCode::DELEGATION_TOKEN_REQUEST_NOT_ALLOWED);
    }
    Ok(())
}

/// Whether the client has logged in with the password of a user that was deleted after that.
fn is_of_deleted_user(ctx: &Context, session: &Session) -> bool {
    // The session of a replica's client has a copy of the listener without its login options.
    let served = ctx.listeners.iter().find(|served| served.name() == session.listener_name());
    let options = served.and_then(|served| served.listener.login.as_ref());
    options.zip(session.mechanism()).is_some_and(|(options, mechanism)| {
        options.lacks_user(mechanism, session.client().user, ctx.host.settings().access())
    })
}

/// Whether there are tokens at all.
///
/// # Errors
/// The code of the refusal.
pub(crate) fn check_on(ctx: &Context) -> Result<(), ErrorCode> {
    let are_on = ctx.host.settings().access().tokens().are_on();
    if are_on { Ok(()) } else { Err(ErrorCode::DELEGATION_TOKEN_AUTH_DISABLED) }
}

/// The id of the token that these bytes prove, for a caller that may ask.
///
/// # Errors
/// The code of the refusal.
pub(crate) fn find(ctx: &Context, session: &Session, hmac: &[u8]) -> Result<String, ErrorCode> {
    check_connection(ctx, session)?;
    check_on(ctx)?;
    let id = ctx.host.settings().access().tokens().id_of(hmac);
    id.ok_or(ErrorCode::DELEGATION_TOKEN_NOT_FOUND)
}

/// The code and the end of a token in the answers to RenewDelegationToken and ExpireDelegationToken.
pub(crate) fn outcome(result: Result<Millis, ErrorCode>) -> (i16, i64) {
    match result {
        Ok(expires) => (0, expires.0),
        // The end that Kafka answers with depends on the refusal.
        Err(code @ ErrorCode::DELEGATION_TOKEN_REQUEST_NOT_ALLOWED) => (code.0, -1),
        Err(code) => (code.0, 0),
    }
}

/// The code of a refusal.
pub(crate) fn code(refusal: TokenRefusal) -> ErrorCode {
    match refusal {
        TokenRefusal::NotFound => ErrorCode::DELEGATION_TOKEN_NOT_FOUND,
        TokenRefusal::Expired => ErrorCode::DELEGATION_TOKEN_EXPIRED,
        TokenRefusal::NotOwner => ErrorCode::DELEGATION_TOKEN_OWNER_MISMATCH,
    }
}

/// Type and name of a principal.
pub(crate) fn parts(principal: &str) -> (Text, Text) {
    let (kind, name) = principal.split_once(':').unwrap_or(("User", principal));
    (Text::from(kind), Text::from(name))
}
