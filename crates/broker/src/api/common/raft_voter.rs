//! The voters of the metadata quorum. There is no quorum whose voters could change (kraft.version is 0), so a legal
//! request is UNSUPPORTED_VERSION.

use crate::context::Context;
use ottla_wire::{ErrorCode, Text, Uuid};

/// Why a voter that requests name so cannot be added or removed; none if the request is legal.
pub(crate) fn check(
    ctx: &Context,
    cluster_id: Option<&Text>,
    voter_id: i32,
    directory_id: Uuid,
) -> Option<(ErrorCode, &'static str)> {
    if cluster_id.is_some_and(|id| *id != ctx.cluster_id) {
        return Some((ErrorCode::INCONSISTENT_CLUSTER_ID, "the cluster id belongs to a different cluster"));
    }
    if voter_id < 0 {
        return Some((ErrorCode::INVALID_REQUEST, "the voter id is negative"));
    }
    directory_id.is_zero().then_some((ErrorCode::INVALID_REQUEST, "the voter's directory id is zero"))
}

/// The refusal of a legal request.
pub(crate) const FIXED: (ErrorCode, &str) =
    (ErrorCode::UNSUPPORTED_VERSION, "this cluster's voters cannot be changed: kraft.version is 0");
