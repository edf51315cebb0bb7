//! Where the settings of each outbox come from, and how a client changes them.

use super::halt::Halt;
use crate::context::Context;
use crate::context::outboxes::SettingsChange;
use crate::host::HostError;
use crate::security;
use ottla_core::NoMemory;
use ottla_core::config::{OutboxSettings, outbox_default};
use ottla_core::outboxes::{DeclareError, DeclareOutbox, MAX_DECLARATIONS};
use ottla_outbox::OutboxConfig;
use ottla_outbox::status::{State, Status};
use std::collections::BTreeSet;

pub(super) const NO_FEATURE: &str = "this build cannot relay an outbox: enable the feature `outbox`";
const URL: &str = "url";
const PASSWORD: &str = "password";

pub(super) enum Declaration {
    Startup(OutboxSettings),
    /// From the log, so the password is encrypted.
    Created(OutboxSettings),
    /// The outbox has a position, but its startup settings were removed.
    Missing,
}

/// All outboxes. The startup settings come first, and replace a declaration in the log that has the same name.
pub(super) async fn all(ctx: &Context) -> Result<Vec<(String, Declaration)>, HostError> {
    let in_log = ctx.host.peek(|shard, _, _| {
        let outboxes = shard.outboxes();
        let created = outboxes
            .declarations()
            .iter()
            .map(|(name, settings)| (name.clone(), Declaration::Created(settings.clone())));
        // The slot of a held outbox belongs to the original.
        let with_slot =
            outboxes.iter().filter(|(name, one)| outboxes.has_position(name) && !one.state.phase.is_held());
        Vec::from_iter(created.chain(with_slot.map(|(name, _)| (name.clone(), Declaration::Missing))))
    });
    let startup = ctx
        .given_settings
        .outboxes()
        .into_iter()
        .map(|(name, settings)| (name, Declaration::Startup(settings)));
    let mut names = BTreeSet::new();
    Ok(startup.chain(in_log.await?).filter(|(name, _)| names.insert(name.clone())).collect())
}

impl Declaration {
    /// The error is what the outbox shows instead of running.
    pub(super) fn read(&self, ctx: &Context, name: &str) -> Result<OutboxConfig, Halt> {
        let config = match self {
            Declaration::Startup(settings) if !settings.contains_key(URL) => {
                Err(format!("set ottla.outbox.{name}.url on every node"))
            }
            Declaration::Startup(settings) => read_config(ctx, name, settings.clone(), false),
            Declaration::Created(stored) => {
                decrypt(ctx, name, stored.clone()).and_then(|clear| read_config(ctx, name, clear, true))
            }
            Declaration::Missing => {
                let why = format!(
                    "the outbox has a position, but this node has no settings for it, and its slot retains WAL. Restore \
                     ottla.outbox.{name}.url, continue it with `ottla outbox create {name}`, or drop the slot and run \
                     `ottla outbox delete {name}`"
                );
                return Err(Halt::Pause(State::Unconfigured, why));
            }
        };
        config.map_err(Halt::stopped)
    }

    pub(super) fn describe(&self, status: &mut Status) {
        let (Declaration::Startup(settings) | Declaration::Created(settings)) = self else { return };
        status.is_created = matches!(self, Declaration::Created(_));
        status.settings.clone_from(settings);
        // Only a stored URL is known to have no password.
        status.settings.retain(|key, _| key != PASSWORD && (key != URL || status.is_created));
    }
}

fn read_config(
    ctx: &Context,
    name: &str,
    settings: OutboxSettings,
    is_created: bool,
) -> Result<OutboxConfig, String> {
    let config = OutboxConfig { is_created, ..OutboxConfig::read(name, settings, outbox_default)? };
    let has_same_slot = |other: &OutboxConfig| {
        other.name != name && other.login.url == config.login.url && other.slot == config.slot
    };
    match ctx.relays.configs().iter().find(|other| has_same_slot(other)) {
        Some(other) => {
            Err(format!("the outbox {} uses the same slot: change {}", other.name, config.key("slot")))
        }
        None => Ok(config),
    }
}

fn password_key(name: &str) -> String {
    format!("ottla.outbox.{name}.{PASSWORD}")
}

fn decrypt(ctx: &Context, name: &str, mut settings: OutboxSettings) -> Result<OutboxSettings, String> {
    if let Some(password) = settings.get_mut(PASSWORD) {
        let crypto = security::crypto().map_err(|_| NO_FEATURE)?;
        *password =
            crypto.decode_password(&ctx.given_settings, &password_key(name), password).map_err(|why| {
                format!("{why}, or give the password again with `ottla outbox alter {name} --new-password`")
            })?;
    }
    Ok(settings)
}

fn encrypt(ctx: &Context, name: &str, mut settings: OutboxSettings) -> Result<OutboxSettings, String> {
    if let Some(password) = settings.get_mut(PASSWORD) {
        let crypto = security::crypto().map_err(|_| NO_FEATURE)?;
        *password = crypto.encode_password(&ctx.given_settings, &password_key(name), password)?;
    }
    Ok(settings)
}

/// Checks a change, and stores it. Returns whether the relay has new settings. The error is for the client.
pub(super) async fn change(ctx: &Context, change: SettingsChange) -> Result<bool, String> {
    let name = change.name.clone();
    let look = ctx.host.peek(move |shard, _, _| {
        (shard.outboxes().declarations().get(&name).cloned(), shard.outboxes().has_position(&name))
    });
    let (from, has_position) = look.await.map_err(|error| error.to_string())?;
    let settings = changed_settings(ctx, &change, from.as_ref())?;
    let SettingsChange { name, validate_only, .. } = change;
    let config = read_config(ctx, &name, settings.clone(), true)?;
    ctx.outbox_database.as_ref().ok_or(NO_FEATURE)?.check(&config).map_err(|error| error.to_string())?;
    if let Some(from) = from.clone().filter(|_| has_position)
        && OutboxConfig::read(&name, from, outbox_default)?.slot != config.slot
    {
        return Err(format!(
            "{} cannot change once the outbox has started, because the former slot would keep its rows and retain WAL",
            config.key("slot")
        ));
    }
    // Equal settings are stored all the same, because that encrypts the password with the current secret.
    let is_new = from.clone().is_none_or(|from| decrypt(ctx, &name, from).as_ref() != Ok(&settings));
    let to = encrypt(ctx, &name, settings)?;
    if validate_only {
        return Ok(false);
    }
    let reply = ctx.host.submit(DeclareOutbox { name, from, to }).await.map_err(|error| error.to_string())?;
    reply.map(|()| is_new).map_err(|error| match error {
        DeclareError::Level => "raise the cluster's level first: see `ottla cluster level`".to_owned(),
        DeclareError::Outdated => "the outbox was deleted meanwhile".to_owned(),
        DeclareError::TooMany => format!("there are already {MAX_DECLARATIONS} outboxes"),
        DeclareError::NoMemory => NoMemory.to_string(),
    })
}

/// All settings after a change, with the password in clear.
fn changed_settings(
    ctx: &Context,
    change: &SettingsChange,
    stored: Option<&OutboxSettings>,
) -> Result<OutboxSettings, String> {
    /// With its reason, a status must fit into a string of Kafka's protocol.
    const MAX_BYTES: usize = 8192;
    let name = &change.name;
    if ctx.given_settings.outboxes().contains_key(name) {
        return Err(format!(
            "the broker's startup settings declare the outbox {name}: change or remove them, and restart"
        ));
    }
    let mut settings = match (stored, change.creates) {
        (None, true) => OutboxSettings::new(),
        (Some(stored), false) => stored.clone(),
        (Some(_), true) => return Err(format!("the outbox {name} already exists")),
        (None, false) => {
            return Err(format!("the outbox {name} has no settings: run `ottla outbox create {name}`"));
        }
    };
    if change.set.contains_key(PASSWORD) {
        // The stored one may belong to a secret that is lost.
        settings.remove(PASSWORD);
    } else if change.set.get(URL).is_some_and(|url| settings.get(URL) != Some(url)) {
        // Otherwise a client could have the stored password sent to a server of its own.
        return Err("a new URL needs the password too".to_owned());
    }
    let mut settings = decrypt(ctx, name, settings)?;
    settings.retain(|key, _| !change.deleted.contains(key));
    settings.extend(change.set.clone());
    if [URL, PASSWORD].iter().any(|key| settings.get(*key).is_none_or(String::is_empty)) {
        return Err("an outbox needs a URL and a password".to_owned());
    } else if settings.values().map(String::len).sum::<usize>() > MAX_BYTES {
        return Err(format!("the settings of an outbox may have {MAX_BYTES} bytes in total"));
    }
    Ok(settings)
}
