//! Changes of the broker's own configuration. A new keystore or truststore is loaded before the change is written to
//! the log, and is in force before the response is sent (S-01, S-40).

use super::{Rejection, invalid_request, rejection};
use crate::api::common::config_rows::BROKER;
use crate::context::Context;
use crate::host::HostError;
use crate::security;
use crate::security::crypto::{InstallStores, ListenerTls};
use ottla_core::catalog::{AlterConfigs, ConfigChange, ConfigOp, ConfigTarget};
use ottla_core::config::{Settings, listener_of_store_key};
use ottla_core::{Attributed, Author};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Checks and applies a change.
pub(super) async fn alter(
    ctx: &Context,
    author: Author,
    change: ConfigChange,
    validate_only: bool,
) -> Result<Result<(), Rejection>, HostError> {
    let listeners = match affected_listeners(ctx, &change) {
        Ok(listeners) if listeners.is_empty() => return submit(ctx, author, change, validate_only).await,
        Ok(_) if ctx.nodes().len() > 1 => {
            let why = "keystores and truststores cannot be changed this way in a cluster: replace the files \
                on each node";
            return Ok(Err(invalid_request(why)));
        }
        Ok(listeners) => listeners,
        Err(rejection) => return Ok(Err(rejection)),
    };
    // A task of its own finishes the change if the client disconnects between the record and the new certificates.
    let task = tokio::spawn(alter_stores(ctx.clone(), author, listeners, change, validate_only));
    task.await.map_err(|_| HostError::Gone)?
}

/// The listeners with TLS whose stores the change names, or may reset.
fn affected_listeners(ctx: &Context, change: &ConfigChange) -> Result<Vec<Arc<dyn ListenerTls>>, Rejection> {
    if change.target == ConfigTarget::ClusterDefault {
        return Ok(Vec::new());
    }
    let mut listeners: Vec<Arc<dyn ListenerTls>> =
        ctx.listeners.iter().filter_map(|served| served.tls.clone()).collect();
    // The keys of a listener that no longer exists can still be deleted.
    for (key, _) in change.ops.iter().filter(|(_, op)| *op != ConfigOp::Delete) {
        if let Some(name) = listener_of_store_key(key)
            && !listeners.iter().any(|tls| tls.has_store_key(key))
        {
            return Err(invalid_request(format!(
                "'{key}': there is no TLS listener whose lowercase name is '{name}'"
            )));
        }
    }
    listeners.retain(|tls| change.replace || change.ops.iter().any(|(key, _)| tls.has_store_key(key)));
    Ok(listeners)
}

async fn alter_stores(
    ctx: Context,
    author: Author,
    listeners: Vec<Arc<dyn ListenerTls>>,
    mut change: ConfigChange,
    validate_only: bool,
) -> Result<Result<(), Rejection>, HostError> {
    let _one_at_a_time = ctx.store_changes.lock().await;
    if let Err(why) = encrypt_passwords(&ctx, &mut change) {
        return Ok(Err(invalid_request(why)));
    }
    let planned = change.clone();
    let dynamic = match ctx.host.read(move |shard, _| shard.catalog().broker_configs_after(&planned)).await? {
        Ok(layers) => layers.in_force(),
        Err(error) => return Ok(Err(rejection(BROKER, error))),
    };
    let given = Arc::clone(&ctx.given_settings);
    let loading = tokio::task::spawn_blocking(move || load(listeners, &given, &dynamic));
    let loaded = match loading.await.map_err(|_| HostError::Gone)? {
        Ok(loaded) => loaded,
        Err(rejection) => return Ok(Err(rejection)),
    };
    let result = submit(&ctx, author, change, validate_only).await?;
    if result.is_ok() && !validate_only {
        loaded.into_iter().for_each(|install| install());
    }
    Ok(result)
}

fn encrypt_passwords(ctx: &Context, change: &mut ConfigChange) -> Result<(), String> {
    let crypto = security::crypto().map_err(|missing| missing.to_string())?;
    for (key, op) in &mut change.ops {
        if let ConfigOp::Set(value) = op
            && listener_of_store_key(key).is_some()
        {
            *value = crypto.encode_password(&ctx.given_settings, key, value)?;
        }
    }
    Ok(())
}

fn load(
    listeners: Vec<Arc<dyn ListenerTls>>,
    given: &Settings,
    dynamic: &BTreeMap<String, String>,
) -> Result<Vec<InstallStores>, Rejection> {
    let load = |tls: Arc<dyn ListenerTls>| {
        tls.prepare(given, dynamic).map_err(|error| invalid_request(error.to_string()))
    };
    listeners.into_iter().map(load).collect()
}

async fn submit(
    ctx: &Context,
    author: Author,
    change: ConfigChange,
    validate_only: bool,
) -> Result<Result<(), Rejection>, HostError> {
    let command = AlterConfigs { changes: vec![change], validate_only };
    let results = ctx.host.submit(Attributed { author: Some(author), command }).await?;
    Ok(results.into_iter().collect::<Result<(), _>>().map_err(|error| rejection(BROKER, error)))
}
