//! The check before each handler: who the user is, and whether the user has the right of the route.

use crate::App;
use crate::cookie;
use crate::error::HttpError;
use crate::format::url_encode;
use crate::guard::{UNSENT, host, see_other};
use crate::peer::{Peer, has_passed_proxy};
use crate::request::{JSON, PageRequest};
use crate::user::{Admission, CURRENT_USER, PageRights, Right, User};
use axum::extract::{FromRequestParts, Request, State};
use axum::http::request::Parts;
use axum::http::{Method, StatusCode, header};
use axum::middleware::Next;
use axum::response::Response;
use ottla_broker::{Channel, LocalUser};
use std::sync::Arc;

/// What the check of one route knows.
#[derive(Clone)]
pub(crate) struct RouteGuard {
    pub(crate) app: Arc<App>,
    pub(crate) right: Right,
    pub(crate) page_rights: Arc<PageRights>,
}

/// Runs the handler as the user of the request, if the user has the right.
pub(crate) async fn authorize(State(guard): State<RouteGuard>, request: Request, next: Next) -> Response {
    let (mut parts, body) = request.into_parts();
    let mut user = guard.anonymous_user(&parts);
    let logged_in = guard.log_in(&mut user, &parts).await;
    parts.extensions.insert(user.clone());
    let answer = async {
        let checked = match logged_in {
            Ok(()) => guard.check(&mut parts).await,
            refused => refused,
        };
        match checked {
            Ok(()) => next.run(Request::from_parts(parts, body)).await,
            Err(refusal) => guard.refuse(&parts, &refusal),
        }
    };
    CURRENT_USER.scope(user, answer).await
}

impl RouteGuard {
    fn is_public(&self) -> bool {
        self.right == Right::Public
    }

    fn anonymous_user(&self, parts: &Parts) -> User {
        let app = &self.app;
        let admission = if !app.broker.is_secured() {
            Admission::Unsecured
        } else if app.authenticator.settings.allows_anonymous_read {
            Admission::AnonymousReader
        } else {
            Admission::NeedsLogin
        };
        User {
            local: LocalUser::anonymous(&app.broker, Peer::of(parts).address),
            admission,
            token: app.form_token(""),
            has_cookie: false,
            can_log_in: app.authenticator.has_users(),
            page_rights: Arc::clone(&self.page_rights),
        }
    }

    /// Makes the user the one that the credentials of the request prove, if it has any.
    async fn log_in(&self, user: &mut User, parts: &Parts) -> Result<(), HttpError> {
        if user.admission == Admission::Unsecured || self.is_public() {
            return Ok(());
        }
        let app = &self.app;
        // A login that only one channel accepts must not be remembered for another.
        let digest = |value: &[u8], channel: Channel| app.digest((value, channel.has_tls, channel.is_local));
        let peer = Peer::of(parts);
        if let Some(identity) = app.authenticator.identify(&user.local, &peer, &parts.headers, digest).await?
        {
            user.local = user.local.clone().authenticated_as(&identity.principal);
            user.admission = Admission::LoggedIn;
            user.token = app.form_token(&identity.principal);
            user.has_cookie = identity.has_cookie;
        }
        Ok(())
    }

    async fn check(&self, parts: &mut Parts) -> Result<(), HttpError> {
        if self.is_public() {
            return Ok(());
        }
        if parts.extensions.get::<User>().is_none_or(|user| user.admission == Admission::NeedsLogin) {
            self.app.authenticator.channel(&Peer::of(parts), &parts.headers)?;
            let why = "this page requires a login: open /login, or authenticate with a password (Basic), a \
                token (Bearer) or a client certificate, whichever the broker's listeners accept";
            return Err(HttpError::new(StatusCode::UNAUTHORIZED, why));
        }
        let request = PageRequest::from_request_parts(parts, &self.app).await?;
        request.require(self.right, request.param(self.right.parameter()))
    }

    /// Sends a browser to the place where it can log in. Tells a program how it can.
    fn refuse(&self, parts: &Parts, refusal: &HttpError) -> Response {
        let is_browser = is_browser(parts);
        if is_browser && let Some(location) = self.place_of_login(parts) {
            return see_other(&location);
        }
        let is_json = parts.uri.path().starts_with(JSON);
        let mut response = if is_json { refusal.as_json() } else { refusal.as_html() };
        // A challenge makes a browser open a dialog of its own, whose login cannot be ended.
        if refusal.status == StatusCode::UNAUTHORIZED && !is_browser {
            self.app.authenticator.add_challenges(response.headers_mut());
        }
        response
    }

    /// The form, or first the same address with TLS; none if the user has logged in, or cannot.
    fn place_of_login(&self, parts: &Parts) -> Option<String> {
        let authenticator = &self.app.authenticator;
        let user = parts.extensions.get::<User>()?;
        if user.admission != Admission::NeedsLogin
            || !user.can_log_in
            || !self.page_rights.contains_key("/login")
        {
            return None;
        }
        let path = &self.page_after_login(parts);
        if authenticator.channel(&Peer::of(parts), &parts.headers).is_ok() {
            return Some(format!("/login?next={}", url_encode(path)));
        }
        // Behind a proxy, the address with TLS may be this very request. Browsers send Sec-Fetch-Site over TLS.
        let is_direct = authenticator.tls.is_some()
            && !has_passed_proxy(&parts.headers)
            && !parts.headers.contains_key("sec-fetch-site");
        let host = host(&parts.headers).filter(|host| is_direct && host.port().is_some())?;
        Some(format!("https://{host}{path}"))
    }

    /// A form is not sent again after a login. The user returns to its page, which says so.
    fn page_after_login(&self, parts: &Parts) -> String {
        let (path, query) = (parts.uri.path(), parts.uri.query());
        match (&parts.method, query) {
            (&Method::GET, Some(query)) => format!("{path}?{query}"),
            (&Method::GET, None) => path.to_owned(),
            _ if !self.page_rights.contains_key(path) => "/".to_owned(),
            (_, Some(query)) => format!("{path}?{query}&{UNSENT}"),
            (_, None) => format!("{path}?{UNSENT}"),
        }
    }
}

/// A browser asks for HTML when it opens a page. The refresh of a page has its cookie.
fn is_browser(parts: &Parts) -> bool {
    let accepted = parts.headers.get(header::ACCEPT).and_then(|value| value.to_str().ok());
    !parts.headers.contains_key(header::AUTHORIZATION)
        && (accepted.is_some_and(|types| types.contains("text/html"))
            || parts.headers.contains_key("sec-fetch-site")
            || !cookie::session_ids(&parts.headers).is_empty() && !parts.uri.path().starts_with(JSON))
}
