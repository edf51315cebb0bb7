//! Sets and deletes quotas. The address of an existing quota names its entity and key: `?user=alice&quota=…`, with an
//! empty name for a default.

use crate::actions::field::{Control, Field};
use crate::actions::proposal::ChangeTable;
use crate::admin::{self, limit_text};
use crate::error::HttpError;
use crate::guard::Form;
use crate::kafka::send;
use crate::request::PageRequest;
use ottla_admin::quotas::{self, CLIENT_ID, ENTITY_TYPES, Entity, IP, USER};
use ottla_broker::LocalUser;
use serde::{Deserialize, Serialize};

/// Each value lists entity types.
const ENTITY_OPTIONS: &[(&str, &str)] = &[
    (USER, "a user"),
    (CLIENT_ID, "a client id"),
    ("user client-id", "a user and a client id"),
    (IP, "an address"),
];
const KEY_OPTIONS: &[(&str, &str)] = &[
    ("producer_byte_rate", "producer_byte_rate"),
    ("consumer_byte_rate", "consumer_byte_rate"),
    ("request_percentage", "request_percentage"),
    ("controller_mutation_rate", "controller_mutation_rate"),
    ("connection_creation_rate", "connection_creation_rate"),
];

const KEY_HINT: &str = "Byte rates are per second, request_percentage is a percentage of one thread's \
    time, controller_mutation_rate is partitions created or deleted per second, and \
    connection_creation_rate is new connections per second. The last applies to addresses, the others to \
    users and client ids.";

#[derive(Deserialize, Serialize)]
pub(in crate::actions) struct QuotaChange {
    entity: Entity,
    quota: String,
    /// None deletes the quota.
    limit: Option<f64>,
}

pub(super) async fn fields(request: &PageRequest) -> Result<Vec<Field>, HttpError> {
    use Control::{Checkbox, Choice, Line};
    if let Some((entity, quota)) = addressed_quota(request) {
        let hint = format!("{quota} for {}.", quotas::entity_text(&entity));
        let value = limit_now(request, &entity, &quota).await?.map(|limit| limit.to_string());
        return Ok(vec![Field {
            value: value.unwrap_or_default(),
            ..Field::new("limit", "Limit", Line, &hint)
        }]);
    }
    Ok(vec![
        Field::new("entity", "Applies to", Choice(ENTITY_OPTIONS), ""),
        Field::new(
            USER,
            "User",
            Line,
            "Omit the User: prefix. Leave empty to set the default for all users.",
        ),
        Field::new(CLIENT_ID, "Client id", Line, "Leave empty to set the default for all client ids."),
        Field::new(IP, "Address", Line, "Leave empty to set the default for all addresses."),
        Field::new("quota", "Quota", Choice(KEY_OPTIONS), KEY_HINT),
        Field::new("limit", "Limit", Line, "A number. A byte rate may have a unit, as in 10MiB."),
        Field::new("literal", "Accept a name that looks like a pattern", Checkbox, ""),
    ])
}

/// The entity and the key that the query names; none for the form of a new quota.
fn addressed_quota(request: &PageRequest) -> Option<(Entity, String)> {
    let component = |entity_type| Some(component(entity_type, request.query_param(entity_type)?));
    let entity = ENTITY_TYPES.into_iter().filter_map(component).collect();
    Some((entity, request.query_param("quota")?.to_owned()))
}

fn component(entity_type: &str, name: &str) -> (String, Option<String>) {
    (entity_type.to_owned(), Some(name.to_owned()).filter(|name| !name.is_empty()))
}

fn entity_of(form: &Form) -> Result<Entity, HttpError> {
    let chosen: Vec<&str> = form.text("entity")?.split(' ').collect();
    let mut entity = Entity::new();
    for entity_type in ENTITY_TYPES {
        let name = form.text(entity_type).unwrap_or_default().trim();
        if chosen.contains(&entity_type) {
            entity.extend([component(entity_type, name)]);
        } else if !name.is_empty() {
            let why = format!("{entity_type} {name:?} would be ignored; clear it, or change the first field");
            return Err(HttpError::bad_request(why));
        }
        if let Some(cause) =
            quotas::suspicious_name(entity_type, name).filter(|_| form.text("literal").is_err())
        {
            let advice = "Leave the name empty to set the default, or tick the box below if a client has \
                exactly this name";
            return Err(HttpError::bad_request(format!("{cause}. {advice}")));
        }
    }
    Ok(entity)
}

async fn limit_now(request: &PageRequest, entity: &Entity, quota: &str) -> Result<Option<f64>, HttpError> {
    let all = admin::quotas(&request.user.local).await?;
    Ok(all.get(entity).and_then(|limits| limits.get(quota)).copied())
}

pub(super) async fn propose_limit(
    request: &PageRequest,
    form: &Form,
) -> Result<(QuotaChange, ChangeTable), HttpError> {
    let (entity, quota) = match addressed_quota(request) {
        Some(addressed) => addressed,
        None => (entity_of(form)?, form.text("quota")?.to_owned()),
    };
    let limit = quotas::parse_limit(&quota, form.text("limit")?);
    let limit = Some(limit.map_err(HttpError::bad_request)?);
    let now = limit_now(request, &entity, &quota).await?;
    Ok(QuotaChange { entity, quota, limit }.with_table(now))
}

pub(super) async fn propose_deletion(request: &PageRequest) -> Result<(QuotaChange, ChangeTable), HttpError> {
    let missing = || HttpError::not_found("there is no such quota");
    let (entity, quota) = addressed_quota(request).ok_or_else(missing)?;
    let now = limit_now(request, &entity, &quota).await?.ok_or_else(missing)?;
    Ok(QuotaChange { entity, quota, limit: None }.with_table(Some(now)))
}

impl QuotaChange {
    fn with_table(self, now: Option<f64>) -> (QuotaChange, ChangeTable) {
        let text = |limit: Option<f64>| {
            limit.map_or_else(|| "none".to_owned(), |limit| limit_text(&self.quota, limit))
        };
        let row = [quotas::entity_text(&self.entity), self.quota.clone(), text(now), text(self.limit)];
        (self, ChangeTable::new(["Applies to", "Quota", "Current limit", "New limit"], [row]))
    }

    pub(super) fn summary(&self) -> (&'static str, &str) {
        (if self.limit.is_some() { "set-quota" } else { "delete-quota" }, &self.quota)
    }

    pub(super) async fn send(&self, user: &LocalUser, validate_only: bool) -> Result<(), HttpError> {
        let mut request = quotas::alter(&self.entity, &[(self.quota.clone(), self.limit)]);
        request.validate_only = validate_only;
        send(user, request, 1, |response| response.entries.first()?.error_message.as_ref()).await.map(drop)
    }
}
