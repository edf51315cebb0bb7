//! Confluent's REST API of the schema registry: below [`PREFIX`] at the console's address, and alone at its own.
//!
//! The clients are programs, and look-ups by id are frequent. So a request passes none of the layers of the pages:
//!
//! ```text
//!   error      `{error_code, message}`
//!   memory     the budgets of bodies and answers
//!   target     the context, the subject, the version or the id that a path names; the query
//!   body       reads a body, and its fields
//!   answer     writes JSON, large answers piece by piece
//!   admission  host names, browsers and logins
//!   call       a request that was admitted
//!   rights     what its user may read and change
//!   subjects, schemas, settings   the handlers
//!   routes     the table of routes
//! ```

mod admission;
mod answer;
mod body;
mod call;
mod error;
mod memory;
mod rights;
mod routes;
mod schemas;
mod settings;
mod subjects;
mod target;

pub use routes::all_routes;

use crate::App;
use admission::Entrance;
use axum::Router;
use axum::extract::Request;
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::any;
use body::RequestBody;
use call::{Call, Service};
use error::ApiError;
use ottla_broker::registry::RegistryCode;
use serde_json::Value;
use std::sync::Arc;
use target::{Path, Query};

/// Where the registry is at the console's address.
pub const PREFIX: &str = "/registry";

const MEDIA_TYPE: &str = "application/vnd.schemaregistry.v1+json";
/// An answer has one of these types if the client accepts nothing else.
const OTHER_MEDIA_TYPES: [&str; 2] = ["application/vnd.schemaregistry+json", "application/json"];

/// The routes below [`PREFIX`].
pub(crate) fn routes_at_console(app: &Arc<App>) -> Router {
    let service = Service::new(app, Entrance::Console);
    let handler = any(move |request: Request| respond(Arc::clone(&service), request));
    let paths = [PREFIX.to_owned(), format!("{PREFIX}/"), format!("{PREFIX}/{{*path}}")];
    paths.iter().fold(Router::new(), |router, path| router.route(path, handler.clone()))
}

/// The routes of the address that serves only the registry.
pub fn routes_at_own_address(app: &Arc<App>) -> Router {
    let service = Service::new(app, Entrance::OwnAddress);
    Router::new().fallback(move |request: Request| respond(Arc::clone(&service), request))
}

/// Whether a path at the console's address belongs to the registry.
pub(crate) fn has_prefix(path: &str) -> bool {
    path.strip_prefix(PREFIX).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

/// The answer of a node that does not serve yet. Clients try again, or try their next URL.
pub(crate) async fn not_ready(request: Request, why: &str) -> Response {
    let (parts, body) = request.into_parts();
    RequestBody::new(&parts.headers, body).discard().await;
    with_headers(ApiError::http(StatusCode::SERVICE_UNAVAILABLE, why).into_response(), &parts.headers)
}

async fn respond(service: Arc<Service>, request: Request) -> Response {
    let (mut parts, body) = request.into_parts();
    let mut body = RequestBody::new(&parts.headers, body);
    let mut response = run(&service, &mut parts, &mut body).await.unwrap_or_else(ApiError::into_response);
    body.discard().await;
    if response.status() == StatusCode::UNAUTHORIZED {
        service.app.authenticator.add_challenges(response.headers_mut());
    }
    with_headers(response, &parts.headers)
}

async fn run(
    service: &Arc<Service>,
    parts: &mut Parts,
    body: &mut RequestBody,
) -> Result<Response, ApiError> {
    let user = admission::admit(&service.app, service.entrance, parts).await?;
    if !ottla_registry_formats::HAS_PARSERS {
        let why = "this build has no schema registry: enable the cargo feature `registry`";
        return Err(ApiError::http(StatusCode::NOT_IMPLEMENTED, why));
    }
    let path = match service.entrance {
        Entrance::Console => parts.uri.path().strip_prefix(PREFIX).unwrap_or_default(),
        Entrance::OwnAddress => parts.uri.path(),
    };
    let (handler, target) = routes::find(&parts.method, &Path::parse(path)?)?;
    let query = Query::parse(parts.uri.query().unwrap_or_default());
    let mut call = Call { service: Arc::clone(service), user, target, query, body: Value::Null };
    if parts.method.is_safe() {
        return handler(call).await;
    }
    let mut reservation = None;
    if parts.method != Method::DELETE {
        body::check_media_type(&parts.headers)?;
        (call.body, reservation) = body.read_json(&service.memory.bodies).await?;
    }
    // A task of its own, so that a client that disconnects neither escapes the audit nor frees memory that is in use.
    let task = tokio::spawn(async move {
        let _reservation = reservation;
        handler(call).await
    });
    task.await.map_err(|ended| {
        ApiError::of(RegistryCode::Store, format!("the request did not complete: {ended}"))
    })?
}

fn with_headers(mut response: Response, request: &HeaderMap) -> Response {
    let accepted = request.get(header::ACCEPT).map(HeaderValue::as_bytes);
    let media_type = OTHER_MEDIA_TYPES.into_iter().find(|other| accepted == Some(other.as_bytes()));
    let fixed = [
        (header::CONTENT_TYPE, media_type.unwrap_or(MEDIA_TYPE)),
        (header::CACHE_CONTROL, "no-store"),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (const { HeaderName::from_static("cross-origin-resource-policy") }, "same-origin"),
    ];
    for (name, value) in fixed {
        response.headers_mut().insert(name, HeaderValue::from_static(value));
    }
    response
}
