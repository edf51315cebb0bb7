//! The table of routes. Each may also follow the prefix `/contexts/NAME`.

use super::call::{Call, Outcome};
use super::error::ApiError;
use super::target::{Path, Target};
use super::{schemas, settings, subjects};
use axum::http::{Method, StatusCode};
use std::pin::Pin;

pub(super) type Handler = fn(Call) -> Pin<Box<dyn Future<Output = Outcome> + Send>>;

struct Route {
    method: &'static str,
    /// A segment in braces is a parameter of [`Target`].
    segments: &'static [&'static str],
    handler: Handler,
}

macro_rules! routes {
    ($($method:ident [$($segment:literal)*] $handler:path,)*) => {
        &[$(Route { method: stringify!($method), segments: &[$($segment),*], handler: |call| Box::pin($handler(call)) },)*]
    };
}

const ROUTES: &[Route] = routes! {
    GET ["schemas" "ids" "{id}"] schemas::schema,
    GET ["schemas" "ids" "{id}" "schema"] schemas::schema_text,
    GET ["schemas" "ids" "{id}" "subjects"] schemas::subjects_of_schema,
    GET ["schemas" "ids" "{id}" "versions"] schemas::versions_of_schema,
    GET ["schemas" "guids" "{guid}"] schemas::schema,
    GET ["schemas" "guids" "{guid}" "ids"] schemas::ids_of_guid,
    GET ["schemas" "types"] schemas::types,
    GET ["schemas"] schemas::schemas,
    GET ["subjects"] subjects::subjects,
    POST ["subjects" "{subject}"] subjects::look_up,
    DELETE ["subjects" "{subject}"] subjects::delete_subject,
    GET ["subjects" "{subject}" "metadata"] subjects::version_with_metadata,
    GET ["subjects" "{subject}" "versions"] subjects::versions,
    POST ["subjects" "{subject}" "versions"] subjects::register,
    GET ["subjects" "{subject}" "versions" "{version}"] subjects::version,
    DELETE ["subjects" "{subject}" "versions" "{version}"] subjects::delete_version,
    GET ["subjects" "{subject}" "versions" "{version}" "schema"] subjects::version_text,
    GET ["subjects" "{subject}" "versions" "{version}" "referencedby"] subjects::referenced_by,
    POST ["compatibility" "subjects" "{subject}" "versions"] subjects::check,
    POST ["compatibility" "subjects" "{subject}" "versions" "{version}"] subjects::check,
    GET ["config"] settings::config,
    PUT ["config"] settings::set_config,
    DELETE ["config"] settings::delete_config,
    GET ["config" "{subject}"] settings::config,
    PUT ["config" "{subject}"] settings::set_config,
    DELETE ["config" "{subject}"] settings::delete_config,
    GET ["mode"] settings::mode,
    PUT ["mode"] settings::set_mode,
    DELETE ["mode"] settings::delete_mode,
    GET ["mode" "{subject}"] settings::mode,
    PUT ["mode" "{subject}"] settings::set_mode,
    DELETE ["mode" "{subject}"] settings::delete_mode,
    GET ["contexts"] schemas::contexts,
    DELETE ["contexts" "{context}"] schemas::delete_context,
    GET ["v1" "metadata" "id"] schemas::cluster_id,
    GET [] schemas::root,
    POST [] schemas::root,
};

impl Route {
    fn matches(&self, path: &Path<'_>) -> bool {
        self.segments.len() == path.segments.len()
            && self
                .segments
                .iter()
                .zip(&path.segments)
                .all(|(own, given)| own.starts_with('{') || own == given)
    }
}

/// The handler of a request, and what its path names.
pub(super) fn find(method: &Method, path: &Path<'_>) -> Result<(Handler, Target), ApiError> {
    let method = if method == Method::HEAD { "GET" } else { method.as_str() };
    let of_path = || ROUTES.iter().filter(|route| route.matches(path));
    if let Some(route) = of_path().find(|route| route.method == method) {
        return Ok((route.handler, Target::of(path, route.segments)?));
    }
    let allowed: Vec<_> = of_path().map(|route| route.method).collect();
    if allowed.is_empty() {
        let why = "the schema registry has no such path; write a slash in a subject name as %2F";
        return Err(ApiError::http(StatusCode::NOT_FOUND, why));
    }
    Err(ApiError::wrong_method(method, allowed.join(", ")))
}

/// The method and the path of every route, with its parameters in braces.
pub fn all_routes() -> Vec<(&'static str, String)> {
    ROUTES.iter().map(|route| (route.method, format!("/{}", route.segments.join("/")))).collect()
}
