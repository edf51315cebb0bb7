//! UpdateFeatures 0-2: a feature keeps the level that this broker finalizes; every other level is refused.
//! Only the level of a cluster can be raised (C-37).

use super::AnswerError;
use super::api_versions::{LEVEL_FEATURE, finalized_level, supported_levels};
use super::common::authorization::Verdict;
use crate::context::Context;
use crate::security::audit;
use crate::security::authorizer::{Resource, Rights};
use crate::session::Session;
use ottla_core::nodes::RaiseLevel;
use ottla_types::acl::Operation;
use ottla_wire::messages::update_features_request::FeatureUpdateKey;
use ottla_wire::messages::update_features_response::UpdatableFeatureResult;
use ottla_wire::messages::{UpdateFeaturesRequest, UpdateFeaturesResponse};
use ottla_wire::{ErrorCode, Text};

/// The types of an update from version 1 on: upgrade, safe downgrade, unsafe downgrade.
const UPGRADE_TYPES: std::ops::RangeInclusive<i8> = 1..=3;
const UPGRADE: i8 = 1;

/// Needs ALTER on the cluster (S-353).
pub(crate) fn authorize(
    _request: &mut UpdateFeaturesRequest,
    rights: &Rights<'_>,
    _version: i16,
) -> Verdict<UpdateFeaturesResponse> {
    let code = ErrorCode::CLUSTER_AUTHORIZATION_FAILED;
    Verdict::when(rights.allows(Operation::Alter, Resource::Cluster), || refused(code, code.meaning()))
}

pub(crate) async fn answer(
    ctx: &Context,
    session: &Session,
    request: UpdateFeaturesRequest,
    version: i16,
) -> Result<UpdateFeaturesResponse, AnswerError> {
    let is_level = |update: &&FeatureUpdateKey| &*update.feature == LEVEL_FEATURE && ctx.role.is_in_cluster();
    let mut others = request.feature_updates.iter().filter(|update| !is_level(update));
    if let Some(why) = others.find_map(|update| refusal(update, version)) {
        return Ok(refused(ErrorCode::INVALID_UPDATE_VERSION, &why));
    }
    if let Some(update) = request.feature_updates.iter().rfind(is_level) {
        let spares = ctx.health.spares();
        if let Some(spare) = spares.iter().find(|spare| spare.highest_level < update.max_version_level) {
            let why = format!("the spare at {} supports only level {}", spare.internal, spare.highest_level);
            return Ok(refused(ErrorCode::INVALID_UPDATE_VERSION, &why));
        }
        let command = RaiseLevel { level: update.max_version_level, validate_only: request.validate_only };
        if let Err(error) = ctx.host.submit(command).await? {
            return Ok(refused(ErrorCode::INVALID_UPDATE_VERSION, &error.to_string()));
        }
        if !request.validate_only {
            audit::change(session.caller(), "cluster level set", update.max_version_level);
        }
    }
    let result = |update: FeatureUpdateKey| UpdatableFeatureResult {
        feature: update.feature,
        // Kafka sends the name of the error here, also for NONE.
        error_message: Some(Text::from_static("NONE")),
        ..Default::default()
    };
    let results = request.feature_updates.into_iter().filter(|_| version < 2).map(result).collect();
    Ok(UpdateFeaturesResponse { error_message: None, results, ..Default::default() })
}

/// Why an update is refused.
fn refusal(update: &FeatureUpdateKey, version: i16) -> Option<String> {
    let feature = &*update.feature;
    let level = update.max_version_level;
    let Some((_, highest)) = supported_levels(feature) else {
        return Some(format!("unknown feature '{feature}'"));
    };
    if version >= 1 && !UPGRADE_TYPES.contains(&update.upgrade_type) {
        return Some(format!("unknown upgrade type {}", update.upgrade_type));
    }
    let current = finalized_level(feature).unwrap_or(0);
    if !(0..=highest).contains(&level) {
        return Some(format!("the feature '{feature}' has no level {level}; the highest is {highest}"));
    }
    let only_up = if version >= 1 { update.upgrade_type == UPGRADE } else { !update.allow_downgrade };
    if level < current && only_up {
        return Some(format!(
            "the feature '{feature}' is at level {current}, so {level} would be a downgrade"
        ));
    }
    (level != current).then(|| {
        format!("the feature '{feature}' is at level {current}, the only level that this broker supports")
    })
}

fn refused(code: ErrorCode, why: &str) -> UpdateFeaturesResponse {
    UpdateFeaturesResponse { error_code: code.0, error_message: Some(Text::from(why)), ..Default::default() }
}
