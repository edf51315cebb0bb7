//! `ottla acl explain`: decides one operation as the broker does, from its ACLs and its settings (S-403).

use super::flags::{RESOURCES, ResourceFlags, parse_principal};
use super::{object, requests};
use crate::failure::Failure;
use crate::output::out::Out;
use clap::Args;
use ottla_admin::acls::parse_operation;
use ottla_client::Client;
use ottla_core::acls::{Access, AclIndex, Decision};
use ottla_types::acl::Operation;
use ottla_types::record::AclsChanged;
use serde_json::json;
use std::net::IpAddr;

#[derive(Args)]
pub(super) struct Explain {
    /// The client's principal.
    #[arg(long, value_name = "User:NAME", value_parser = parse_principal, requires = RESOURCES)]
    principal: String,
    /// The operation to check, such as read, write or describe.
    #[arg(long, value_parser = parse_operation)]
    operation: Operation,
    /// The client's IP address, as the broker sees it.
    #[arg(long, value_name = "ADDRESS", default_value = "127.0.0.1")]
    host: IpAddr,
    #[command(flatten)]
    resources: ResourceFlags,
}

/// What the broker's settings say about a principal. Each is none if the broker does not show that setting.
#[derive(Clone, Copy)]
struct Exemptions {
    is_super_user: Option<bool>,
    allows_without_acl: Option<bool>,
}

impl Explain {
    pub(super) async fn run(&self, client: &Client, is_json: bool, out: &mut Out) -> Result<(), Failure> {
        let access = self.access()?;
        let mut index = AclIndex::default();
        let added = requests::describe(client).await?.into_iter().collect();
        index.apply(&AclsChanged { removed: Vec::new(), added });
        let exemptions = Exemptions::read(client, &self.principal).await?;
        let decision = index.decide(&access);
        let is_allowed = exemptions.allows(decision);
        let is_super_user = exemptions.is_super_user == Some(true);
        let acl = index.deciding_acl(&access).filter(|_| !is_super_user);
        let verdict = match (decision, is_allowed) {
            (Decision::NoAcl, _) if !is_super_user => "NO_ACL",
            (_, Some(true)) => "ALLOWED",
            (_, Some(false)) => "DENIED",
            (_, None) => "UNKNOWN",
        };
        if is_json {
            let acl = acl.as_ref().map(object);
            return Ok(out.json(&json!({ "decision": verdict, "allowed": is_allowed, "acl": acl }))?);
        }
        let Access { principal, host, operation, resource_type, resource_name } = access;
        out.line(format!(
            "{verdict}: {principal} from {host} {operation} on {resource_type}:{resource_name}"
        ))?;
        match (acl, is_allowed) {
            _ if is_super_user => out.line("The principal is in super.users, so no ACL applies to it.")?,
            (Some(acl), _) => out.line(format!("Deciding ACL: {acl}"))?,
            _ if decision == Decision::Denied => {
                out.line("The resource has ACLs, and none of them allows this.")?
            }
            (None, Some(true)) => {
                out.line("The broker allows this, because allow.everyone.if.no.acl.found is true.")?
            }
            (None, _) => out.line("The broker denies this unless allow.everyone.if.no.acl.found is true.")?,
        }
        if is_allowed.is_none() {
            out.line(
                "A principal in super.users is allowed regardless of ACLs. The broker did not show its settings: that \
                 needs DESCRIBE_CONFIGS on the cluster, and Apache Kafka always hides them.",
            )?;
        }
        Ok(())
    }

    fn access(&self) -> Result<Access<'_>, Failure> {
        let [(resource_type, resource_name)] = self.resources.all()[..] else {
            return Err(Failure::new("explain takes exactly one resource"));
        };
        if self.operation == Operation::All {
            return Err(Failure::new("no request requires the operation ALL")
                .remedy("Specify a single operation, such as read."));
        }
        let host = self.host.to_canonical();
        Ok(Access {
            principal: &self.principal,
            host,
            operation: self.operation,
            resource_type,
            resource_name,
        })
    }
}

impl Exemptions {
    async fn read(client: &Client, principal: &str) -> Result<Exemptions, Failure> {
        let settings = requests::broker_settings(client).await?;
        // Kafka omits these keys if they are not set, and hides their values otherwise.
        let value = |key: &str| settings.as_ref()?.get(key).map_or(Some(""), Option::as_deref);
        Ok(Exemptions {
            is_super_user: value("super.users")
                .map(|names| names.split(';').any(|name| name.trim() == principal)),
            allows_without_acl: value("allow.everyone.if.no.acl.found")
                .map(|value| value.trim().eq_ignore_ascii_case("true")),
        })
    }

    /// None if the answer depends on a setting that is hidden.
    fn allows(self, decision: Decision) -> Option<bool> {
        let by_acls = match decision {
            Decision::Allowed => Some(true),
            Decision::Denied => Some(false),
            Decision::NoAcl => self.allows_without_acl,
        };
        match (self.is_super_user, by_acls) {
            (Some(true), _) | (_, Some(true)) => Some(true),
            (Some(false), Some(false)) => Some(false),
            _ => None,
        }
    }
}
