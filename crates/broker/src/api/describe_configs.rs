//! DescribeConfigs 1-4: configuration of topics (resource type 2), of the broker (4), of its loggers (8), of
//! subscriptions to client metrics (16) and of groups (32). The empty name of a broker stands for the cluster's
//! default.

mod deleted_topics;
mod outboxes;
mod spares;

use super::common::authorization::{Verdict, denied_text};
use super::common::config_rows::{
    self, BROKER, BROKER_LOGGER, CLIENT_METRICS, GROUP, Layers, OUTBOX, Row, Source, TOPIC,
};
use super::common::packed_rows::RowPacker;
use super::common::topic_error;
use super::{AnswerError, OnReplica, Outcome};
use crate::BatchCeiling;
use crate::context::Context;
use crate::security::authorizer::Rights;
use crate::session::Session;
use crate::work::pieces::by_keys;
use ottla_core::Shard;
use ottla_core::config::Kind;
use ottla_types::acl::Operation;
use ottla_types::spare::SPARES;
use ottla_types::undelete::DELETED_TOPICS;
use ottla_wire::messages::describe_configs_request::DescribeConfigsResource;
use ottla_wire::messages::describe_configs_response::{
    DescribeConfigsResourceResult, DescribeConfigsResult, DescribeConfigsSynonym,
};
use ottla_wire::messages::{DescribeConfigsRequest, DescribeConfigsResponse};
use ottla_wire::{ErrorCode, Text};
use std::collections::BTreeMap;

/// A request with more resources gets one result for a resource that it names repeatedly.
const MAX_WITH_REPEATS: usize = 16;
/// The least cost of a result, in bytes. All its keys are computed, also if the request names few of them.
const LEAST_RESULT_BYTES: usize = 4 << 10;

/// The keys that were set for a resource.
type Own = BTreeMap<String, String>;

/// What the response shows of each key in addition to its value.
#[derive(Clone, Copy)]
struct Detail {
    synonyms: bool,
    documentation: bool,
    /// The documentation says if a size limit cannot be honored.
    ceiling: BatchCeiling,
}

/// Needs DESCRIBE_CONFIGS on each topic or group, and on the cluster for the broker's configuration (S-336).
pub(crate) fn authorize(
    request: &mut DescribeConfigsRequest,
    rights: &Rights<'_>,
    _version: i16,
) -> Verdict<DescribeConfigsResponse> {
    let mut denied = Vec::new();
    request.resources.retain(|resource| {
        let code = config_rows::denied(
            rights,
            Operation::DescribeConfigs,
            resource.resource_type,
            &resource.resource_name,
        );
        denied.extend(code.map(|code| DescribeConfigsResult {
            error_code: code.0,
            error_message: denied_text(),
            resource_type: resource.resource_type,
            resource_name: resource.resource_name.clone(),
            ..Default::default()
        }));
        code.is_none()
    });
    Verdict::without(denied, |response: &mut DescribeConfigsResponse, denied| response.results.extend(denied))
}

/// Only the leader knows what its relays are doing.
pub(crate) fn on_replica(request: &DescribeConfigsRequest) -> OnReplica {
    let has_outbox = request.resources.iter().any(|one| one.resource_type == OUTBOX);
    if has_outbox { OnReplica::Forwarded } else { OnReplica::Current }
}

pub(crate) async fn answer(
    ctx: &Context,
    session: &Session,
    request: DescribeConfigsRequest,
    version: i16,
) -> Result<Outcome<DescribeConfigsResponse>, AnswerError> {
    let mut resources = request.resources;
    if let [DescribeConfigsResource { resource_type: DELETED_TOPICS, .. }] = resources[..] {
        return Ok(Outcome::Send(deleted_topics::answer(ctx, session).await?));
    }
    if let [DescribeConfigsResource { resource_type: OUTBOX, resource_name, .. }] = &resources[..] {
        return Ok(Outcome::Send(Box::pin(outboxes::answer(ctx, resource_name)).await?));
    }
    if let [DescribeConfigsResource { resource_type: SPARES, .. }] = resources[..] {
        return Ok(Outcome::Send(spares::answer(ctx)));
    }
    if resources.len() > MAX_WITH_REPEATS {
        resources = merge(resources);
    }
    let names: Vec<(i8, Text)> =
        resources.iter().map(|one| (one.resource_type, one.resource_name.clone())).collect();
    let owns = ctx.rows().scan(by_keys(names, own, own_bytes)).await?;
    let layers = ctx.host.read(|shard, _| Layers::of(shard)).await?;
    let ceiling = BatchCeiling::new(ctx.limits.max_request_bytes, Some(ctx.reader.largest_record()));
    let detail =
        Detail { synonyms: request.include_synonyms, documentation: request.include_documentation, ceiling };
    let mut results =
        RowPacker::new(ctx, version, |results| DescribeConfigsResponse { results, ..Default::default() });
    for (resource, own) in resources.into_iter().zip(owns) {
        let result = match rows(ctx, &layers, own.as_ref(), &resource) {
            Ok(rows) => found(resource, rows, detail),
            Err((code, message)) => DescribeConfigsResult {
                error_code: code.0,
                error_message: Some(message.into()),
                resource_type: resource.resource_type,
                resource_name: resource.resource_name,
                ..Default::default()
            },
        };
        results.push(result, result_bytes).await;
    }
    Ok(results.finish(0))
}

/// Each resource once, with all keys that any of its entries asks for.
fn merge(resources: Vec<DescribeConfigsResource>) -> Vec<DescribeConfigsResource> {
    let mut positions = BTreeMap::new();
    let mut merged: Vec<DescribeConfigsResource> = Vec::new();
    for resource in resources {
        let key = (resource.resource_type, resource.resource_name.clone());
        let position = *positions.entry(key).or_insert(merged.len());
        let Some(first) = merged.get_mut(position) else {
            merged.push(resource);
            continue;
        };
        match (&mut first.configuration_keys, resource.configuration_keys) {
            (Some(keys), Some(more)) if !keys.is_empty() && !more.is_empty() => keys.extend(more),
            (keys, _) => *keys = None,
        }
    }
    merged
}

fn own(shard: &Shard, (resource_type, name): &(i8, Text)) -> Option<Own> {
    match *resource_type {
        TOPIC => Some(shard.catalog().topic_named(name)?.configs.clone()),
        CLIENT_METRICS => shard.catalog().client_metrics().get(&**name).cloned(),
        GROUP => shard.catalog().group_configs().get(&**name).cloned(),
        _ => None,
    }
}

fn own_bytes(own: &Option<Own>) -> usize {
    /// The first node of a map that is not empty.
    const NODE_BYTES: usize = 544;
    let Some(own) = own.as_ref().filter(|own| !own.is_empty()) else { return 0 };
    NODE_BYTES + own.iter().map(|(key, value)| key.len() + value.len()).sum::<usize>()
}

fn result_bytes(result: &DescribeConfigsResult) -> usize {
    let length = |text: &Option<Text>| text.as_deref().map_or(0, str::len);
    let config = |config: &DescribeConfigsResourceResult| {
        let synonyms: usize = config.synonyms.iter().map(|one| size_of_val(one) + length(&one.value)).sum();
        size_of_val(config) + length(&config.value) + length(&config.documentation) + synonyms
    };
    let configs: usize = result.configs.iter().map(config).sum();
    (result.resource_name.len() + length(&result.error_message) + configs).max(LEAST_RESULT_BYTES)
}

fn rows(
    ctx: &Context,
    layers: &Layers,
    own: Option<&Own>,
    resource: &DescribeConfigsResource,
) -> Result<Vec<Row>, (ErrorCode, String)> {
    let name = &resource.resource_name[..];
    config_rows::check_name(ctx, resource.resource_type, name)
        .map_err(|why| (ErrorCode::INVALID_REQUEST, why))?;
    match resource.resource_type {
        TOPIC => match own {
            Some(own) => Ok(layers.topic(own)),
            None => Err(topic_error::explain(&topic_error::missing(name))),
        },
        BROKER if name.is_empty() => Ok(layers.cluster_default()),
        BROKER => {
            let mut fixed = fixed_rows(ctx);
            let mut rows = layers.broker();
            rows.retain(|row| fixed.iter().all(|fixed| fixed.name != row.name));
            rows.append(&mut fixed);
            Ok(rows)
        }
        BROKER_LOGGER => Ok(config_rows::loggers(&ctx.loggers)),
        CLIENT_METRICS => Ok(config_rows::client_metrics(own)),
        GROUP => Ok(layers.group(own)),
        other => Err((ErrorCode::INVALID_REQUEST, config_rows::unknown_type(other))),
    }
}

/// Keys that tools read and that are not configuration keys of the core.
fn fixed_rows(ctx: &Context) -> Vec<Row> {
    let row = |name, kind, value: String, doc| Row { doc, ..Row::single(name, kind, &value, Source::Static) };
    let list = Kind::List(&[]);
    let id = Kind::Int(0, i32::MAX);
    let listeners: Vec<String> =
        ctx.listeners.iter().map(|served| format!("{}://{}", served.name(), served.advertised())).collect();
    let mut rows = vec![
        row("advertised.listeners", list, listeners.join(","), "the addresses that clients connect to"),
        row("broker.id", id, ctx.node_id.to_string(), "an alias for node.id"),
        row("log.dir", list, ctx.data_folder.clone(), "an alias for log.dirs"),
        row("log.dirs", list, ctx.data_folder.clone(), "the data directory"),
    ];
    if ctx.node_id != ctx.given_settings.node_id {
        rows.push(row(
            "node.id",
            id,
            ctx.node_id.to_string(),
            "the id that the cluster assigned to this node",
        ));
    }
    rows
}

fn found(resource: DescribeConfigsResource, rows: Vec<Row>, detail: Detail) -> DescribeConfigsResult {
    // An empty list of keys means all of them, as null does.
    let keys = resource.configuration_keys.unwrap_or_default();
    let wanted = |row: &Row| keys.is_empty() || keys.contains(&row.name);
    let configs = rows.into_iter().filter(wanted).map(|row| config(row, detail)).collect();
    DescribeConfigsResult {
        error_message: Some(Text::default()),
        resource_type: resource.resource_type,
        resource_name: resource.resource_name,
        configs,
        ..Default::default()
    }
}

fn config(row: Row, detail: Detail) -> DescribeConfigsResourceResult {
    let source = row.source();
    if source == Source::Logger {
        // A logger has no type, synonyms or documentation.
        let name = row.name;
        let value = row.value.map(Text::from);
        return DescribeConfigsResourceResult {
            name,
            value,
            config_source: source as i8,
            ..Default::default()
        };
    }
    let documentation = detail.documentation.then(|| documentation(&row, detail.ceiling));
    let synonyms = row.synonyms.into_iter().filter(|_| detail.synonyms);
    // Passwords are never shown.
    let is_sensitive = row.kind == Kind::Password;
    let shown = |value: String| (!is_sensitive).then(|| Text::from(value));
    DescribeConfigsResourceResult {
        name: row.name,
        value: row.value.and_then(shown),
        read_only: row.read_only,
        is_sensitive,
        config_source: source as i8,
        synonyms: synonyms
            .map(|synonym| DescribeConfigsSynonym {
                name: synonym.name,
                value: shown(synonym.value),
                source: synonym.source as i8,
                ..Default::default()
            })
            .collect(),
        config_type: row.wire_type,
        documentation,
        ..Default::default()
    }
}

fn documentation(row: &Row, ceiling: BatchCeiling) -> Text {
    match row.value.as_deref().and_then(|value| ceiling.warning(&row.name, value)) {
        Some(warning) => format!("{}. Warning: {warning}", row.doc).into(),
        None => Text::from_static(row.doc),
    }
}
