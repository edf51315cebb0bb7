//! The findings and the recent transactions that the user of a request may see.

use crate::request::PageRequest;
use crate::user::User;
use ottla_broker::Diagnosis;
use ottla_doctor::Finding;
use std::io;

/// With a transactional id, the caller must have checked that the user may describe it.
///
/// # Errors
/// This node is a replica, and its leader does not answer.
pub(crate) async fn read(request: &PageRequest, transactional_id: Option<&str>) -> io::Result<Diagnosis> {
    let mut diagnosis = request.app.broker.diagnosis(transactional_id).await?;
    let user = &request.user;
    diagnosis.findings.retain_mut(|finding| restrict(finding, user));
    if let Some(checked) = &mut diagnosis.checked
        && !(user.sees_cluster() && checked.groups.iter().all(|one| user.sees_group(&one.group)))
    {
        checked.retain_groups(|group| user.sees_group(group));
    }
    for story in &mut diagnosis.transactions {
        story.consumed.retain(|row| user.sees_group(&row.group) && user.sees_topic(&row.topic));
        story.produced.retain(|row| user.sees_topic(&row.topic));
    }
    Ok(diagnosis)
}

/// Returns whether the user may describe every resource in a finding. Describing a topic does not reveal its readers,
/// so they are removed from a topic-only finding unless the user may list connections.
fn restrict(finding: &mut Finding, user: &User) -> bool {
    if finding.group.is_none() && finding.transactional_id.is_none() && !user.sees_cluster() {
        finding.clients.clear();
    }
    finding.group.iter().all(|group| user.sees_group(group))
        && finding.transactional_id.iter().all(|id| user.sees_transactional_id(id))
        && finding.topic.iter().all(|topic| user.sees_topic(topic))
}

/// The findings shown alongside a page's main content. That content is still shown if the leader is unavailable.
#[derive(Debug, Default, serde::Serialize)]
pub(crate) struct PageFindings {
    pub(crate) findings: Vec<Finding>,
    /// Why the list is empty although there may be findings.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) findings_error: Option<String>,
}

impl PageFindings {
    pub(crate) fn of(diagnosis: &io::Result<Diagnosis>, belongs: impl Fn(&Finding) -> bool) -> PageFindings {
        match diagnosis {
            Ok(diagnosis) => PageFindings {
                findings: diagnosis.findings.iter().filter(|finding| belongs(finding)).cloned().collect(),
                findings_error: None,
            },
            Err(error) => PageFindings { findings: Vec::new(), findings_error: Some(unavailable(error)) },
        }
    }
}

pub(crate) fn unavailable(error: &io::Error) -> String {
    format!("the findings are unavailable because the leader is not responding: {error}")
}
