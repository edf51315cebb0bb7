//! A change of a resource with the type of outboxes creates or alters one, or passes an operator's action to its relay.

use super::{Rejection, ResourceChange, invalid_request, parse_ops};
use crate::context::Context;
use crate::context::outboxes::SettingsChange;
use crate::security::audit::{self, truncate};
use crate::session::Session;
use ottla_core::catalog::ConfigOp;
use ottla_core::config::{check_outbox_setting, is_outbox_name, split_outbox_key};
use ottla_outbox::status::{ACTION_KEY, Action};

const ONLY_ACTIONS: &str = "an outbox takes only the actions of `ottla outbox`";

pub(super) async fn act(
    ctx: &Context,
    session: &Session,
    change: ResourceChange,
    validate_only: bool,
) -> Result<(), Rejection> {
    if !ctx.role.writes_log() {
        return Err(invalid_request("this node runs no outboxes"));
    }
    let name = String::from(&change.resource_name);
    let mut ops = parse_ops(change.ops).map_err(invalid_request)?;
    let action = match ops.iter().position(|(key, _)| key == ACTION_KEY).map(|index| ops.remove(index)) {
        Some((_, ConfigOp::Set(value))) => serde_json::from_str(&value).ok(),
        _ => None,
    };
    // Each entry in the audit log comes first, because an action is finished even if the client disconnects.
    let outcome = match action {
        Some(action @ (Action::Create | Action::Alter)) => {
            let change = read_settings(name, ops).map_err(invalid_request)?;
            if !validate_only {
                let keys = Vec::from_iter(change.set.keys().chain(&change.deleted));
                audit::change(
                    session.caller(),
                    "outbox action requested",
                    format_args!("{}: {action:?} {keys:?}", change.name),
                );
            }
            ctx.relays
                .change(SettingsChange { creates: action == Action::Create, validate_only, ..change })
                .await
        }
        Some(action) if ops.is_empty() && !validate_only => {
            audit::change(
                session.caller(),
                "outbox action requested",
                format_args!("{}: {action:?}", truncate(&name)),
            );
            ctx.await_relays().await.map_err(|gone| invalid_request(gone.to_string()))?;
            ctx.relays.act(&name, action).await
        }
        _ => Err(ONLY_ACTIONS.to_owned()),
    };
    outcome.map_err(invalid_request)
}

fn read_settings(name: String, ops: Vec<(String, ConfigOp)>) -> Result<SettingsChange, String> {
    /// All settings must fit into a status, which is a string of Kafka's protocol.
    const MAX_VALUE_BYTES: usize = 2048;
    if !is_outbox_name(&name) {
        return Err("the name of an outbox has 1 to 57 letters, digits, hyphens and underscores".to_owned());
    }
    let mut change = SettingsChange { name, ..SettingsChange::default() };
    for (full_key, op) in ops {
        let key = split_outbox_key(&full_key).filter(|(name, _)| *name == change.name).map(|(_, key)| key);
        let key = key.filter(|key| check_outbox_setting(key, None).is_ok());
        let key = key.ok_or_else(|| format!("{:?} is not a key of this outbox", truncate(&full_key)))?;
        match op {
            ConfigOp::Set(value) if value.len() > MAX_VALUE_BYTES || value.contains(char::is_control) => {
                return Err(format!(
                    "{full_key} must have at most {MAX_VALUE_BYTES} bytes, and no control characters"
                ));
            }
            ConfigOp::Set(value) => {
                check_outbox_setting(key, Some(&value)).map_err(|error| error.to_string())?;
                change.set.insert(key.to_owned(), value);
            }
            ConfigOp::Delete => change.deleted.push(key.to_owned()),
            ConfigOp::Append(_) | ConfigOp::Subtract(_) => {
                return Err(format!("{full_key} can only be set or deleted"));
            }
        }
    }
    Ok(change)
}
