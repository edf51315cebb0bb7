//! Serves the console below `ottla.http.path.prefix`, for a proxy that shares one host name among several programs.
//!
//! Handlers and templates know only paths from the root. This layer takes the prefix off a request, and puts it in
//! front of the links and redirects of the response. A request without the prefix is served too, so the proxy may strip
//! it, and health checks, Prometheus and the commands need not know it.

use axum::Router;
use axum::body::{Body, Bytes};
use axum::extract::{Request, State};
use axum::http::{HeaderValue, Uri, header};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::Response;
use futures_util::TryStreamExt;
use std::sync::Arc;

/// How a link from the root begins. Users' text cannot contain these, because its quotes are escaped.
const LINKS: [&str; 4] = [" href=\"/", " src=\"/", " action=\"/", " formaction=\"/"];

/// `prefix` is empty, or begins with a slash and does not end with one.
pub(crate) fn serve_under(prefix: String, routes: Router) -> Router {
    if prefix.is_empty() {
        return routes;
    }
    // The layer must run before the routes are matched.
    Router::new().fallback_service(routes).layer(from_fn_with_state(Arc::<str>::from(prefix), translate))
}

async fn translate(State(prefix): State<Arc<str>>, mut request: Request, next: Next) -> Response {
    if let Some(uri) = without_prefix(request.uri(), &prefix) {
        *request.uri_mut() = uri;
    }
    let (mut parts, body) = next.run(request).await.into_parts();
    let location = parts.headers.get(header::LOCATION).and_then(|location| location.to_str().ok());
    let prefixed = location.filter(|path| path.starts_with('/')).map(|path| format!("{prefix}{path}"));
    if let Some(location) = prefixed.and_then(|path| HeaderValue::try_from(path).ok()) {
        parts.headers.insert(header::LOCATION, location);
    }
    let content_type = parts.headers.get(header::CONTENT_TYPE);
    if !content_type.is_some_and(|name| name.as_bytes().starts_with(b"text/html")) {
        return Response::from_parts(parts, body);
    }
    parts.headers.remove(header::CONTENT_LENGTH);
    // Each chunk is the whole output of a template, so no link is split between two.
    let chunks = body.into_data_stream().map_ok(move |chunk| with_prefixed_links(&chunk, &prefix));
    Response::from_parts(parts, Body::from_stream(chunks))
}

fn without_prefix(uri: &Uri, prefix: &str) -> Option<Uri> {
    let path = uri.path().strip_prefix(prefix).filter(|rest| rest.is_empty() || rest.starts_with('/'))?;
    let query = uri.query().map(|query| format!("?{query}")).unwrap_or_default();
    format!("{}{query}", if path.is_empty() { "/" } else { path }).parse().ok()
}

fn with_prefixed_links(html: &Bytes, prefix: &str) -> String {
    let prefixed =
        |html: String, link: &str| html.replace(link, &format!("{}{prefix}/", link.trim_end_matches('/')));
    LINKS.into_iter().fold(String::from_utf8_lossy(html).into_owned(), prefixed)
}
