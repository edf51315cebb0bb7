//! The mistakes that the broker has noticed in applications.

use crate::diagnosis::{self, PageFindings};
use crate::error::HttpError;
use crate::layout::Layout;
use crate::request::PageRequest;
use askama::Template;
use axum::http::StatusCode;
use ottla_broker::Diagnosis;
use ottla_doctor::Coverage;
use serde::Serialize;

/// All findings that the user may see.
#[derive(Template, Serialize)]
#[template(path = "findings.html")]
pub(crate) struct FindingsPage {
    #[serde(skip)]
    layout: Layout,
    #[serde(flatten)]
    diagnosis: PageFindings,
    checked: Option<Coverage>,
}

impl FindingsPage {
    fn coverage(&self) -> Option<String> {
        Some(self.checked.as_ref()?.describe(|time| format!("{} UTC", crate::format::moment(time))))
    }
}

pub(crate) async fn findings(request: PageRequest) -> Result<FindingsPage, HttpError> {
    // Return an error, because an empty list would suggest that all is well.
    let unavailable = |error| HttpError::new(StatusCode::SERVICE_UNAVAILABLE, diagnosis::unavailable(&error));
    let Diagnosis { findings, checked, .. } = diagnosis::read(&request, None).await.map_err(unavailable)?;
    let diagnosis = PageFindings { findings, findings_error: None };
    Ok(FindingsPage { layout: request.layout("Findings", "Findings"), diagnosis, checked })
}
