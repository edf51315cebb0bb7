//! Applies a confirmation at most once, and only while its premises hold. All actions pass through here.
//!
//! The page carries the resolved change, so "all records" means the records that it showed. The signature ties it to
//! its user, its address and this process, which remembers what it has applied.

use super::change::Change;
use super::forms::Action;
use super::proposal::Premise;
use super::review;
use crate::error::HttpError;
use crate::guard::Form;
use crate::outcomes::Outcome;
use crate::request::PageRequest;
use axum::http::StatusCode;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use subtle::ConstantTimeEq;

#[derive(Deserialize, Serialize)]
pub(super) struct Confirmation {
    number: u64,
    pub(super) change: Change,
    premises: Vec<Premise>,
    /// The form that was reviewed.
    pub(super) input: Form,
}

/// The hidden fields of the page.
pub(super) struct SignedConfirmation {
    pub(super) json: String,
    pub(super) signature: String,
}

impl SignedConfirmation {
    /// Its size in the body of a request.
    pub(super) fn encoded_bytes(&self) -> usize {
        form_urlencoded::byte_serialize(self.json.as_bytes()).map(str::len).sum()
    }
}

impl Confirmation {
    pub(super) fn new(
        request: &PageRequest,
        change: Change,
        premises: Vec<Premise>,
        input: Form,
    ) -> Confirmation {
        Confirmation { number: request.app.outcomes.next_number(), change, premises, input }
    }

    pub(super) fn sign(&self, request: &PageRequest) -> Result<SignedConfirmation, HttpError> {
        let json = serde_json::to_string(self).map_err(internal)?;
        Ok(SignedConfirmation { signature: signature(request, &json), json })
    }

    /// None if the form is the input of an action, and not its confirmation.
    pub(super) fn of(request: &PageRequest, form: &Form) -> Result<Option<Confirmation>, HttpError> {
        let Ok(json) = form.text("confirmation") else { return Ok(None) };
        if !bool::from(signature(request, json).as_bytes().ct_eq(form.text("signature")?.as_bytes())) {
            let why = "this page has not shown you that confirmation, so nothing was changed";
            return Err(HttpError::new(StatusCode::FORBIDDEN, why));
        }
        serde_json::from_str(json).map(Some).map_err(internal)
    }

    /// `form` is the submitted page, which may have a password.
    pub(super) async fn apply_once(self, request: &Arc<PageRequest>, action: Action, form: Form) -> Outcome {
        let outcomes = &request.app.outcomes;
        let request = Arc::clone(request);
        outcomes.once(self.number, async move { self.apply(&request, action, &form).await }).await
    }

    async fn apply(&self, request: &PageRequest, action: Action, form: &Form) -> Outcome {
        let unchanged = |refusal: HttpError| {
            HttpError::new(refusal.status, format!("nothing was changed: {}", refusal.error))
        };
        self.check_premises(request, action).await.map_err(unchanged)?;
        let page = self.change.apply(request, form).await?;
        let (action, subject) = self.change.summary();
        request.user.local.audit("changed in the console", format_args!("{action} {subject}"));
        Ok(page)
    }

    async fn check_premises(&self, request: &PageRequest, action: Action) -> Result<(), HttpError> {
        let current = match &self.change {
            // Another review would search again, and find later messages too.
            Change::Republish(selection) => selection.premises(request).await?,
            _ => review::propose(request, action, &self.input).await?.premises,
        };
        match self.premises.iter().find(|premise| !current.contains(premise)) {
            Some(premise) => {
                Err(HttpError::new(StatusCode::CONFLICT, format!("{} since the review", premise.otherwise)))
            }
            None => Ok(()),
        }
    }
}

fn signature(request: &PageRequest, json: &str) -> String {
    let signed = ("confirmation", request.user.local.principal(), &request.path, &request.query, json);
    format!("{:032x}", request.app.digest(signed))
}

fn internal(error: serde_json::Error) -> HttpError {
    HttpError::new(StatusCode::INTERNAL_SERVER_ERROR, error.to_string())
}
