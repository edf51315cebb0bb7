//! The outboxes, as the leader sees them.

use crate::error::HttpError;
use crate::kafka::send;
use crate::layout::Layout;
use crate::request::PageRequest;
use askama::Template;
use axum::http::StatusCode;
use ottla_admin::outboxes;
use ottla_outbox::status::Status;
use serde::Serialize;

#[derive(Template, Serialize)]
#[template(path = "outboxes.html")]
pub(crate) struct OutboxesPage {
    #[serde(skip)]
    layout: Layout,
    outboxes: Vec<Status>,
}

pub(crate) async fn outboxes(request: PageRequest) -> Result<OutboxesPage, HttpError> {
    let response = send(&request.user.local, outboxes::describe(), 4, |_| None).await?;
    let unreadable = || HttpError::new(StatusCode::SERVICE_UNAVAILABLE, "the leader runs another version");
    let outboxes = outboxes::statuses(&response).ok_or_else(unreadable)?;
    Ok(OutboxesPage { layout: request.layout("Outboxes", "Outboxes"), outboxes })
}
