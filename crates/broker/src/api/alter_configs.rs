//! AlterConfigs 0-2: replaces the configuration of topics (resource type 2), of the broker (4), of subscriptions to
//! client metrics (16) and of groups (32).
//! What is set under a broker's id overrides the cluster's default, which has the empty name.

mod broker;
mod dead_letters;
mod erasure;
mod loggers;
mod outbox;

use super::common::authorization::{Verdict, denied_text};
use super::common::config_rows::{self, BROKER, BROKER_LOGGER, CLIENT_METRICS, GROUP, OUTBOX, TOPIC};
use super::common::topic_error;
use super::{AnswerError, named_once};
use crate::context::Context;
use crate::observe::telemetry::ClientSelector;
use crate::security::audit;
use crate::security::authorizer::Rights;
use crate::session::Session;
use crate::work::{self, Pool};
use ottla_core::catalog::{ANY_BROKER, AlterConfigs, ConfigChange, ConfigOp, ConfigTarget, TopicError};
use ottla_core::config::{ConfigError, listener_of_store_key};
use ottla_types::acl::Operation;
use ottla_types::erasure::ERASURE;
use ottla_wire::messages::{
    AlterConfigsRequest, AlterConfigsResponse, IncrementalAlterConfigsRequest,
    IncrementalAlterConfigsResponse, alter_configs_response, incremental_alter_configs_response,
};
use ottla_wire::{ErrorCode, Text};

/// The changes of one resource, from either API.
struct ResourceChange {
    resource_type: i8,
    resource_name: Text,
    replace: bool,
    /// Key, number of the operation, value.
    ops: Vec<(Text, i8, Option<Text>)>,
}

/// The result for one resource.
struct ResourceResult {
    resource_type: i8,
    resource_name: Text,
    error: ErrorCode,
    message: Option<Text>,
}

impl ResourceResult {
    fn new((resource_type, resource_name): (i8, Text), result: Result<(), Rejection>) -> ResourceResult {
        let (error, message) = match result {
            Ok(()) => (ErrorCode::NONE, None),
            Err((error, message)) => (error, Some(message.into())),
        };
        ResourceResult { resource_type, resource_name, error, message }
    }
}

/// Why the change of a resource is refused: the error code and the message.
type Rejection = (ErrorCode, String);

fn invalid_request(why: impl Into<String>) -> Rejection {
    (ErrorCode::INVALID_REQUEST, why.into())
}

/// A well-formed change, by the way in which it is applied.
enum Alteration {
    /// The changes of all such resources of a request are one command.
    Catalog(ConfigChange),
    /// A command of its own, because two resources of a request may name the broker.
    Broker(ConfigChange),
    Loggers(Vec<(String, ConfigOp)>),
}

impl From<ResourceResult> for alter_configs_response::AlterConfigsResourceResponse {
    fn from(result: ResourceResult) -> Self {
        Self {
            error_code: result.error.0,
            error_message: result.message,
            resource_type: result.resource_type,
            resource_name: result.resource_name,
            ..Default::default()
        }
    }
}

impl From<ResourceResult> for incremental_alter_configs_response::AlterConfigsResourceResponse {
    fn from(result: ResourceResult) -> Self {
        Self {
            error_code: result.error.0,
            error_message: result.message,
            resource_type: result.resource_type,
            resource_name: result.resource_name,
            ..Default::default()
        }
    }
}

/// Needs ALTER_CONFIGS on each topic or group, and on the cluster for the broker's configuration (S-337).
pub(crate) fn authorize(
    request: &mut AlterConfigsRequest,
    rights: &Rights<'_>,
    _version: i16,
) -> Verdict<AlterConfigsResponse> {
    let refused = take_refused(rights, &mut request.resources, |one| (one.resource_type, &one.resource_name));
    Verdict::without(refused, |response: &mut AlterConfigsResponse, refused| {
        response.responses.extend(refused.into_iter().map(Into::into));
    })
}

/// The same for IncrementalAlterConfigs.
pub(crate) fn authorize_incremental(
    request: &mut IncrementalAlterConfigsRequest,
    rights: &Rights<'_>,
    _version: i16,
) -> Verdict<IncrementalAlterConfigsResponse> {
    let refused = take_refused(rights, &mut request.resources, |one| (one.resource_type, &one.resource_name));
    Verdict::without(refused, |response: &mut IncrementalAlterConfigsResponse, refused| {
        response.responses.extend(refused.into_iter().map(Into::into));
    })
}

/// Takes out the resources whose configuration the client may not alter, and returns their results. `key` reads the
/// type and the name of a resource.
fn take_refused<R>(
    rights: &Rights<'_>,
    resources: &mut Vec<R>,
    key: impl Fn(&R) -> (i8, &Text),
) -> Vec<ResourceResult> {
    let mut refused = Vec::new();
    resources.retain(|resource| {
        let (resource_type, name) = key(resource);
        let denied = config_rows::denied(rights, Operation::AlterConfigs, resource_type, name);
        refused.extend(denied.map(|error| ResourceResult {
            resource_type,
            resource_name: name.clone(),
            error,
            message: denied_text_of(resource_type),
        }));
        denied.is_none()
    });
    refused
}

/// The message for a denied resource. Kafka has none for the broker's configuration.
fn denied_text_of(resource_type: i8) -> Option<Text> {
    denied_text().filter(|_| [TOPIC, GROUP, CLIENT_METRICS].contains(&resource_type))
}

pub(crate) async fn answer(
    ctx: &Context,
    session: &Session,
    request: AlterConfigsRequest,
    _version: i16,
) -> Result<AlterConfigsResponse, AnswerError> {
    let asked = request.resources.into_iter().map(|resource| ResourceChange {
        resource_type: resource.resource_type,
        resource_name: resource.resource_name,
        replace: true,
        ops: resource.configs.into_iter().map(|config| (config.name, SET, config.value)).collect(),
    });
    let results = alter(ctx, session, asked.collect(), request.validate_only).await?;
    Ok(AlterConfigsResponse {
        responses: results.into_iter().map(Into::into).collect(),
        ..Default::default()
    })
}

/// IncrementalAlterConfigs.
pub(crate) async fn answer_incremental(
    ctx: &Context,
    session: &Session,
    request: IncrementalAlterConfigsRequest,
    _version: i16,
) -> Result<IncrementalAlterConfigsResponse, AnswerError> {
    let asked = request.resources.into_iter().map(|resource| ResourceChange {
        resource_type: resource.resource_type,
        resource_name: resource.resource_name,
        replace: false,
        ops: resource
            .configs
            .into_iter()
            .map(|config| (config.name, config.config_operation, config.value))
            .collect(),
    });
    let results = alter(ctx, session, asked.collect(), request.validate_only).await?;
    Ok(IncrementalAlterConfigsResponse {
        responses: results.into_iter().map(Into::into).collect(),
        ..Default::default()
    })
}

async fn alter(
    ctx: &Context,
    session: &Session,
    asked: Vec<ResourceChange>,
    validate_only: bool,
) -> Result<Vec<ResourceResult>, AnswerError> {
    let key = |asked: &ResourceChange| (asked.resource_type, asked.resource_name.clone());
    let (asked, twice) = named_once(asked, key);
    let named_twice =
        |resource| ResourceResult::new(resource, Err(invalid_request("the resource is named twice")));
    let mut results: Vec<ResourceResult> = twice.into_iter().map(named_twice).collect();
    let mut resources = Vec::new();
    let mut changes = Vec::new();
    for one in asked {
        let resource = key(&one);
        if one.resource_type == OUTBOX {
            results.push(ResourceResult::new(resource, outbox::act(ctx, session, one, validate_only).await));
            continue;
        }
        if one.resource_type == ERASURE {
            results.push(match erasure::act(ctx, session, one, validate_only).await? {
                Ok(stage) => ResourceResult {
                    message: Some(stage.to_string().into()),
                    ..ResourceResult::new(resource, Ok(()))
                },
                Err(rejection) => ResourceResult::new(resource, Err(rejection)),
            });
            continue;
        }
        let keys: Vec<Text> = one.ops.iter().map(|(key, ..)| key.clone()).collect();
        if one.resource_type == CLIENT_METRICS {
            // The patterns of a subscription are compiled.
            work::move_to(Pool::Patterns).await;
            tokio::task::yield_now().await;
        } else if one.resource_type == BROKER {
            // A key is derived for each password.
            work::move_to(Pool::Answers).await;
        }
        let result = match parse(ctx, one) {
            Ok(Alteration::Catalog(change)) => match dead_letters::check(ctx, session, &change).await? {
                Ok(()) => {
                    changes.push(change);
                    resources.push((resource, keys));
                    continue;
                }
                denied => denied,
            },
            Ok(Alteration::Broker(change)) => {
                broker::alter(ctx, session.author(), change, validate_only).await?
            }
            Ok(Alteration::Loggers(ops)) => loggers::alter(&ctx.loggers, ops, validate_only),
            Err(rejection) => Err(rejection),
        };
        if result.is_ok() && !validate_only {
            audit::change(session.caller(), "broker configuration changed", format_args!("{keys:?}"));
        }
        results.push(ResourceResult::new(resource, result));
    }
    // A replica changes its own log levels, and takes no commands.
    if changes.is_empty() {
        return Ok(results);
    }
    let judged = ctx.host.submit(session.attributed(AlterConfigs { changes, validate_only })).await?;
    for ((resource, keys), result) in resources.into_iter().zip(judged) {
        if result.is_ok() && !validate_only {
            log_change(session, &resource, &keys);
        }
        let result = result.map_err(|error| rejection(resource.0, error));
        results.push(ResourceResult::new(resource, result));
    }
    Ok(results)
}

fn log_change(session: &Session, (resource_type, name): &(i8, Text), keys: &[Text]) {
    let what = match *resource_type {
        TOPIC => "topic configuration changed",
        GROUP => "group configuration changed",
        _ => "client metrics configuration changed",
    };
    audit::change(session.caller(), what, format_args!("{}: {keys:?}", audit::truncate(name)));
}

/// Kafka's choice between INVALID_CONFIG and INVALID_REQUEST depends on the type of the resource.
fn rejection(resource_type: i8, error: TopicError) -> Rejection {
    let is_invalid_request = match (resource_type, &error) {
        (BROKER, TopicError::BadConfig(_))
        | (CLIENT_METRICS, TopicError::BadConfig(ConfigError::UnknownKey(_))) => true,
        (CLIENT_METRICS, TopicError::BadConfig(ConfigError::BadValue { value, .. })) => {
            value.parse::<i32>().is_ok()
        }
        _ => false,
    };
    let (code, message) = topic_error::explain(&match error {
        TopicError::UnknownName(name) => topic_error::missing(&name),
        other => other,
    });
    if is_invalid_request { invalid_request(message) } else { (code, message) }
}

fn parse(ctx: &Context, asked: ResourceChange) -> Result<Alteration, Rejection> {
    let ResourceChange { resource_type, resource_name, replace, ops } = asked;
    let name = String::from(&resource_name);
    config_rows::check_name(ctx, resource_type, &name).map_err(invalid_request)?;
    let ops = parse_ops(ops).map_err(invalid_request)?;
    match resource_type {
        TOPIC if name.is_empty() => Err(invalid_request("a topic configuration requires a topic name")),
        TOPIC => Ok(Alteration::Catalog(ConfigChange { target: ConfigTarget::Topic(name), replace, ops })),
        BROKER if name.is_empty() && ops.iter().any(|(key, _)| listener_of_store_key(key).is_some()) => {
            Err(invalid_request(format!(
                "keystores and truststores are configured per broker: specify broker {}",
                ctx.node_id
            )))
        }
        BROKER => {
            let target = match name.parse() {
                Err(_) => ConfigTarget::ClusterDefault,
                Ok(_) if !ctx.role.is_in_cluster() => ConfigTarget::Broker(ANY_BROKER),
                Ok(id) => ConfigTarget::Broker(id),
            };
            Ok(Alteration::Broker(ConfigChange { target, replace, ops }))
        }
        BROKER_LOGGER if replace => Err(invalid_request("use IncrementalAlterConfigs to change log levels")),
        BROKER_LOGGER => Ok(Alteration::Loggers(ops)),
        GROUP => Ok(Alteration::Catalog(ConfigChange { target: ConfigTarget::Group(name), replace, ops })),
        CLIENT_METRICS => {
            if let Some((_, ConfigOp::Set(list) | ConfigOp::Append(list))) =
                ops.iter().find(|(key, _)| key == "match")
            {
                ClientSelector::parse(list).map_err(|why| (ErrorCode::INVALID_CONFIG, why))?;
            }
            Ok(Alteration::Catalog(ConfigChange { target: ConfigTarget::ClientMetrics(name), replace, ops }))
        }
        other => Err(invalid_request(config_rows::unknown_type(other))),
    }
}

fn parse_ops(ops: Vec<(Text, i8, Option<Text>)>) -> Result<Vec<(String, ConfigOp)>, String> {
    let (ops, twice) = named_once(ops, |(key, ..)| key.clone());
    if let Some(key) = twice.first() {
        return Err(format!("the key '{key}' is named twice"));
    }
    ops.into_iter().map(|(key, number, value)| Ok((String::from(&key), op(&key, number, value)?))).collect()
}

/// The number of the operation that sets a key.
const SET: i8 = 0;

fn op(key: &str, number: i8, value: Option<Text>) -> Result<ConfigOp, String> {
    let needed =
        |value: Option<Text>| value.map(String::from).ok_or_else(|| format!("'{key}' needs a value"));
    match number {
        SET => Ok(ConfigOp::Set(needed(value)?)),
        1 => Ok(ConfigOp::Delete),
        2 => Ok(ConfigOp::Append(needed(value)?)),
        3 => Ok(ConfigOp::Subtract(needed(value)?)),
        other => Err(format!(
            "'{key}': unknown operation {other}; use 0 (set), 1 (delete), 2 (append) or 3 (subtract)"
        )),
    }
}
