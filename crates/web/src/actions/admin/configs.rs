//! Changes one key of a group, or the level of one logger.

use crate::actions::field::{Control, Field};
use crate::actions::input::{setting_text, unless_ticked};
use crate::actions::proposal::ChangeTable;
use crate::admin::{self, SettingRow};
use crate::error::HttpError;
use crate::format::{sentence, url_encode};
use crate::guard::Form;
use crate::kafka::send;
use crate::request::PageRequest;
use ottla_admin::configs::{self, ConfigResourceType, ROOT_LOGGER};
use ottla_admin::units::without_unit;
use ottla_broker::LocalUser;
use serde::{Deserialize, Serialize};

/// The first option is not available for the root logger.
const LEVEL_OPTIONS: &[(&str, &str)] = &[
    ("", "inherited"),
    ("ERROR", "ERROR"),
    ("WARN", "WARN"),
    ("INFO", "INFO"),
    ("DEBUG", "DEBUG"),
    ("TRACE", "TRACE"),
];

/// A `value` or `level` of `None` means that it is inherited.
#[derive(Deserialize, Serialize)]
#[serde(rename_all = "snake_case")]
pub(in crate::actions) enum ConfigChange {
    Group { group: String, key: String, value: Option<String> },
    Logger { node_id: i32, logger: String, level: Option<String> },
}

async fn find_group_key(request: &PageRequest) -> Result<SettingRow, HttpError> {
    let name = request.text("key");
    let keys =
        admin::settings(&request.user.local, ConfigResourceType::Group, &request.text("group")).await?;
    let key = keys.into_iter().find(|key| key.name == name);
    key.ok_or_else(|| HttpError::not_found(format!("{name:?} is not a group configuration key")))
}

async fn find_logger(request: &PageRequest) -> Result<SettingRow, HttpError> {
    let name = request.text("logger");
    let node = request.app.broker.node_id().to_string();
    let loggers = admin::settings(&request.user.local, ConfigResourceType::Loggers, &node).await?;
    let logger = loggers.into_iter().find(|logger| logger.name == name);
    logger.ok_or_else(|| HttpError::not_found(format!("there is no logger {name:?}")))
}

pub(super) async fn group_fields(request: &PageRequest) -> Result<Vec<Field>, HttpError> {
    let key = find_group_key(request).await?;
    let hint = format!("{}: {}", key.name, sentence(&key.meaning));
    Ok(vec![
        Field { value: key.value, ..Field::new("value", "Value", Control::Line, &hint) },
        Field::new("inherit", "Use the broker's value instead", Control::Checkbox, ""),
    ])
}

pub(super) async fn logger_fields(request: &PageRequest) -> Result<Vec<Field>, HttpError> {
    let logger = find_logger(request).await?;
    let options = if logger.name == ROOT_LOGGER { &LEVEL_OPTIONS[1..] } else { LEVEL_OPTIONS };
    Ok(vec![Field { value: logger.value, ..Field::new("level", "Level", Control::Choice(options), "") }])
}

pub(super) async fn propose_group_key(
    request: &PageRequest,
    form: &Form,
) -> Result<(ConfigChange, ChangeTable), HttpError> {
    let key = find_group_key(request).await?;
    let value = without_unit(&key.name, form.text("value")?.trim());
    let value = unless_ticked(form, "inherit", value, &key.value)?;
    let new = value
        .as_ref()
        .map_or_else(|| "the broker's value".to_owned(), |value| setting_text(&key.name, value));
    let row = [key.name.clone(), setting_text(&key.name, &key.value), new];
    let change = ConfigChange::Group { group: request.text("group"), key: key.name, value };
    Ok((change, ChangeTable::new(["Key", "Current value", "New value"], [row])))
}

pub(super) async fn propose_level(
    request: &PageRequest,
    form: &Form,
) -> Result<(ConfigChange, ChangeTable), HttpError> {
    let logger = find_logger(request).await?;
    let level = Some(form.text("level")?.to_owned()).filter(|level| !level.is_empty());
    let row = [logger.name.clone(), logger.value, level.as_deref().unwrap_or("inherited").to_owned()];
    let change = ConfigChange::Logger { node_id: request.app.broker.node_id(), logger: logger.name, level };
    Ok((change, ChangeTable::new(["Logger", "Current level", "New level"], [row])))
}

impl ConfigChange {
    pub(super) fn summary(&self) -> (&'static str, &str) {
        match self {
            ConfigChange::Group { group, .. } => ("configure-group", group),
            ConfigChange::Logger { logger, .. } => ("set-log-level", logger),
        }
    }

    /// The address of the page that shows the result.
    pub(super) fn page(&self) -> String {
        match self {
            ConfigChange::Group { group, .. } => format!("/group/config?id={}", url_encode(group)),
            ConfigChange::Logger { .. } => "/log-levels".to_owned(),
        }
    }

    pub(super) async fn send(&self, user: &LocalUser, validate_only: bool) -> Result<(), HttpError> {
        let mut request = match self {
            ConfigChange::Group { group, key, value } => {
                configs::alter(ConfigResourceType::Group, group, [(key.as_str(), value.as_deref())])
            }
            ConfigChange::Logger { node_id, logger, level } => {
                let changes = [(logger.as_str(), level.as_deref())];
                configs::alter(ConfigResourceType::Loggers, &node_id.to_string(), changes)
            }
        };
        request.validate_only = validate_only;
        send(user, request, 1, |response| response.responses.first()?.error_message.as_ref()).await.map(drop)
    }
}
