//! Who is answered: the host name of a request, whether a page of another site has sent it, and its login.
//!
//! Programs reach the registry under the names of their services, and need no setting for that. A browser gets the
//! rules of the console. It always names the origin of a request that could change something, and a page cannot hide
//! that.

use super::error::{ApiError, FORBIDDEN, UNAUTHORIZED};
use crate::App;
use crate::guard::{check_host_name, check_same_origin, is_from_browser};
use crate::peer::Peer;
use axum::http::header;
use axum::http::request::Parts;
use ottla_broker::{Channel, LocalUser};

/// Where a request has arrived.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Entrance {
    /// Below `/registry` at the console's address.
    Console,
    /// At the address of `--registry`.
    OwnAddress,
}

/// What decides about the rights of a request.
pub(super) enum User {
    /// The broker has no authorizer. A request that can change something has a user for the audit log.
    Unlimited(Option<LocalUser>),
    /// The ACLs decide.
    Limited(LocalUser),
    /// Without a login, it may read everything and change nothing (`ottla.http.anonymous.read`).
    AnonymousReader,
}

/// Checks a request, and finds its user.
pub(super) async fn admit(app: &App, entrance: Entrance, parts: &mut Parts) -> Result<User, ApiError> {
    let is_local_console = entrance == Entrance::Console && app.address.ip().is_loopback();
    let is_browser = is_from_browser(&parts.headers);
    if is_local_console || is_browser {
        check_host_name(app, &parts.headers)?;
    }
    let can_change = !parts.method.is_safe();
    if can_change {
        check_same_origin(&parts.headers).map_err(|_| {
            ApiError::new(
                FORBIDDEN,
                "this request was sent by a page on another site; use a client or the console",
            )
        })?;
        // A session of the console changes things only with the token of a form.
        parts.headers.remove(header::COOKIE);
    }
    if app.broker.is_secured() {
        return log_in(app, entrance, parts).await;
    }
    Ok(User::Unlimited(can_change.then(|| LocalUser::anonymous(&app.broker, Peer::of(parts).address))))
}

async fn log_in(app: &App, entrance: Entrance, parts: &Parts) -> Result<User, ApiError> {
    let authenticator = &app.authenticator;
    let peer = Peer::of(parts);
    let anonymous = LocalUser::anonymous(&app.broker, peer.address);
    let digest = |value: &[u8], channel: Channel| app.digest((value, channel.has_tls, channel.is_local));
    let local = match authenticator.identify(&anonymous, &peer, &parts.headers, digest).await? {
        Some(identity) => anonymous.authenticated_as(&identity.principal),
        // Every Kafka client of this broker is User:ANONYMOUS too, and this address was opened for those clients.
        None if entrance == Entrance::OwnAddress && authenticator.settings.has_only_anonymous_clients => {
            anonymous
        }
        None if authenticator.settings.allows_anonymous_read => return Ok(User::AnonymousReader),
        None if !authenticator.has_users() => {
            let why = "the broker is secured, but no user can log in; use --registry to give the registry \
                an address where clients are User:ANONYMOUS, as on the Kafka port";
            return Err(ApiError::new(FORBIDDEN, why));
        }
        None => {
            authenticator.channel(&peer, &parts.headers)?;
            return Err(needs_login());
        }
    };
    Ok(if local.is_unlimited() { User::Unlimited(Some(local)) } else { User::Limited(local) })
}

pub(super) fn needs_login() -> ApiError {
    let why = "this request requires a login: authenticate with a password (Basic), a token (Bearer) or a \
        client certificate, whichever the broker's listeners accept";
    ApiError::new(UNAUTHORIZED, why)
}
