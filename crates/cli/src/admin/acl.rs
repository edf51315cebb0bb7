//! `ottla acl`: lists, adds and removes ACLs, and explains a decision with the broker's own index (S-403).

mod explain;
pub(crate) mod flags;
pub(crate) mod requests;

use crate::connection::Connect;
use crate::failure::Failure;
use crate::output::out::Out;
use crate::output::terminal::say;
use clap::{Args, Subcommand};
use explain::Explain;
use flags::{AclFlags, ResourceFlags, parse_principal};
use ottla_admin::acls::Mistake;
use ottla_core::acls::{AclFilter, PatternFilter};
use ottla_types::acl::{Acl, EVERY_PRINCIPAL};
use serde_json::Value;
use std::collections::BTreeSet;

/// List, add and remove ACLs, and explain why an operation is allowed or denied.
#[derive(Args)]
pub(crate) struct AclCommand {
    #[command(flatten)]
    connect: Connect,
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// List all ACLs, or only those that apply to a principal or resource, including prefix and wildcard matches.
    #[command(visible_alias = "ls")]
    List(List),
    /// Add an ACL for each combination of principal, host, resource and operation.
    Add {
        #[command(flatten)]
        flags: AclFlags,
        /// Accept a name that looks like a pattern, for a group, id or user that really has that name.
        #[arg(long)]
        literal: bool,
    },
    /// Remove exactly the ACLs that `add` would create with the same flags.
    Remove(AclFlags),
    /// Show whether the ACLs allow an operation, and which ACL decides it.
    Explain(Explain),
}

#[derive(Args)]
struct List {
    /// Only list the ACLs for this principal and for User:*.
    #[arg(long, value_name = "User:NAME", value_parser = parse_principal)]
    principal: Option<String>,
    #[command(flatten)]
    resources: ResourceFlags,
}

impl AclCommand {
    pub(crate) async fn run(self, out: &mut Out) -> Result<(), Failure> {
        let client = self.connect.client().await?;
        let json = self.connect.is_json();
        let acls = match self.command {
            Command::List(list) => {
                let mut acls = requests::describe(&client).await?;
                acls.retain(|acl| list.selects(acl));
                warn_of_mistakes(&acls);
                acls
            }
            Command::Add { flags, literal } => {
                let acls = flags.acls()?;
                acls.iter().try_for_each(|acl| flags::check(acl, literal))?;
                requests::create(&client, &acls).await?;
                acls
            }
            Command::Remove(flags) => {
                let removed = requests::delete(&client, flags.acls()?).await?;
                if removed.is_empty() {
                    return Err(Failure::new("none of these ACLs exists")
                        .remedy("Run `ottla acl list` to see the ACLs."));
                }
                removed
            }
            Command::Explain(explain) => return explain.run(&client, json, out).await,
        };
        if json {
            return Ok(out.json(&Value::Array(acls.iter().map(object).collect()))?);
        }
        let rows: Vec<_> = acls.iter().map(|acl| cells(acl).map(str::to_owned).to_vec()).collect();
        Ok(out
            .table(&["RESOURCE", "PATTERN", "NAME", "PRINCIPAL", "HOST", "OPERATION", "PERMISSION"], &rows)?)
    }
}

impl List {
    fn selects(&self, acl: &Acl) -> bool {
        let resources = self.resources.all();
        let mut filters = resources.iter().map(|(resource_type, name)| AclFilter {
            resource_type: Some(*resource_type),
            resource_name: Some((*name).to_owned()),
            pattern: PatternFilter::Match,
            principal: None,
            host: None,
            operation: None,
            permission: None,
        });
        self.principal
            .as_deref()
            .is_none_or(|principal| [principal, EVERY_PRINCIPAL].contains(&&*acl.principal))
            && (resources.is_empty() || filters.any(|filter| filter.selects(acl)))
    }
}

/// Other tools store ACLs that `add` refuses.
fn warn_of_mistakes(acls: &BTreeSet<Acl>) {
    let mistakes = acls.iter().filter_map(Mistake::of).filter(|mistake| mistake.is_certain);
    for cause in mistakes.map(|mistake| mistake.cause).collect::<BTreeSet<_>>() {
        say(format!("an ACL has no effect: {cause}"));
    }
}

fn cells(acl: &Acl) -> [&str; 7] {
    let Acl { resource_type, pattern_type, resource_name, principal, host, operation, permission } = acl;
    [
        resource_type.name(),
        pattern_type.name(),
        resource_name,
        principal,
        host,
        operation.name(),
        permission.name(),
    ]
}

fn object(acl: &Acl) -> Value {
    let keys =
        ["resource_type", "pattern_type", "resource_name", "principal", "host", "operation", "permission"];
    keys.into_iter().zip(cells(acl)).collect()
}
