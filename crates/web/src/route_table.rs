//! The type of the table of routes. A route cannot be added without the right that it needs.

use crate::App;
use crate::access::{RouteGuard, authorize};
use crate::error::HttpError;
use crate::request::{JSON, PageRequest};
use crate::respond::{html, json};
use crate::user::{PageRights, Right};
use askama::Template;
use axum::Router;
use axum::handler::Handler;
use axum::http::Method;
use axum::middleware::from_fn_with_state;
use axum::response::Response;
use axum::routing::{MethodRouter, get, post};
use serde::Serialize;
use std::pin::Pin;
use std::sync::Arc;

/// A row of the table of routes.
#[derive(Clone, Debug)]
pub struct Route {
    /// GET or POST.
    pub method: Method,
    /// The path, with its parameters in braces.
    pub path: String,
    /// What a user of a secured broker needs.
    pub right: Right,
}

/// The handler of a page. It is a trait object because axum's layers around each distinct type of handler are slow to
/// compile.
type PageHandler = Arc<dyn Fn(PageRequest) -> Pin<Box<dyn Future<Output = Response> + Send>> + Send + Sync>;

/// Routes with their handlers.
#[derive(Default)]
pub(crate) struct RouteTable(Vec<(Route, MethodRouter<Arc<App>>)>);

impl RouteTable {
    pub(crate) fn get<T: 'static>(&mut self, path: &str, right: Right, handler: impl Handler<T, Arc<App>>) {
        self.0.push((Route { method: Method::GET, path: path.to_owned(), right }, get(handler)));
    }

    /// Adds a public route for health checks. HAProxy sends OPTIONS unless it is told otherwise.
    pub(crate) fn probe<T: 'static>(&mut self, path: &str, handler: impl Handler<T, Arc<App>>) {
        let route = Route { method: Method::GET, path: path.to_owned(), right: Right::Public };
        self.0.push((route, get(handler.clone()).options(handler)));
    }

    pub(crate) fn post<T: 'static>(&mut self, path: &str, right: Right, handler: impl Handler<T, Arc<App>>) {
        self.0.push((Route { method: Method::POST, path: path.to_owned(), right }, post(handler)));
    }

    /// Adds the two routes of a page: `make` builds one value, which is rendered as HTML at `path` and written as JSON
    /// below [`JSON`].
    pub(crate) fn page<T, F>(&mut self, path: &str, right: Right, make: fn(PageRequest) -> F)
    where
        T: Template + Serialize + 'static,
        F: Future<Output = Result<T, HttpError>> + Send + 'static,
    {
        let as_html: PageHandler = Arc::new(move |request| {
            let page = make(request);
            Box::pin(async move { page.await.map_or_else(|error| error.as_html(), |page| html(&page)) })
        });
        let as_json: PageHandler = Arc::new(move |request| {
            let page = make(request);
            Box::pin(async move { page.await.map_or_else(|error| error.as_json(), |page| json(&page)) })
        });
        self.get_page(path, right, as_html);
        self.get_page(&format!("{JSON}{path}"), right, as_json);
    }

    fn get_page(&mut self, path: &str, right: Right, handler: PageHandler) {
        self.get(path, right, move |request: PageRequest| handler(request));
    }

    pub(crate) fn routes(&self) -> impl Iterator<Item = &Route> {
        self.0.iter().map(|(route, _)| route)
    }

    /// A router in which each handler runs only for a user with the right of its route.
    pub(crate) fn into_router(self, app: &Arc<App>) -> Router<Arc<App>> {
        let pages = self.routes().filter(|route| route.method == Method::GET);
        let page_rights: PageRights = pages.map(|route| (route.path.clone(), route.right)).collect();
        let page_rights = Arc::new(page_rights);
        self.0.into_iter().fold(Router::new(), |router, (Route { path, right, .. }, handler)| {
            let guard = RouteGuard { app: Arc::clone(app), right, page_rights: Arc::clone(&page_rights) };
            router.route(&path, handler.route_layer(from_fn_with_state(guard, authorize)))
        })
    }
}
