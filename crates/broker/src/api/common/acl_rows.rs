//! Shared by the APIs of ACLs: Kafka's numbers as the vocabulary of the core, and filters.

use crate::context::Context;
use crate::host::HostError;
use crate::work::pieces::Piece;
use ottla_core::Shard;
use ottla_core::acls::{AclFilter, PatternFilter};
use ottla_types::Millis;
use ottla_types::acl::{Acl, Operation, PatternType, Permission, ResourceType};
use ottla_wire::Text;
use std::fmt;

/// The message of SECURITY_DISABLED (S-210).
pub(crate) const NO_AUTHORIZER: &str = "no authorizer is configured: set authorizer.class.name";

/// The number that stands for no value; it may not be sent.
const UNKNOWN: i8 = 0;
/// The number that stands for every value in a filter.
const ANY: i8 = 1;
/// The pattern of filters that selects every ACL that applies to a name.
const MATCH: i8 = 2;

/// The fields of a filter.
pub(crate) struct FilterFields<'a> {
    pub(crate) resource_type: i8,
    pub(crate) resource_name: Option<&'a Text>,
    pub(crate) pattern_type: i8,
    pub(crate) principal: Option<&'a Text>,
    pub(crate) host: Option<&'a Text>,
    pub(crate) operation: i8,
    pub(crate) permission: i8,
}

/// Why a filter is not legal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FilterError {
    /// The field has the number 0 (S-211).
    Unknown(&'static str),
    /// The field has a number that Kafka 4.4 does not define (S-214).
    Undefined(&'static str),
}

impl fmt::Display for FilterError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (FilterError::Unknown(field) | FilterError::Undefined(field)) = self;
        write!(f, "the filter has an unknown {field}")
    }
}

/// The stored ACLs that pass a test, by resource, principal, host and operation.
pub(crate) async fn stored(
    ctx: &Context,
    is_wanted: impl Fn(&Acl) -> bool + Send + Sync + 'static,
) -> Result<Vec<Acl>, HostError> {
    let scan = move |shard: &Shard, _: Millis, first: Option<Acl>, piece: &mut Piece<Acl>| {
        let next = piece.fill(shard.acls().all_from(first), |piece, acl| {
            if is_wanted(acl) {
                piece.push(acl.clone(), heap_bytes(acl));
            }
        });
        next.map(|acl| Some(acl.clone()))
    };
    ctx.rows().scan(scan).await
}

/// The memory that an ACL owns, in bytes.
pub(crate) fn heap_bytes(acl: &Acl) -> usize {
    acl.resource_name.len() + acl.principal.len() + acl.host.len()
}

/// Reads a filter.
pub(crate) fn filter(fields: &FilterFields<'_>) -> Result<AclFilter, FilterError> {
    let pattern = match fields.pattern_type {
        ANY => PatternFilter::Any,
        MATCH => PatternFilter::Match,
        other => {
            let exact = number(other, PatternType::from_number);
            PatternFilter::Exact(exact.ok_or(unknown(other, "pattern type"))?)
        }
    };
    let text = |given: Option<&Text>| given.map(String::from);
    Ok(AclFilter {
        resource_type: any_or(fields.resource_type, "resource type", ResourceType::from_number)?,
        resource_name: text(fields.resource_name),
        pattern,
        principal: text(fields.principal),
        host: text(fields.host),
        operation: any_or(fields.operation, "operation", Operation::from_number)?,
        permission: any_or(fields.permission, "permission type", Permission::from_number)?,
    })
}

fn any_or<T>(
    given: i8,
    field: &'static str,
    from: impl Fn(u8) -> Option<T>,
) -> Result<Option<T>, FilterError> {
    match given {
        ANY => Ok(None),
        other => number(other, from).map(Some).ok_or(unknown(other, field)),
    }
}

/// The value with this number.
pub(crate) fn number<T>(given: i8, from: impl Fn(u8) -> Option<T>) -> Option<T> {
    u8::try_from(given).ok().and_then(from)
}

fn unknown(given: i8, field: &'static str) -> FilterError {
    if given == UNKNOWN { FilterError::Unknown(field) } else { FilterError::Undefined(field) }
}

/// The numbers of the resource type and of the pattern type.
pub(crate) fn resource_numbers(acl: &Acl) -> (i8, i8) {
    (signed(acl.resource_type.number()), signed(acl.pattern_type.number()))
}

/// The numbers of the operation and of the permission.
pub(crate) fn operation_numbers(acl: &Acl) -> (i8, i8) {
    (signed(acl.operation.number()), signed(acl.permission.number()))
}

fn signed(number: u8) -> i8 {
    // The numbers are small.
    i8::try_from(number).unwrap_or(i8::MAX)
}
