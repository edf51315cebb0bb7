//! An administrator aborts an open transaction: a page that says what is lost, and a form that does it. The form names
//! exactly the transaction that the page showed. Its response is sent when the abort is durable.

use super::transactions::find;
use crate::error::HttpError;
use crate::format::{moment, span, url_encode};
use crate::guard::{Form, see_other};
use crate::layout::Layout;
use crate::request::PageRequest;
use crate::shard::abort::{self, Target};
use crate::shard::transactions::TransactionDetail;
use crate::user::Right;
use askama::Template;
use axum::http::{HeaderMap, StatusCode};
use axum::response::Response;
use ottla_types::acl::Operation;
use serde::Serialize;

/// A client with WRITE can abort the transaction too, by fencing its producer.
pub(crate) const RIGHT: Right = Right::TransactionalId(&[Operation::Write, Operation::Describe]);

/// The page that asks for confirmation.
#[derive(Template, Serialize)]
#[template(path = "abort.html")]
pub(crate) struct AbortPage {
    #[serde(skip)]
    layout: Layout,
    #[serde(flatten)]
    detail: TransactionDetail,
    /// The token that the form sends back.
    token: String,
}

pub(crate) async fn confirm(request: PageRequest) -> Result<AbortPage, HttpError> {
    request.check_writable()?;
    let detail = find(&request).await?;
    let mut layout = request.layout(format!("Abort the transaction of {}?", detail.id), "Transactions");
    layout.refresh = false;
    Ok(AbortPage { layout, token: request.user.token.clone(), detail })
}

/// Aborts the transaction that a form names.
pub(crate) async fn abort(
    request: PageRequest,
    headers: HeaderMap,
    body: String,
) -> Result<Response, HttpError> {
    let form = Form::read(&request, &headers, &body)?;
    let id = form.text("id")?.to_owned();
    request.require(RIGHT, &id)?;
    let target = Target {
        transactional_id: id.clone(),
        producer_id: form.number("producer_id")?,
        epoch: form.number("epoch")?,
        started_ms: form.number("started_ms")?,
    };
    if !abort::abort(&request.app.broker, request.user.local.author(), target).await? {
        let why = "this transaction is no longer open: it has ended, or another one has started; nothing \
            was changed";
        return Err(HttpError::new(StatusCode::CONFLICT, why));
    }
    request.user.local.audit("changed in the console", format_args!("abort-transaction {id}"));
    Ok(see_other(&format!("/transaction?id={}", url_encode(&id))))
}
