//! Copies ACLs and quotas, and finds the users, whose passwords no API reveals.

use super::Importer;
use super::source::check;
use crate::failure::ImportFailure;
use ottla_admin::{acls, quotas, users};
use ottla_client::ClientError;
use ottla_core::acls::CreateAcls;
use ottla_core::config::{AUTHENTICATION, Authentication};
use ottla_core::quotas::{AlterQuotas, QuotaChange};
use ottla_types::acl::{Acl, Permission};
use ottla_types::record::AclsChanged;
use ottla_wire::messages::DescribeAclsResponse;
use ottla_wire::{ErrorCode, Request};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

/// ACLs in one record.
const ACLS_AT_ONCE: usize = 1000;

impl Importer {
    pub(super) async fn copy_access(&mut self) -> Result<(), ImportFailure> {
        self.require_authentication().await?;
        self.copy_acls().await?;
        self.copy_quotas().await?;
        let listed = self.list("the names of users", users::describe_all(), |found| found.error_code).await;
        let Some(response) = self.report.optional("the names of users", listed)? else { return Ok(()) };
        self.note_users_without_password(response.results.iter().map(|user| user.user.to_string()).collect())
            .await
    }

    /// If the source made the import authenticate, a broker must not serve the copy to anybody by accident.
    async fn require_authentication(&self) -> Result<(), ImportFailure> {
        if !self.source.client.options().security.authenticates() {
            return Ok(());
        }
        let name = Authentication::SomeListeners.name();
        self.target.protect([(AUTHENTICATION.to_owned(), name.to_owned())].into()).await
    }

    /// `names` are the users of the source.
    pub(super) async fn note_users_without_password(
        &mut self,
        mut names: BTreeSet<String>,
    ) -> Result<(), ImportFailure> {
        let missing = self.target.read(move |shard| {
            for (name, _) in shard.users().all() {
                names.remove(name);
            }
            names
        });
        self.report.users = missing.await?;
        Ok(())
    }

    async fn copy_acls(&mut self) -> Result<(), ImportFailure> {
        // A source without an authorizer has no ACLs.
        let code = |code| if ErrorCode(code) == ErrorCode::SECURITY_DISABLED { 0 } else { code };
        let listed = self.list("the ACLs", acls::describe_all(), |found| code(found.error_code)).await;
        let Some(response) = self.report.essential("the ACLs".to_owned(), listed)? else { return Ok(()) };
        let wanted = self.copyable_acls(&response);
        let current: BTreeSet<Acl> = self.target.read(|shard| shard.acls().all().cloned().collect()).await?;
        let removed: Vec<_> = current.difference(&wanted).cloned().collect();
        let removal = |some: &[Acl]| AclsChanged { removed: some.to_vec(), added: Vec::new() }.into();
        self.target.append(removed.chunks(ACLS_AT_ONCE).map(removal).collect()).await?;
        let added: Vec<_> = wanted.difference(&current).cloned().collect();
        for some in added.chunks(ACLS_AT_ONCE) {
            let results = self.target.submit(CreateAcls { acls: some.to_vec() }).await?;
            for (acl, error) in
                some.iter().zip(results).filter_map(|(acl, result)| Some((acl, result.err()?)))
            {
                self.leave_out_acl(
                    &acl.principal,
                    &acl.resource_name,
                    acl.permission == Permission::Deny,
                    error,
                );
            }
        }
        Ok(())
    }

    fn copyable_acls(&mut self, response: &DescribeAclsResponse) -> BTreeSet<Acl> {
        let mut copyable = BTreeSet::new();
        for resource in &response.resources {
            for entry in &resource.acls {
                let is_address =
                    entry.host == *"*" || entry.host.contains('/') || entry.host.parse::<IpAddr>().is_ok();
                let denies = entry.permission_type.cast_unsigned() == Permission::Deny.number();
                let (has_effect, why) = match acls::decode(resource, entry) {
                    _ if !is_address => {
                        (false, "its host is a hostname, and Kafka only matches IP addresses")
                    }
                    None => (true, "its resource type or operation is unknown"),
                    Some(acl) => {
                        copyable.insert(acl);
                        continue;
                    }
                };
                self.leave_out_acl(&entry.principal, &resource.resource_name, denies && has_effect, why);
            }
        }
        copyable
    }

    /// Without an ACL that denies, clients could do more than in the source.
    fn leave_out_acl(&mut self, principal: &str, resource: &str, denies: bool, why: impl ToString) {
        let what = format!("an ACL of {principal:?} on {resource:?}");
        if denies { self.report.miss(what, why) } else { self.report.leave_out(what, why) }
    }

    async fn copy_quotas(&mut self) -> Result<(), ImportFailure> {
        let listed = self.list("the quotas", quotas::describe_all(), |found| found.error_code).await;
        let Some(response) = self.report.optional("the quotas", listed)? else { return Ok(()) };
        let removals = self.target.read(|shard| {
            let removal = |limits: &quotas::Limits| limits.keys().map(|key| (key.clone(), None)).collect();
            shard.quotas().all().map(|(entity, limits)| (entity.clone(), removal(limits))).collect()
        });
        let mut changes: BTreeMap<quotas::Entity, BTreeMap<String, Option<f64>>> = removals.await?;
        for (entity, limits) in quotas::read(&response) {
            let is_known = entity.keys().all(|kind| quotas::ENTITY_TYPES.contains(&kind.as_str()));
            for (key, limit) in limits {
                if is_known && quotas::keys_of(&entity).contains(&key.as_str()) {
                    changes.entry(entity.clone()).or_default().insert(key, Some(limit));
                } else {
                    self.report.leave_out(
                        format!("{key} of {}", quotas::entity_text(&entity)),
                        "Ottla has no such quota",
                    );
                }
            }
        }
        let changes = changes
            .into_iter()
            .map(|(entity, limits)| QuotaChange { entity, limits: Vec::from_iter(limits) });
        let altered = self.target.submit(AlterQuotas { changes: changes.collect() }).await?;
        altered.map_err(|_| {
            ImportFailure::new("the quotas exceed the memory limit").remedy("Raise it with --set.")
        })
    }

    /// The response to a request for a list of the whole cluster.
    async fn list<R: Request + Clone>(
        &self,
        what: &str,
        request: R,
        error_code: impl Fn(&R::Response) -> i16,
    ) -> Result<R::Response, ClientError> {
        let response = self.source.call(request).await?;
        check(error_code(&response), R::KEY.name(), || what.to_owned())?;
        Ok(response)
    }
}
