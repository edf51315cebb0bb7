//! The routes: the handler of each path.

use crate::App;
use crate::error::HttpError;
use crate::request::{JSON, page};
use crate::respond::with_type;
use crate::{actions, guard, health, layout, metrics, pages, reference};
use axum::Router;
use axum::extract::DefaultBodyLimit;
use axum::http::{Method, StatusCode, Uri};
use axum::middleware::from_fn_with_state;
use axum::response::Response;
use axum::routing::{get, post};
use std::sync::Arc;

/// All routes, behind the guard. They are built when the first connection arrives, so that the broker starts fast.
pub fn routes(app: Arc<App>) -> Router {
    let router = Router::new()
        .route("/health", get(health::health))
        .route("/ready", get(health::ready))
        .route("/metrics", get(metrics::metrics))
        .route("/decode", get(reference::decode::form).post(reference::decode::decode))
        .layer(DefaultBodyLimit::max(reference::decode::MAX_BYTES))
        .route("/reference", get(reference::serve::redirect_to_index))
        .route("/reference/", get(reference::serve::redirect_to_index))
        .route("/reference/{*name}", get(reference::serve::file));
    let router = layout::ASSETS.iter().fold(router, |router, (name, content)| {
        router.route(&format!("/{name}"), get(async || with_type(layout::content_type(name), *content)))
    });
    broker_pages(router)
        .fallback(not_found)
        .method_not_allowed_fallback(method_not_allowed)
        .layer(from_fn_with_state(Arc::clone(&app), guard::guard))
        .with_state(app)
}

async fn not_found(uri: Uri) -> Response {
    let error = HttpError::not_found("there is no page at this address");
    respond(&uri, &error)
}

async fn method_not_allowed(uri: Uri, method: Method) -> Response {
    let why = format!("this address does not accept {method}");
    respond(&uri, &HttpError::new(StatusCode::METHOD_NOT_ALLOWED, why))
}

fn respond(uri: &Uri, error: &HttpError) -> Response {
    if uri.path().starts_with(JSON) { error.as_json() } else { error.as_html() }
}

/// The pages of the running broker.
fn broker_pages(router: Router<Arc<App>>) -> Router<Arc<App>> {
    let router = page(router, "/", pages::overview::overview);
    let router = page(router, "/topics", pages::topics::topics);
    let router = page(router, "/topics/{topic}", pages::topics::topic);
    let router = page(router, "/topics/{topic}/{partition}", pages::records::records);
    let router = page(router, "/topics/{topic}/config", pages::config::topic);
    let router = page(router, "/config", pages::config::broker);
    let router = page(router, "/groups", pages::groups::groups);
    let router = page(router, "/group", pages::groups::group);
    let router = page(router, "/transactions", pages::transactions::transactions);
    let router = page(router, "/transaction", pages::transactions::transaction);
    let router = page(router, "/transaction/abort", pages::abort::confirm);
    let router = page(router, "/clients", pages::clients::clients);
    let router = page(router, "/client", pages::clients::client);
    let router = page(router, "/frames", pages::frames::frames);
    let router = page(router, "/frame", pages::frames::frame);
    router
        .route("/topics/{topic}/messages", get(pages::messages::as_html))
        .route(&format!("{JSON}/topics/{{topic}}/messages"), get(pages::messages::as_json))
        .route("/topics/{topic}/{partition}/{offset}/{field}", get(pages::records::download_field))
        .route("/frames.pcapng", get(pages::frames::capture))
        .route("/actions/apply", post(actions::apply))
        .route("/actions/{action}", get(actions::form).post(actions::review))
        .route("/transaction/abort", post(pages::abort::abort))
        .route("/frames", post(pages::frames::control))
}
