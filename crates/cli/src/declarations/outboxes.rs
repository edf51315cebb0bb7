//! Declared outboxes.

use super::diff::{Action, Change, Diff, Kind};
use super::target::Target;
use super::yaml::{Declared, Place, Table, declare};
use crate::admin::outbox::{send_request, statuses};
use crate::failure::Failure;
use ottla_admin::outboxes;
use ottla_core::config::{check_outbox_setting, outbox_keys};
use ottla_outbox::status::{Action as OutboxAction, Status};
use ottla_wire::messages::IncrementalAlterConfigsRequest;
use serde::Deserialize;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::path::PathBuf;

const URL: &str = "url";
const PASSWORD: &str = "password";

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct OutboxEntry {
    name: String,
    url: String,
    password_file: Option<PathBuf>,
    password_env: Option<String>,
    config: Option<Table>,
}

pub(super) struct Outbox {
    /// They include the URL.
    settings: BTreeMap<String, String>,
    /// Without one, the outbox must exist, and keeps its password.
    password: Option<String>,
}

pub(super) type DeclaredOutboxes = BTreeMap<String, Declared<Outbox>>;

impl OutboxEntry {
    pub(super) fn declare(self, place: Place, all: &mut DeclaredOutboxes) -> Result<(), Failure> {
        let password = place.password(self.password_file.as_deref(), self.password_env.as_deref())?;
        let mut settings = BTreeMap::from([(URL.to_owned(), self.url)]);
        for (key, value) in self.config.unwrap_or_default().0 {
            let place = place.at(&key);
            let key = key.value;
            if [URL, PASSWORD].contains(&key.as_str()) {
                return Err(place
                    .error(format!("{key} does not belong in config"))
                    .remedy("Use url, and password_file or password_env."));
            }
            let known = outbox_keys().map(|(key, _)| key);
            check_outbox_setting(&key, None)
                .map_err(|error| place.error(error.to_string()).suggest(&key, known))?;
            check_outbox_setting(&key, Some(&value)).map_err(|error| place.error(error.to_string()))?;
            settings.insert(key, value);
        }
        let what = format!("outbox {:?}", self.name);
        declare(all, self.name, &what, Declared { place, value: Outbox { settings, password } })
    }
}

/// The request for each outbox.
#[derive(Default)]
pub(super) struct OutboxPlan {
    configured: Vec<(String, IncrementalAlterConfigsRequest)>,
    deleted: Vec<String>,
}

impl OutboxPlan {
    pub(super) async fn new(
        target: &Target,
        declared: &DeclaredOutboxes,
        diff: &mut Diff,
    ) -> Result<OutboxPlan, Failure> {
        let mut plan = OutboxPlan::default();
        let Some(mut live) = describe(target).await? else {
            let unsupported =
                |outbox: &Declared<Outbox>| Err(outbox.place.error("this broker does not support outboxes"));
            return declared.values().next().map_or(Ok(plan), unsupported);
        };
        for (name, Declared { place, value }) in declared {
            let Some(request) = value.compare(name, live.remove(name).as_ref(), diff) else { continue };
            let trial = IncrementalAlterConfigsRequest { validate_only: true, ..request.clone() };
            send_request(target, name, trial).await.map_err(|failure| place.blame(failure))?;
            plan.configured.push((name.clone(), request));
        }
        for name in live.into_keys() {
            let removal = Change::new(Action::Delete, format!("outbox {name}"), "");
            if diff.prune(Kind::Outboxes, removal.with_danger(Some("drops its slot and its position"))) {
                plan.deleted.push(name);
            }
        }
        Ok(plan)
    }

    pub(super) async fn create_and_update(&self, target: &Target) -> Result<(), Failure> {
        for (name, request) in &self.configured {
            send_request(target, name, request.clone()).await?;
        }
        Ok(())
    }

    pub(super) async fn remove(&self, target: &Target) -> Result<(), Failure> {
        for name in &self.deleted {
            send_request(target, name, outboxes::act(name, OutboxAction::Delete, &[])).await?;
        }
        Ok(())
    }
}

impl Outbox {
    /// No API reveals the stored password, so the request always has the declared one. If nothing differs, the relay
    /// keeps running.
    fn compare(
        &self,
        name: &str,
        live: Option<&Status>,
        diff: &mut Diff,
    ) -> Option<IncrementalAlterConfigsRequest> {
        let object = format!("outbox {name}");
        let settings = self.settings.iter().flat_map(|(key, value)| [key, value]);
        let values = Vec::from_iter(settings.chain(&self.password).map(String::as_str));
        if !(diff.may_exist(&object, live.is_some()) && diff.may_store(&object, &values)) {
            return None;
        }
        let mut changes = Vec::new();
        // A URL is not shown, because the broker has yet to refuse one that contains a password.
        let shown = |key: &str, old: Option<&str>, new: Option<&str>| match key {
            URL => Change::new(Action::Update, &*object, "another URL"),
            _ => Change::setting(&object, key, old, new),
        };
        for (key, value) in &self.settings {
            let old = live.and_then(|live| live.settings.get(key));
            if old != Some(value) {
                live.into_iter().for_each(|_| diff.add(shown(key, old.map(String::as_str), Some(value))));
                changes.push((key.clone(), Some(value.clone())));
            }
        }
        for (key, old) in
            live.iter().flat_map(|live| &live.settings).filter(|(key, _)| !self.settings.contains_key(*key))
        {
            if diff.prune(Kind::Configs, shown(key, Some(old), None)) {
                changes.push((key.clone(), None));
            }
        }
        changes.extend(self.password.clone().map(|password| (PASSWORD.to_owned(), Some(password))));
        if live.is_none() {
            diff.add(Change::new(Action::Create, &*object, ""));
        }
        let action = if live.is_some() { OutboxAction::Alter } else { OutboxAction::Create };
        (!changes.is_empty()).then(|| outboxes::act(name, action, &changes))
    }
}

/// The outboxes that clients have created. None if the broker is Apache Kafka.
async fn describe(target: &Target) -> Result<Option<BTreeMap<String, Status>>, Failure> {
    if !target.has_outboxes().await? {
        return Ok(None);
    }
    let created = statuses(target).await?.into_iter().filter(|status| status.is_created);
    Ok(Some(created.map(|status| (status.name.clone(), status)).collect()))
}

pub(super) async fn entries(target: &Target) -> Result<Option<Vec<Value>>, Failure> {
    let entry = |Status { name, mut settings, .. }: Status| {
        let mut entry = json!({ "name": name, "url": settings.remove(URL) });
        if !settings.is_empty() {
            entry["config"] = json!(settings);
        }
        entry
    };
    Ok(describe(target).await?.map(|live| live.into_values().map(entry).collect()))
}
