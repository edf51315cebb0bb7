//! The checks before every route: the host name of the request, and the security headers of the response.
//!
//! Another site can point a host name of its own at this address (DNS rebinding) and then read every response as its
//! own. So a request must name the broker by an IP address, by localhost or by a configured name. Forms that change
//! something carry a token that other sites cannot read, and are refused if the browser says that another site sent
//! them.

use crate::App;
use crate::error::HttpError;
use crate::request::{JSON, PageRequest};
use axum::extract::{Request, State};
use axum::http::uri::Authority;
use axum::http::{HeaderMap, HeaderName, HeaderValue, StatusCode, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use serde::{Deserialize, Serialize};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use subtle::ConstantTimeEq;

/// Only content of this server; no frames and no inline script.
const POLICY: &str = "default-src 'none'; style-src 'self'; script-src 'self'; img-src 'self' data:; connect-src 'self'; \
                      form-action 'self'; frame-ancestors 'none'; base-uri 'none'";
/// The health checks of load balancers name a pool as their host, or none at all.
const PROBE_PATHS: [&str; 3] = ["/health", "/ready", "/leader"];
/// A scraper may use any host name if the server listens on more than the loopback interface.
const METRICS_PATH: &str = "/metrics";

/// The query parameter of the page after a login, if the session had ended when a form was sent.
pub(crate) const UNSENT: &str = "unsent";

/// The listener that has accepted a request.
#[derive(Clone)]
pub(crate) struct Listener {
    pub(crate) app: Arc<App>,
    pub(crate) address: SocketAddr,
}

/// Checks the host name, runs the handler, and adds the security headers.
pub(crate) async fn guard(State(listener): State<Listener>, request: Request, next: Next) -> Response {
    let path = request.uri().path();
    let mut response = match check_host(&listener, request.headers(), path) {
        Ok(()) => next.run(request).await,
        Err(refusal) if path.starts_with(JSON) => refusal.as_json(),
        Err(refusal) => refusal.as_html(),
    };
    let headers = response.headers_mut();
    // A page with an inline script sets its own policy.
    headers.entry(header::CONTENT_SECURITY_POLICY).or_insert(HeaderValue::from_static(POLICY));
    let fixed = [
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (header::REFERRER_POLICY, "same-origin"),
        (HeaderName::from_static("cross-origin-opener-policy"), "same-origin"),
        (HeaderName::from_static("cross-origin-resource-policy"), "same-origin"),
    ];
    for (name, value) in fixed {
        headers.insert(name, HeaderValue::from_static(value));
    }
    headers.entry(header::CACHE_CONTROL).or_insert(HeaderValue::from_static("no-store"));
    response
}

fn check_host(
    Listener { app, address }: &Listener,
    headers: &HeaderMap,
    path: &str,
) -> Result<(), HttpError> {
    let is_for_programs =
        PROBE_PATHS.contains(&path) || (path == METRICS_PATH && !address.ip().is_loopback());
    if is_for_programs && !is_from_browser(headers) {
        return Ok(());
    }
    check_host_name(app, headers)
}

/// A page that reads from its own origin without TLS sends only the name of the browser's engine.
pub(crate) fn is_from_browser(headers: &HeaderMap) -> bool {
    let agent = headers.get(header::USER_AGENT).and_then(|agent| agent.to_str().ok()).unwrap_or_default();
    headers.contains_key(header::ORIGIN)
        || headers.contains_key("sec-fetch-site")
        || agent.contains("AppleWebKit/")
        || agent.contains("Gecko/")
}

/// Refuses a host name that another site may own.
pub(crate) fn check_host_name(app: &App, headers: &HeaderMap) -> Result<(), HttpError> {
    let host = host(headers).ok_or_else(|| HttpError::bad_request("the request has no valid Host header"))?;
    let name = host.host().trim_matches(['[', ']']).to_ascii_lowercase();
    let known = name.parse::<IpAddr>().is_ok()
        || name == "localhost"
        || name.ends_with(".localhost")
        || app.names.contains(&name);
    if known {
        return Ok(());
    }
    let why = format!(
        "the broker does not accept requests for the host name {name:?}, which may belong to another site: use its IP address or \
         localhost, or add the name to ottla.http.host.names"
    );
    Err(HttpError::new(StatusCode::MISDIRECTED_REQUEST, why))
}

pub(crate) fn host(headers: &HeaderMap) -> Option<Authority> {
    let mut all = headers.get_all(header::HOST).iter();
    let host = all.next()?.to_str().ok()?.parse().ok();
    host.filter(|_| all.next().is_none())
}

/// A form that one of this server's pages sent.
#[derive(Clone, Default, Deserialize, Serialize)]
pub(crate) struct Form(Vec<(String, String)>);

impl Form {
    /// Parses a form, and refuses it if another site may have sent it.
    ///
    /// # Errors
    /// The pages are read-only, or the form is not from one of them.
    pub(crate) fn read(request: &PageRequest, headers: &HeaderMap, body: &str) -> Result<Form, HttpError> {
        request.check_writable()?;
        Form::read_also_if_read_only(request, headers, body)
    }

    /// The same, for a form that changes nothing in the broker.
    pub(crate) fn read_also_if_read_only(
        request: &PageRequest,
        headers: &HeaderMap,
        body: &str,
    ) -> Result<Form, HttpError> {
        check_same_origin(headers)?;
        let form = Form::parse(body.as_bytes());
        if form.text("token").is_ok_and(|token| token.as_bytes().ct_eq(request.user.token.as_bytes()).into())
        {
            return Ok(form);
        }
        Err(refusal("the form's token is not valid, which can happen after a broker restart"))
    }

    /// Parses a form, whichever site has sent it.
    pub(crate) fn parse(body: &[u8]) -> Form {
        Form(form_urlencoded::parse(body).into_owned().collect())
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// A field.
    ///
    /// # Errors
    /// The form has no such field.
    pub(crate) fn text(&self, name: &str) -> Result<&str, HttpError> {
        let found = self.0.iter().find(|(key, _)| key == name);
        found
            .map(|(_, value)| value.as_str())
            .ok_or_else(|| HttpError::bad_request(format!("the form has no field {name}")))
    }

    /// A field that is a number.
    ///
    /// # Errors
    /// The form has no such field, or its text is not a number of the type.
    pub(crate) fn number<T: std::str::FromStr>(&self, name: &str) -> Result<T, HttpError> {
        let text = self.text(name)?.trim();
        text.parse().map_err(|_| {
            HttpError::bad_request(format!("{name} is not a number in the valid range: {text:?}"))
        })
    }
}

/// Redirects the browser to a page after a form was processed.
pub(crate) fn see_other(location: &str) -> Response {
    (StatusCode::SEE_OTHER, [(header::LOCATION, location.to_owned())]).into_response()
}

/// Refuses a form if the browser says that another site has sent it.
pub(crate) fn check_same_origin(headers: &HeaderMap) -> Result<(), HttpError> {
    let site = headers.get("sec-fetch-site").map(HeaderValue::as_bytes);
    if site.is_some_and(|site| site != b"same-origin") {
        return Err(refusal("the form was sent from another site"));
    }
    if let Some(origin) = headers.get(header::ORIGIN) {
        let origin = origin.to_str().unwrap_or_default();
        let own = host(headers).is_some_and(|host| {
            origin.split_once("://").is_some_and(|(_, origin)| origin.eq_ignore_ascii_case(host.as_str()))
        });
        if !own {
            return Err(refusal("the form was sent from another site"));
        }
    }
    Ok(())
}

fn refusal(why: &str) -> HttpError {
    HttpError::new(
        StatusCode::FORBIDDEN,
        format!("{why}, so this request has changed nothing: go back, reload the page and try again"),
    )
}
