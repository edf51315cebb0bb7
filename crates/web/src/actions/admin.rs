//! The actions on users, ACLs, quotas, the configuration of groups, and log levels. Each subject has a file with its
//! forms, its changes and their requests.

mod acls;
mod configs;
mod quotas;
mod users;

pub(super) use users::password;

use super::field::Field;
use super::proposal::ChangeTable;
use crate::error::HttpError;
use crate::format::url_encode;
use crate::guard::Form;
use crate::layout::Layout;
use crate::request::PageRequest;
use ottla_broker::LocalUser;
use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum AdminAction {
    AddUser,
    ChangePassword,
    DeleteUser,
    AddAcl,
    DeleteAcl,
    SetQuota,
    DeleteQuota,
    ConfigureGroup,
    SetLogLevel,
}

#[derive(Deserialize, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum AdminChange {
    User(users::UserChange),
    Acl(acls::AclChange),
    Quota(quotas::QuotaChange),
    Config(configs::ConfigChange),
}

impl AdminAction {
    pub(super) fn named(name: &str) -> Option<AdminAction> {
        Some(match name {
            "add-user" => AdminAction::AddUser,
            "change-password" => AdminAction::ChangePassword,
            "delete-user" => AdminAction::DeleteUser,
            "add-acl" => AdminAction::AddAcl,
            "delete-acl" => AdminAction::DeleteAcl,
            "set-quota" => AdminAction::SetQuota,
            "delete-quota" => AdminAction::DeleteQuota,
            "configure-group" => AdminAction::ConfigureGroup,
            "set-log-level" => AdminAction::SetLogLevel,
            _ => return None,
        })
    }

    pub(super) fn label(self) -> &'static str {
        match self {
            AdminAction::AddUser => "Add user",
            AdminAction::ChangePassword => "Change password",
            AdminAction::DeleteUser => "Delete user",
            AdminAction::AddAcl => "Add ACL",
            AdminAction::DeleteAcl => "Delete ACL",
            AdminAction::SetQuota => "Set quota",
            AdminAction::DeleteQuota => "Delete quota",
            AdminAction::ConfigureGroup => "Change configuration",
            AdminAction::SetLogLevel => "Set log level",
        }
    }

    pub(super) fn consequence(self) -> &'static str {
        match self {
            AdminAction::AddUser => "The user will be able to do whatever the ACLs allow.",
            AdminAction::ChangePassword => {
                "The old password stops working. By default, this also disconnects the clients that logged in with it."
            }
            AdminAction::DeleteUser => {
                "The user's clients are disconnected and can no longer log in. The user's ACLs and quotas are kept."
            }
            AdminAction::AddAcl => {
                "The ACLs take effect immediately. A DENY overrides every ALLOW, including your own."
            }
            AdminAction::DeleteAcl => {
                "The ACL stops applying immediately, even if your own permissions depend on it."
            }
            AdminAction::SetQuota => "Clients that exceed the limit are throttled immediately.",
            AdminAction::DeleteQuota => "The default quota applies instead, if there is one.",
            AdminAction::ConfigureGroup => "The value takes effect immediately.",
            AdminAction::SetLogLevel => "The level applies to this node until it restarts.",
        }
    }

    pub(super) fn is_destructive(self) -> bool {
        matches!(self, AdminAction::DeleteUser | AdminAction::DeleteAcl | AdminAction::DeleteQuota)
    }

    /// The navigation entry, and the page that the action starts from.
    fn origin(self) -> (&'static str, &'static str) {
        match self {
            AdminAction::AddUser | AdminAction::ChangePassword | AdminAction::DeleteUser => {
                ("Users", "/users")
            }
            AdminAction::AddAcl | AdminAction::DeleteAcl => ("ACLs", "/acls"),
            AdminAction::SetQuota | AdminAction::DeleteQuota => ("Quotas", "/quotas"),
            AdminAction::ConfigureGroup => ("Groups", "/group/config"),
            AdminAction::SetLogLevel => ("Log levels", "/log-levels"),
        }
    }

    pub(super) fn layout(self, request: &PageRequest) -> Layout {
        let title = match self {
            AdminAction::ConfigureGroup => format!("{}: {}", self.label(), request.text("group")),
            AdminAction::SetLogLevel => format!("{}: {}", self.label(), request.text("logger")),
            _ => self.label().to_owned(),
        };
        Layout { section: self.origin().0, ..Layout::bare(title) }
    }

    pub(super) fn back(self, request: &PageRequest) -> String {
        let (_, path) = self.origin();
        match self {
            AdminAction::ConfigureGroup => format!("{path}?id={}", url_encode(&request.text("group"))),
            _ => path.to_owned(),
        }
    }

    pub(super) async fn fields(self, request: &PageRequest) -> Result<Vec<Field>, HttpError> {
        Ok(match self {
            AdminAction::AddUser => users::fields(),
            AdminAction::AddAcl => acls::fields(),
            AdminAction::SetQuota => quotas::fields(request).await?,
            AdminAction::ConfigureGroup => configs::group_fields(request).await?,
            AdminAction::SetLogLevel => configs::logger_fields(request).await?,
            AdminAction::ChangePassword
            | AdminAction::DeleteUser
            | AdminAction::DeleteAcl
            | AdminAction::DeleteQuota => Vec::new(),
        })
    }

    pub(super) async fn propose(
        self,
        request: &PageRequest,
        form: &Form,
    ) -> Result<(AdminChange, ChangeTable), HttpError> {
        let user = |(change, table)| (AdminChange::User(change), table);
        let acl = |(change, table)| (AdminChange::Acl(change), table);
        let quota = |(change, table)| (AdminChange::Quota(change), table);
        let config = |(change, table)| (AdminChange::Config(change), table);
        match self {
            AdminAction::AddUser => users::propose_new(request, form).await.map(user),
            AdminAction::ChangePassword => users::propose_password(request).await.map(user),
            AdminAction::DeleteUser => users::propose_deletion(request).await.map(user),
            AdminAction::AddAcl => acls::propose_new(form).map(acl),
            AdminAction::DeleteAcl => acls::propose_deletion(request).await.map(acl),
            AdminAction::SetQuota => quotas::propose_limit(request, form).await.map(quota),
            AdminAction::DeleteQuota => quotas::propose_deletion(request).await.map(quota),
            AdminAction::ConfigureGroup => configs::propose_group_key(request, form).await.map(config),
            AdminAction::SetLogLevel => configs::propose_level(request, form).await.map(config),
        }
    }
}

impl AdminChange {
    /// The kind of change and its subject, for the log.
    pub(super) fn summary(&self) -> (&'static str, &str) {
        match self {
            AdminChange::User(change) => change.summary(),
            AdminChange::Acl(change) => change.summary(),
            AdminChange::Quota(change) => change.summary(),
            AdminChange::Config(change) => change.summary(),
        }
    }

    /// Whether the confirmation asks for a password. A password that an earlier form took would have to be part of the
    /// confirmation's page.
    pub(super) fn needs_password(&self) -> bool {
        matches!(self, AdminChange::User(users::UserChange::SetPassword { .. }))
    }

    /// What the confirmation says above its table.
    pub(super) fn remarks(&self, request: &PageRequest) -> Vec<String> {
        match self {
            AdminChange::User(change) => change.remarks(request),
            AdminChange::Acl(_) | AdminChange::Quota(_) | AdminChange::Config(_) => Vec::new(),
        }
    }

    /// Asks the broker whether it would accept the change, if the request has such a mode.
    pub(super) async fn validate(&self, user: &LocalUser) -> Result<(), HttpError> {
        match self {
            AdminChange::Quota(change) => change.send(user, true).await,
            AdminChange::Config(change) => change.send(user, true).await,
            AdminChange::User(_) | AdminChange::Acl(_) => Ok(()),
        }
    }

    /// Makes the change; `form` is the confirmation. Returns the address of the page that shows the result.
    pub(super) async fn apply(&self, request: &PageRequest, form: &Form) -> Result<String, HttpError> {
        let user = &request.user.local;
        match self {
            AdminChange::User(change) => change.apply(user, form).await.map(|()| "/users".to_owned()),
            AdminChange::Acl(change) => change.apply(user).await.map(|()| "/acls".to_owned()),
            AdminChange::Quota(change) => change.send(user, false).await.map(|()| "/quotas".to_owned()),
            AdminChange::Config(change) => change.send(user, false).await.map(|()| change.page()),
        }
    }
}
