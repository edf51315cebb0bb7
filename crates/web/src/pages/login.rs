//! The form with which a browser logs in, and the end of its session.

use crate::cookie::set_cookie;
use crate::error::HttpError;
use crate::format::sentence;
use crate::guard::{Form, UNSENT, check_same_origin, see_other};
use crate::layout::Layout;
use crate::peer::Peer;
use crate::request::PageRequest;
use crate::respond::html;
use crate::user::Admission;
use askama::Template;
use axum::body::{Body, to_bytes};
use axum::http::request::Parts;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use ottla_broker::Credentials;
use std::time::Duration;
use tokio::time::timeout;

/// The largest form. A token with many claims has some kilobytes.
const MAX_FORM_BYTES: usize = 64 << 10;
/// The longest time for a client to send the form. It holds a connection meanwhile, and has not logged in.
const FORM_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Template)]
#[template(path = "login.html")]
struct LoginPage<'a> {
    layout: Layout,
    /// The page that follows the login.
    next: &'a str,
    user: &'a str,
    accepts_passwords: bool,
    accepts_tokens: bool,
    accepts_certificates: bool,
    error: Option<String>,
}

pub(crate) async fn form(request: PageRequest, parts: Parts) -> Result<Response, HttpError> {
    if request.user.admission == Admission::Unsecured {
        return Ok(see_other("/"));
    }
    request.app.authenticator.channel(&Peer::of(&parts), &parts.headers)?;
    let next = request.query_param("next");
    let was_unsent = next.is_some_and(|next| next.rsplit(['?', '&']).next() == Some(UNSENT));
    Ok(page(
        &request,
        next,
        "",
        was_unsent.then(|| "Your session has ended, so nothing was changed.".to_owned()),
    ))
}

pub(crate) async fn log_in(request: PageRequest, parts: Parts, body: Body) -> Result<Response, HttpError> {
    if request.user.admission == Admission::Unsecured {
        return Ok(see_other("/"));
    }
    let authenticator = &request.app.authenticator;
    let channel = authenticator.channel(&Peer::of(&parts), &parts.headers)?;
    // Otherwise another site could log the browser in as a user of its choice.
    check_same_origin(&parts.headers)?;
    let body = timeout(FORM_TIMEOUT, to_bytes(body, MAX_FORM_BYTES)).await.ok().and_then(Result::ok);
    let unreadable = || HttpError::bad_request("the form is larger than 64 KiB, or did not arrive in time");
    let form = Form::parse(&body.ok_or_else(unreadable)?);
    let user = form.text("user").unwrap_or_default();
    let credentials = match form.text("bearer") {
        Ok(token) => Credentials::token(token.trim()),
        Err(_) => Credentials::password(user, form.text("password")?.as_bytes()),
    };
    let next = form.text("next").ok();
    match authenticator.begin_session(&request.user.local, credentials, channel).await {
        Ok(id) => {
            authenticator.end_sessions(&parts.headers);
            Ok(with_cookie(&request, &parts, Some(id), own_path(next)))
        }
        Err(refusal) => {
            Ok((refusal.status, page(&request, next, user, Some(sentence(&refusal.error)))).into_response())
        }
    }
}

pub(crate) async fn log_out(request: PageRequest, parts: Parts, body: String) -> Result<Response, HttpError> {
    Form::read_also_if_read_only(&request, &parts.headers, &body)?;
    if !request.user.has_cookie {
        return Err(HttpError::new(StatusCode::CONFLICT, "this request does not belong to a session"));
    }
    request.app.authenticator.end_sessions(&parts.headers);
    request.user.local.audit("logged out of the console", "session");
    Ok(with_cookie(&request, &parts, None, "/login"))
}

fn page(request: &PageRequest, next: Option<&str>, user: &str, error: Option<String>) -> Response {
    let authenticator = &request.app.authenticator;
    html(&LoginPage {
        layout: Layout::bare("Log in"),
        next: own_path(next),
        user,
        accepts_passwords: authenticator.logins.accepts_passwords(),
        accepts_tokens: authenticator.logins.accepts_tokens(),
        accepts_certificates: authenticator.settings.accepts_certificates(),
        error,
    })
}

fn with_cookie(request: &PageRequest, parts: &Parts, id: Option<u128>, location: &str) -> Response {
    // Behind a proxy, only the browser knows that it uses TLS.
    let origin = parts.headers.get(header::ORIGIN);
    let is_secure =
        Peer::of(parts).has_tls || origin.is_some_and(|url| url.as_bytes().starts_with(b"https://"));
    let cookie = set_cookie(&parts.headers, id, is_secure, &request.app.authenticator.settings.path_prefix);
    ([(header::SET_COOKIE, cookie)], see_other(location)).into_response()
}

/// The path, unless a browser could read it as the address of another site.
fn own_path(path: Option<&str>) -> &str {
    let is_own = |path: &&str| {
        path.starts_with('/')
            && !path.starts_with("//")
            && path.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'\\')
    };
    path.filter(is_own).unwrap_or("/")
}
