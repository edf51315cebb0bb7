//! Shared by the heartbeats of consumer, share and streams groups: their authorization, fields and error codes.

use super::authorization::{Verdict, denied_text};
use crate::security::authorizer::{Resource, Rights};
use ottla_core::groups::MembershipError;
use ottla_types::Millis;
use ottla_types::acl::Operation;
use ottla_wire::{ErrorCode, Text};
use std::collections::BTreeSet;

/// The most partitions that a heartbeat may list. They are copied and sorted outside the memory budget of requests.
pub(crate) const MAX_OWNED_PARTITIONS: usize = 1 << 20;

/// Needs READ on the group, and DESCRIBE on each of the topics (G-06).
pub(crate) fn authorize<'a, R>(
    rights: &Rights<'_>,
    group_id: &str,
    topics: impl IntoIterator<Item = &'a Text>,
    refused: fn(ErrorCode, &str) -> R,
) -> Verdict<R> {
    let denied = |code| refused(code, &denied_text().unwrap_or_default());
    if !rights.allows(Operation::Read, Resource::Group(group_id)) {
        return Verdict::Refused(denied(ErrorCode::GROUP_AUTHORIZATION_FAILED));
    }
    let may_describe =
        topics.into_iter().all(|name| rights.allows(Operation::Describe, Resource::Topic(name)));
    Verdict::when(may_describe, || denied(ErrorCode::TOPIC_AUTHORIZATION_FAILED))
}

pub(crate) fn is_blank(text: &Text) -> bool {
    text.trim().is_empty()
}

/// The id of a share consumer is at most as long as a UUID (G-100).
pub(crate) fn is_share_member_id(member_id: &str) -> bool {
    (1..=36).contains(&member_id.encode_utf16().count())
}

/// None for the value that means "unchanged".
pub(crate) fn rebalance_timeout(millis: i32) -> Option<Millis> {
    (millis != -1).then_some(Millis(millis.into()))
}

pub(crate) fn sorted_names(names: &[Text]) -> Vec<String> {
    BTreeSet::from_iter(names).into_iter().map(String::from).collect()
}

pub(crate) fn code(error: MembershipError) -> ErrorCode {
    match error {
        MembershipError::UnknownAssignor => ErrorCode::UNSUPPORTED_ASSIGNOR,
        MembershipError::UnknownGroup
        | MembershipError::UpgradeDisabled
        | MembershipError::UpgradeImpossible => ErrorCode::GROUP_ID_NOT_FOUND,
        MembershipError::GroupFull | MembershipError::NoMemory => ErrorCode::GROUP_MAX_SIZE_REACHED,
        MembershipError::UnknownMember => ErrorCode::UNKNOWN_MEMBER_ID,
        MembershipError::FencedEpoch => ErrorCode::FENCED_MEMBER_EPOCH,
        MembershipError::FencedInstance => ErrorCode::FENCED_INSTANCE_ID,
        MembershipError::UnreleasedInstance => ErrorCode::UNRELEASED_INSTANCE_ID,
        MembershipError::InvalidTopology(_) => ErrorCode::STREAMS_INVALID_TOPOLOGY,
        MembershipError::ChangedInstance
        | MembershipError::ChangedTopology
        | MembershipError::UnknownTask => ErrorCode::INVALID_REQUEST,
    }
}
