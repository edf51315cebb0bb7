//! The handlers that serve the reference at `/reference/`.

use super::Site;
use crate::error::HttpError;
use crate::layout::{Place, content_type};
use crate::respond::{internal_error, with_type};
use axum::extract::Path;
use axum::response::{IntoResponse, Redirect, Response};
use ottla_microscope::schemas::Schemas;

/// The reference of a running broker.
pub(crate) fn site() -> Site {
    Site { place: Place::Broker, ..Site::new(Schemas::built_in(), ottla_broker::served_versions) }
}

pub(crate) async fn redirect_to_index() -> Redirect {
    Redirect::permanent("/reference/index.html")
}

pub(crate) async fn file(Path(name): Path<String>) -> Response {
    match site().file(&name) {
        Ok(Some(content)) => with_type(content_type(&name), content),
        Ok(None) => {
            HttpError::not_found("the reference has no such page; it starts at /reference/").into_response()
        }
        Err(why) => internal_error(&why.to_string()),
    }
}
