//! DescribeConfigs 1-4: configuration of topics (resource type 2), of the broker (4), of its loggers (8), of
//! subscriptions to client metrics (16) and of groups (32). The empty name of a broker stands for the cluster's
//! default.

use super::authorization::{Verdict, denied_text};
use super::config_rows::{self, BROKER, BROKER_LOGGER, CLIENT_METRICS, GROUP, Layers, Row, Source, TOPIC};
use super::{AnswerError, topic_error};
use crate::authorizer::Rights;
use crate::context::Context;
use crate::session::Session;
use ottla_core::config::Kind;
use ottla_types::acl::Operation;
use ottla_wire::messages::describe_configs_request::DescribeConfigsResource;
use ottla_wire::messages::describe_configs_response::{
    DescribeConfigsResourceResult, DescribeConfigsResult, DescribeConfigsSynonym,
};
use ottla_wire::messages::{DescribeConfigsRequest, DescribeConfigsResponse};
use ottla_wire::{ErrorCode, Text};
use std::collections::BTreeMap;

/// The keys that were set for a resource, by its type and name.
type Own = BTreeMap<(i8, Text), BTreeMap<String, String>>;

/// What the response shows of each key in addition to its value.
#[derive(Clone, Copy)]
struct Detail {
    synonyms: bool,
    documentation: bool,
}

/// S-336: DESCRIBE_CONFIGS on each topic or group, and on the cluster for the broker's configuration.
pub(crate) fn authorize(
    request: &mut DescribeConfigsRequest,
    rights: &Rights<'_>,
    _version: i16,
) -> Verdict<DescribeConfigsResponse> {
    let mut denied = Vec::new();
    request.resources.retain(|resource| {
        let named = (resource.resource_type, &*resource.resource_name);
        let code = config_rows::denied(rights, Operation::DescribeConfigs, named);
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

pub(crate) async fn answer(
    ctx: &Context,
    _session: &Session,
    request: DescribeConfigsRequest,
    _version: i16,
) -> Result<DescribeConfigsResponse, AnswerError> {
    let names: Vec<(i8, Text)> =
        request.resources.iter().map(|one| (one.resource_type, one.resource_name.clone())).collect();
    let look = ctx.shards.catalog().read(move |shard, _| {
        let own = |(resource_type, name): (i8, Text)| {
            let configs = match resource_type {
                TOPIC => &shard.catalog().topic_named(&name)?.configs,
                CLIENT_METRICS => shard.catalog().client_metrics().get(&*name)?,
                GROUP => shard.catalog().group_configs().get(&*name)?,
                _ => return None,
            };
            Some(((resource_type, name), configs.clone()))
        };
        (Layers::of(shard), names.into_iter().filter_map(own).collect::<Own>())
    });
    let (layers, own) = look.await?;
    let detail = Detail { synonyms: request.include_synonyms, documentation: request.include_documentation };
    let result = |resource: DescribeConfigsResource| match rows(ctx, &layers, &own, &resource) {
        Ok(rows) => found(resource, rows, detail),
        Err((code, message)) => DescribeConfigsResult {
            error_code: code.0,
            error_message: Some(message.into()),
            resource_type: resource.resource_type,
            resource_name: resource.resource_name,
            ..Default::default()
        },
    };
    let results = request.resources.into_iter().map(result).collect();
    Ok(DescribeConfigsResponse { results, ..Default::default() })
}

fn rows(
    ctx: &Context,
    layers: &Layers,
    own: &Own,
    resource: &DescribeConfigsResource,
) -> Result<Vec<Row>, (ErrorCode, String)> {
    let name = &resource.resource_name[..];
    config_rows::check_name(ctx, resource.resource_type, name)
        .map_err(|why| (ErrorCode::INVALID_REQUEST, why))?;
    let own = own.get(&(resource.resource_type, resource.resource_name.clone()));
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
    let (list, id) = (Kind::List(&[]), Kind::Int(0, i32::MAX));
    let listeners: Vec<String> =
        ctx.listeners.iter().map(|served| format!("{}://{}", served.name(), served.advertised())).collect();
    let mut rows = vec![
        row("advertised.listeners", list, listeners.join(","), "the addresses that clients connect to"),
        row("broker.id", id, ctx.node_id.to_string(), "another name of node.id"),
        row("log.dirs", list, ctx.data_folder.clone(), "the data folder"),
    ];
    if ctx.node_id != ctx.given_settings.node_id {
        rows.push(row("node.id", id, ctx.node_id.to_string(), "the id that the cluster has given this node"));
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
        let (name, value) = (row.name, row.value.map(Text::from));
        return DescribeConfigsResourceResult {
            name,
            value,
            config_source: source as i8,
            ..Default::default()
        };
    }
    let synonyms = row.synonyms.into_iter().filter(|_| detail.synonyms);
    // passwords are never shown.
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
        config_type: row.kind.wire_type(),
        documentation: detail.documentation.then(|| Text::from_static(row.doc)),
        ..Default::default()
    }
}
