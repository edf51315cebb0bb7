//! The ACLs, with a filter by principal and resource.

use crate::admin::{self, AclRow};
use crate::error::HttpError;
use crate::layout::Layout;
use crate::request::PageRequest;
use askama::Template;
use ottla_admin::acls::Mistake;
use ottla_types::acl::{Acl, EVERY_PRINCIPAL, PatternType, ResourceType, WILDCARD};
use serde::Serialize;

#[derive(Template, Serialize)]
#[template(path = "acls.html")]
pub(crate) struct AclsPage {
    #[serde(skip)]
    layout: Layout,
    #[serde(skip)]
    filter: AclSearch,
    has_authorizer: bool,
    acls: Vec<AclLine>,
    left_out: usize,
}

#[derive(Serialize)]
struct AclLine {
    #[serde(flatten)]
    acl: AclRow,
    /// Why the ACL matches no request; none if it can match one.
    mistake: Option<String>,
}

/// An empty field selects all ACLs.
struct AclSearch {
    principal: String,
    resource_type: String,
    name: String,
}

impl AclSearch {
    /// Selects the ACLs that contain the texts, and those that apply to them by a prefix or a wildcard.
    fn selects(&self, acl: &Acl) -> bool {
        let applies = match acl.pattern_type {
            PatternType::Literal => acl.resource_name == WILDCARD,
            PatternType::Prefixed => self.name.starts_with(&acl.resource_name),
        };
        // A whole principal, as in the links of the Users page, must not select those that only begin with it.
        let is_of_principal = match self.principal.split_once(':') {
            Some((_, name)) if !name.is_empty() => acl.principal == self.principal,
            _ => acl.principal.contains(&self.principal),
        };
        (applies || acl.resource_name.contains(&self.name))
            && (acl.principal == EVERY_PRINCIPAL || is_of_principal)
            && (self.resource_type.is_empty() || acl.resource_type.name() == self.resource_type)
    }
}

pub(crate) async fn acls(request: PageRequest) -> Result<AclsPage, HttpError> {
    let filter = AclSearch {
        principal: request.text("principal"),
        resource_type: request.text("type").to_uppercase(),
        name: request.text("name"),
    };
    let all = admin::acls(&request.user.local).await?;
    let (selected, left_out) =
        super::truncate(all.iter().flatten().filter(|acl| filter.selects(acl)).collect());
    let lines = selected.into_iter().map(|acl| AclLine {
        acl: AclRow::of(acl),
        mistake: Mistake::of(acl).filter(|mistake| mistake.is_certain).map(|mistake| mistake.cause),
    });
    Ok(AclsPage {
        layout: Layout { refresh: false, ..request.layout("ACLs", "ACLs") },
        has_authorizer: all.is_some(),
        acls: lines.collect(),
        filter,
        left_out,
    })
}
