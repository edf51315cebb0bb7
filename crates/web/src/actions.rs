//! Changes through the pages. Each takes three steps, all at one address such as `/actions/NAME?topic=…`:
//!
//! ```text
//!   GET                     the form                                          forms
//!   POST the input          the confirmation: exactly what would change       review
//!   POST the confirmation   the change, as a request of the Kafka protocol    confirmation, change
//! ```
//!
//! A step that fails shows the form again, with the input and the error. Every step is refused while the pages are
//! read-only.

mod abort;
mod admin;
mod change;
mod confirmation;
mod destination;
mod field;
mod forms;
mod input;
mod proposal;
mod publish;
mod republish;
mod reset;
mod review;
mod topic_config;

use crate::error::HttpError;
use crate::format::{sentence, size};
use crate::guard::{Form, UNSENT, see_other};
use crate::layout::Layout;
use crate::request::PageRequest;
use crate::respond::html;
use askama::Template;
use axum::extract::rejection::StringRejection;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use confirmation::{Confirmation, SignedConfirmation};
use field::{Control, Field};
use forms::Action;
use proposal::{ChangeTable, Proposal};
use std::sync::Arc;

/// A confirmation holds a message twice, and a browser may encode each byte as six. A message of 1 MiB always fits.
pub(crate) const MAX_FORM_BYTES: usize = 16 << 20;

#[derive(Template)]
#[template(path = "action_form.html")]
struct FormPage<'a> {
    layout: Layout,
    token: &'a str,
    back: String,
    /// Without any, the page only shows the error.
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
    table: ChangeTable,
    remarks: Vec<String>,
    has_input: bool,
    needs_password: bool,
    confirmation: SignedConfirmation,
    error: Option<String>,
}

/// The form of an action, or its confirmation if it has no fields.
pub(crate) async fn form(request: PageRequest) -> Result<Response, HttpError> {
    request.check_writable()?;
    let action = Action::of(&request)?;
    let notice = request.query_param(UNSENT).map(|_| "your session had ended, so nothing was changed");
    let page = match action.fields(&request).await {
        Ok(fields) if fields.is_empty() => confirm_page(&request, action, &Form::default(), notice).await,
        Ok(fields) => Ok(form_page(&request, action, fields, notice)),
        Err(refusal) => Err(refusal),
    };
    Ok(page.unwrap_or_else(|refusal| refusal_page(&request, action, Vec::new(), &refusal)))
}

/// Reviews the input of a form, or applies a confirmation and redirects to the page that shows the durable result.
pub(crate) async fn submit(
    request: PageRequest,
    headers: HeaderMap,
    body: Result<String, StringRejection>,
) -> Result<Response, HttpError> {
    let action = Action::of(&request)?;
    let form = Form::read(&request, &headers, &body.map_err(unreadable)?)?;
    let request = Arc::new(request);
    let Some(confirmation) = Confirmation::of(&request, &form)? else {
        return Ok(review(&request, action, &form, None).await);
    };
    let input = confirmation.input.clone();
    if form.text("edit").is_ok() {
        return Ok(form_page(&request, action, fill(action.fields(&request).await?, &input), None));
    }
    if let Err(refusal) = confirmation.change.check_password(&form) {
        return Ok(
            (refusal.status, review(&request, action, &input, Some(&refusal.error)).await).into_response()
        );
    }
    Ok(match confirmation.apply_once(&request, action, form).await {
        Ok(page) => see_other(&page),
        Err(refusal) => form_again(&request, action, &input, &refusal).await,
    })
}

async fn review(request: &PageRequest, action: Action, input: &Form, error: Option<&str>) -> Response {
    match confirm_page(request, action, input, error).await {
        Ok(page) => page,
        Err(refusal) => form_again(request, action, input, &refusal).await,
    }
}

async fn form_again(request: &PageRequest, action: Action, input: &Form, refusal: &HttpError) -> Response {
    // If the subject of the form is gone, the refusal says so.
    let fields = action.fields(request).await.unwrap_or_default();
    refusal_page(request, action, fill(fields, input), refusal)
}

fn fill(mut fields: Vec<Field>, input: &Form) -> Vec<Field> {
    for field in &mut fields {
        field.value = input.text(field.name).unwrap_or_default().to_owned();
    }
    fields
}

fn refusal_page(request: &PageRequest, action: Action, fields: Vec<Field>, refusal: &HttpError) -> Response {
    (refusal.status, form_page(request, action, fields, Some(&refusal.error))).into_response()
}

fn form_page(request: &PageRequest, action: Action, fields: Vec<Field>, error: Option<&str>) -> Response {
    html(&FormPage {
        layout: action.layout(request),
        token: &request.user.token,
        back: action.back(request),
        fields,
        error: error.map(sentence),
    })
}

async fn confirm_page(
    request: &PageRequest,
    action: Action,
    input: &Form,
    error: Option<&str>,
) -> Result<Response, HttpError> {
    let Proposal { change, table, remarks, premises } = review::propose(request, action, input).await?;
    change.validate(&request.user.local).await?;
    let needs_password = change.needs_password();
    let confirmation = Confirmation::new(request, change, premises, input.clone()).sign(request)?;
    // The rest of the form is two tokens and a password.
    if confirmation.encoded_bytes() + (64 << 10) > MAX_FORM_BYTES {
        return Err(too_large());
    }
    let has_history = request.app.broker.host().peek(|shard, _, _| shard.undelete_window().is_some()).await?;
    Ok(html(&ConfirmPage {
        layout: action.layout(request),
        token: &request.user.token,
        back: action.back(request),
        action,
        consequence: action.consequence(has_history),
        table,
        remarks: remarks.iter().map(|remark| sentence(remark)).collect(),
        has_input: !input.is_empty(),
        needs_password,
        confirmation,
        error: error.map(sentence),
    }))
}

fn unreadable(rejection: StringRejection) -> HttpError {
    match rejection.status() {
        StatusCode::PAYLOAD_TOO_LARGE => too_large(),
        status => HttpError::new(status, "the form did not arrive whole, so nothing was changed"),
    }
}

fn too_large() -> HttpError {
    let limit = size(MAX_FORM_BYTES as u64);
    let why =
        format!("the input is too large for a form, which holds {limit} when encoded; use the ottla command");
    HttpError::new(StatusCode::PAYLOAD_TOO_LARGE, why)
}
