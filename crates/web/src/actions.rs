//! Changes through the pages. Each takes three steps:
//!
//! ```text
//!   GET  /actions/NAME?topic=…   the form                                        forms
//!   POST /actions/NAME?topic=…   the confirmation: exactly what would change     review
//!   POST /actions/apply          the change, as a request of the Kafka protocol  change
//! ```
//!
//! The confirmation carries the resolved change, so "all records" means the records that it showed. Every step is
//! refused while the pages are read-only.

mod admin;
mod change;
mod field;
mod forms;
mod input;
mod publish;
mod republish;
mod review;

use crate::error::HttpError;
use crate::format::sentence;
use crate::guard::{Form, see_other};
use crate::layout::Layout;
use crate::request::PageRequest;
use crate::respond::html;
use askama::Template;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use change::Change;
use field::{Control, Field};
use forms::Action;
use review::Proposal;

#[derive(Template)]
#[template(path = "action_form.html")]
struct FormPage<'a> {
    layout: Layout,
    token: &'a str,
    back: String,
    fields: Vec<Field>,
    error: Option<String>,
}

#[derive(Template)]
#[template(path = "action_confirm.html")]
struct ConfirmPage<'a> {
    layout: Layout,
    token: &'a str,
    back: String,
    action: Action,
    consequence: &'static str,
    proposal: Proposal,
    /// The change as JSON.
    change: String,
}

/// The form of an action, or its confirmation if it has no fields.
pub(crate) async fn form(request: PageRequest) -> Result<Response, HttpError> {
    request.check_writable()?;
    let action = Action::of(&request)?;
    let fields = action.fields(&request).await?;
    if fields.is_empty() {
        return confirmation(&request, action, &Form::default()).await;
    }
    Ok(form_page(&request, action, fields, None))
}

/// The confirmation, or the form again with the input and what is wrong with it.
pub(crate) async fn review(
    request: PageRequest,
    headers: HeaderMap,
    body: String,
) -> Result<Response, HttpError> {
    let form = Form::read(&request, &headers, &body)?;
    let action = Action::of(&request)?;
    let refusal = match confirmation(&request, action, &form).await {
        Ok(page) => return Ok(page),
        Err(refusal) => refusal,
    };
    let mut fields = action.fields(&request).await?;
    for field in &mut fields {
        field.value = form.text(field.name).unwrap_or_default().to_owned();
    }
    Ok((refusal.status, form_page(&request, action, fields, Some(sentence(&refusal.error)))).into_response())
}

/// Applies a confirmed change, and redirects to the page that shows it once it is durable.
pub(crate) async fn apply(
    request: PageRequest,
    headers: HeaderMap,
    body: String,
) -> Result<Response, HttpError> {
    let form = Form::read(&request, &headers, &body)?;
    let change: Change = serde_json::from_str(form.text("change")?).map_err(|error| {
        HttpError::bad_request(format!("the form does not contain a valid change: {error}"))
    })?;
    // A second click makes the browser drop its request. Use a separate task so that the change still completes.
    let applied = tokio::spawn(async move {
        let page = change.apply(&request, &form).await?;
        let (action, subject) = change.summary();
        request.user.local.audit("changed in the console", format_args!("{action} {subject}"));
        Ok(see_other(&page))
    });
    applied.await.map_err(|error| HttpError::new(StatusCode::INTERNAL_SERVER_ERROR, error.to_string()))?
}

fn form_page(request: &PageRequest, action: Action, fields: Vec<Field>, error: Option<String>) -> Response {
    html(&FormPage {
        layout: action.layout(request),
        token: &request.user.token,
        back: action.back(request),
        fields,
        error,
    })
}

async fn confirmation(request: &PageRequest, action: Action, form: &Form) -> Result<Response, HttpError> {
    let proposal = review::propose(request, action, form).await?;
    proposal.change.validate(&request.user.local).await?;
    let change = serde_json::to_string(&proposal.change)
        .map_err(|error| HttpError::new(StatusCode::INTERNAL_SERVER_ERROR, error.to_string()))?;
    let has_history = request.app.broker.host().peek(|shard, _, _| shard.undelete_window().is_some()).await?;
    Ok(html(&ConfirmPage {
        layout: action.layout(request),
        token: &request.user.token,
        back: action.back(request),
        action,
        consequence: action.consequence(has_history),
        proposal,
        change,
    }))
}
