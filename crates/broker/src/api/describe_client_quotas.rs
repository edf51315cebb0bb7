//! DescribeClientQuotas 0-1: the limits of the entities that a filter matches (KIP-546).

use super::common::authorization::{CLUSTER_DENIED, Verdict};
use super::common::quota_entity::{IP, TYPES};
use crate::context::Context;
use crate::host::HostError;
use crate::security::authorizer::{Resource, Rights};
use crate::session::Session;
use crate::work::pieces::Piece;
use ottla_core::Shard;
use ottla_core::quotas::QuotaEntity;
use ottla_types::Millis;
use ottla_types::acl::Operation;
use ottla_wire::messages::describe_client_quotas_request::ComponentData;
use ottla_wire::messages::describe_client_quotas_response::{EntityData, EntryData, ValueData};
use ottla_wire::messages::{DescribeClientQuotasRequest, DescribeClientQuotasResponse};
use ottla_wire::{ErrorCode, Text};
use std::collections::BTreeMap;

/// DESCRIBE_CONFIGS on the cluster.
pub(crate) fn authorize(
    _request: &mut DescribeClientQuotasRequest,
    rights: &Rights<'_>,
    _version: i16,
) -> Verdict<DescribeClientQuotasResponse> {
    Verdict::when(rights.allows(Operation::DescribeConfigs, Resource::Cluster), || {
        let code = ErrorCode(CLUSTER_DENIED);
        refused((code, code.meaning().to_owned()))
    })
}

pub(crate) async fn answer(
    ctx: &Context,
    _session: &Session,
    request: DescribeClientQuotasRequest,
    _version: i16,
) -> Result<DescribeClientQuotasResponse, HostError> {
    let filter = match Filter::of(&request) {
        Ok(filter) => filter,
        Err(why) => return Ok(refused(why)),
    };
    let scan = move |shard: &Shard, _: Millis, first: QuotaEntity, piece: &mut Piece<EntryData>| {
        let next = piece.fill(shard.quotas().all_from(first), |piece, (entity, limits)| {
            if filter.matches(entity) {
                let row = row(entity, limits);
                let names: usize = entity.values().flatten().map(String::len).sum();
                let heap_bytes = names + size_of_val(&row.entity[..]) + size_of_val(&row.values[..]);
                piece.push(row, heap_bytes);
            }
        });
        next.map(|(entity, _)| entity.clone())
    };
    Ok(DescribeClientQuotasResponse {
        entries: Some(ctx.rows().scan(scan).await?),
        error_message: Some(Text::default()),
        ..Default::default()
    })
}

/// What a component of an entity must be.
enum Match {
    Exact(String),
    Default,
    Any,
}

/// The entities that a request asks for.
struct Filter {
    components: BTreeMap<String, Match>,
    is_strict: bool,
}

impl Filter {
    fn of(request: &DescribeClientQuotasRequest) -> Result<Filter, (ErrorCode, String)> {
        let mut components = BTreeMap::new();
        for asked in &request.components {
            let found = component(asked)?;
            if components.insert(String::from(&asked.entity_type), found).is_some() {
                let why = format!("the filter has the type {} twice", asked.entity_type);
                return Err((ErrorCode::INVALID_REQUEST, why));
            }
        }
        if components.contains_key(IP) && components.len() > 1 {
            let why = "an ip cannot be combined with other types, so no entity can match".to_owned();
            return Err((ErrorCode::INVALID_REQUEST, why));
        }
        Ok(Filter { components, is_strict: request.strict })
    }

    fn matches(&self, entity: &QuotaEntity) -> bool {
        let found = self.components.iter().all(|(type_name, wanted)| {
            entity.get(type_name).is_some_and(|name| match wanted {
                Match::Exact(wanted) => name.as_ref() == Some(wanted),
                Match::Default => name.is_none(),
                Match::Any => true,
            })
        });
        // A filter without components that is strict matches nothing: each entity has a type.
        found && (!self.is_strict || entity.len() == self.components.len())
    }
}

fn component(asked: &ComponentData) -> Result<Match, (ErrorCode, String)> {
    let bad = |why: &str| Err((ErrorCode::INVALID_REQUEST, why.to_owned()));
    let type_name = &*asked.entity_type;
    if type_name.is_empty() {
        return bad("a filter component has no type");
    }
    if !TYPES.contains(&type_name) {
        let why = format!("the entity type must be user, client-id or ip, not '{type_name}'");
        return Err((ErrorCode::UNSUPPORTED_VERSION, why));
    }
    match (asked.match_type, &asked.r#match) {
        (0, Some(name)) => Ok(Match::Exact(String::from(name))),
        (1, None) => Ok(Match::Default),
        (2, None) => Ok(Match::Any),
        (0, None) => bad("an exact match requires a name"),
        (1 | 2, Some(_)) => bad("a name is not allowed when the match type is default or any"),
        _ => bad("the match type is not 0, 1 or 2"),
    }
}

fn row(entity: &QuotaEntity, limits: &BTreeMap<String, f64>) -> EntryData {
    let entity = entity.iter().map(|(type_name, name)| EntityData {
        entity_type: Text::from(type_name.as_str()),
        entity_name: name.as_deref().map(Text::from),
        ..Default::default()
    });
    let values = limits.iter().map(|(key, value)| ValueData {
        key: Text::from(key.as_str()),
        value: *value,
        ..Default::default()
    });
    EntryData { entity: entity.collect(), values: values.collect(), ..Default::default() }
}

fn refused((code, why): (ErrorCode, String)) -> DescribeClientQuotasResponse {
    DescribeClientQuotasResponse {
        error_code: code.0,
        error_message: Some(Text::from(why)),
        entries: None,
        ..Default::default()
    }
}
