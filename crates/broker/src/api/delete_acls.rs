//! DeleteAcls 1-3: deletes the ACLs that filters select, in one atomic change. Without an authorizer SECURITY_DISABLED.
//!
//! The filters are applied to a copy of the ACLs, outside the lock. The command then names each selected ACL.

use super::AnswerError;
use super::common::acl_rows::{self, NO_AUTHORIZER};
use super::common::authorization::Verdict;
use crate::context::Context;
use crate::security::audit;
use crate::security::authorizer::{Resource, Rights};
use crate::session::Session;
use crate::work::{self, Pool};
use ottla_core::acls::{AclFilter, DeleteAcls, PatternFilter};
use ottla_types::acl::{Acl, Operation};
use ottla_wire::messages::delete_acls_request::DeleteAclsFilter;
use ottla_wire::messages::delete_acls_response::{DeleteAclsFilterResult, DeleteAclsMatchingAcl};
use ottla_wire::messages::{DeleteAclsRequest, DeleteAclsResponse};
use ottla_wire::{ErrorCode, Text};
use std::collections::{BTreeMap, BTreeSet};

/// The memory of the rows that show an ACL again for another filter (S-215), in bytes. Beyond it, an ACL is shown only
/// for the first filter that selects it.
const MAX_REPEATED_BYTES: usize = 1 << 20;

/// Needs ALTER on the cluster (S-335).
pub(crate) fn authorize(
    request: &mut DeleteAclsRequest,
    rights: &Rights<'_>,
    _version: i16,
) -> Verdict<DeleteAclsResponse> {
    let code = ErrorCode::CLUSTER_AUTHORIZATION_FAILED;
    let allowed = rights.allows(Operation::Alter, Resource::Cluster);
    Verdict::when(allowed, || all_refused(request, code, code.meaning()))
}

pub(crate) async fn answer(
    ctx: &Context,
    session: &Session,
    request: DeleteAclsRequest,
    _version: i16,
) -> Result<DeleteAclsResponse, AnswerError> {
    if ctx.rights(session).is_unlimited() {
        return Ok(all_refused(&request, ErrorCode::SECURITY_DISABLED, NO_AUTHORIZER));
    }
    let acls = acl_rows::stored(ctx, |_| true).await?;
    work::move_to(Pool::Answers).await;
    let mut selector = Selector::new(&acls);
    let mut clock = ctx.work.clock();
    let mut selections = Vec::with_capacity(request.filters.len());
    for given in &request.filters {
        selections.push(match filter(given) {
            Err(error) => Err(refused(ErrorCode::INVALID_REQUEST, &error.to_string())),
            Ok(_) if clock.is_exhausted() => Err(refused(
                ErrorCode::REQUEST_TIMED_OUT,
                "the request ran out of time on its other filters: resend this filter",
            )),
            Ok(filter) => Ok(clock.measure(|| selector.select(&filter))),
        });
        clock.pause().await;
    }
    let selected = acls.iter().enumerate().filter(|(position, _)| !selector.remaining.contains(position));
    let filters = selected.map(|(_, acl)| acl.clone().into()).collect();
    let deleted = ctx.host.submit(session.attributed(DeleteAcls { filters })).await?;
    // Another request may have deleted some of them meanwhile.
    let deleted: BTreeSet<Acl> = deleted.into_iter().flatten().collect();
    for acl in &deleted {
        audit::change(session.caller(), "ACL deleted", acl);
    }
    let result = |positions: Vec<usize>| {
        let selected = positions.into_iter().map(|position| &acls[position]);
        let matching_acls = selected.filter(|acl| deleted.contains(acl)).cloned().map(row).collect();
        DeleteAclsFilterResult { error_message: None, matching_acls, ..Default::default() }
    };
    let filter_results =
        selections.into_iter().map(|selection| selection.map_or_else(|refusal| refusal, result));
    Ok(DeleteAclsResponse { filter_results: filter_results.collect(), ..Default::default() })
}

/// Applies the filters of a request. An ACL is known by its position in `acls`.
struct Selector<'a> {
    acls: &'a [Acl],
    by_name: BTreeMap<&'a str, Vec<usize>>,
    /// The ACLs that no filter has selected yet.
    remaining: BTreeSet<usize>,
    repeated_bytes: usize,
}

impl<'a> Selector<'a> {
    fn new(acls: &'a [Acl]) -> Selector<'a> {
        let mut by_name: BTreeMap<&str, Vec<usize>> = BTreeMap::new();
        for (position, acl) in acls.iter().enumerate() {
            by_name.entry(&acl.resource_name).or_default().push(position);
        }
        Selector { acls, by_name, remaining: (0..acls.len()).collect(), repeated_bytes: 0 }
    }

    /// The ACLs that the response shows for a filter.
    fn select(&mut self, filter: &AclFilter) -> Vec<usize> {
        let mut positions =
            match filter.resource_name.as_deref().filter(|_| filter.pattern != PatternFilter::Match) {
                Some(name) => self.by_name.get(name).cloned().unwrap_or_default(),
                None if self.repeated_bytes > MAX_REPEATED_BYTES => self.remaining.iter().copied().collect(),
                None => (0..self.acls.len()).collect(),
            };
        positions.retain(|position| filter.selects(&self.acls[*position]) && self.add(*position));
        positions.shrink_to_fit();
        positions
    }

    /// Notes that an ACL is selected. Returns whether the response has room to show it.
    fn add(&mut self, position: usize) -> bool {
        if self.remaining.remove(&position) {
            return true;
        }
        let bytes = size_of::<DeleteAclsMatchingAcl>() + acl_rows::heap_bytes(&self.acls[position]);
        self.repeated_bytes = self.repeated_bytes.saturating_add(bytes);
        self.repeated_bytes <= MAX_REPEATED_BYTES
    }
}

fn filter(given: &DeleteAclsFilter) -> Result<AclFilter, acl_rows::FilterError> {
    acl_rows::filter(&acl_rows::FilterFields {
        resource_type: given.resource_type_filter,
        resource_name: given.resource_name_filter.as_ref(),
        pattern_type: given.pattern_type_filter,
        principal: given.principal_filter.as_ref(),
        host: given.host_filter.as_ref(),
        operation: given.operation,
        permission: given.permission_type,
    })
}

fn row(acl: Acl) -> DeleteAclsMatchingAcl {
    let (resource_type, pattern_type) = acl_rows::resource_numbers(&acl);
    let (operation, permission_type) = acl_rows::operation_numbers(&acl);
    DeleteAclsMatchingAcl {
        error_message: None,
        resource_type,
        resource_name: acl.resource_name.into(),
        pattern_type,
        principal: acl.principal.into(),
        host: acl.host.into(),
        operation,
        permission_type,
        ..Default::default()
    }
}

fn refused(code: ErrorCode, why: &str) -> DeleteAclsFilterResult {
    DeleteAclsFilterResult { error_code: code.0, error_message: Some(Text::from(why)), ..Default::default() }
}

fn all_refused(request: &DeleteAclsRequest, code: ErrorCode, why: &str) -> DeleteAclsResponse {
    let filter_results = request.filters.iter().map(|_| refused(code, why)).collect();
    DeleteAclsResponse { filter_results, ..Default::default() }
}
