//! The actions, and the fields of their forms. The topic, group or key that an action applies to is in the query.

use super::admin::AdminAction;
use super::field::{Control, Field};
use super::{publish, republish};
use crate::error::HttpError;
use crate::format::{sentence, url_encode};
use crate::layout::Layout;
use crate::request::PageRequest;
use crate::shard::config::{self, KeyRow};
use crate::shard::lag::{self, GroupPositions};
use crate::shard::topics::{self, TopicDetail};
use axum::http::StatusCode;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Action {
    CreateTopic,
    ConfigureTopic,
    AddPartitions,
    Publish,
    Republish,
    DeleteRecords,
    DeleteTopic,
    UndeleteTopic,
    ResetOffsets,
    DeleteGroup,
    Admin(AdminAction),
}

const RESET_TARGETS: &[(&str, &str)] = &[
    ("earliest", "the earliest offset"),
    ("latest", "the latest offset"),
    ("offset", "an offset"),
    ("time", "a time"),
    ("shift", "the current offset plus a number"),
];

impl Action {
    pub(super) fn of(request: &PageRequest) -> Result<Action, HttpError> {
        Ok(match request.path.trim_start_matches("/actions/") {
            "create-topic" => Action::CreateTopic,
            "configure-topic" => Action::ConfigureTopic,
            "add-partitions" => Action::AddPartitions,
            "publish" => Action::Publish,
            "republish" => Action::Republish,
            "undelete-topic" => Action::UndeleteTopic,
            "delete-records" => Action::DeleteRecords,
            "delete-topic" => Action::DeleteTopic,
            "reset-offsets" => Action::ResetOffsets,
            "delete-group" => Action::DeleteGroup,
            other => match AdminAction::named(other) {
                Some(action) => Action::Admin(action),
                None => return Err(HttpError::not_found(format!("there is no action named {other:?}"))),
            },
        })
    }

    pub(super) fn label(self) -> &'static str {
        match self {
            Action::CreateTopic => "Create topic",
            Action::ConfigureTopic => "Change configuration",
            Action::AddPartitions => "Add partitions",
            Action::Publish => "Publish message",
            Action::Republish => "Republish messages",
            Action::UndeleteTopic => "Undelete topic",
            Action::DeleteRecords => "Delete records",
            Action::DeleteTopic => "Delete topic",
            Action::ResetOffsets => "Reset offsets",
            Action::DeleteGroup => "Delete group",
            Action::Admin(action) => action.label(),
        }
    }

    /// What the confirmation warns of.
    pub(super) fn consequence(self, has_history: bool) -> &'static str {
        match self {
            Action::DeleteTopic if has_history => {
                "The topic and all its records will be deleted. The History page can undelete it for as long as ottla.history.ms."
            }
            Action::DeleteRecords if has_history => {
                "The records before the new start will be deleted. Only a restore of the whole broker from its history brings them back."
            }
            Action::DeleteGroup if has_history => {
                "The group and its offsets will be deleted. Only a restore of the whole broker from its history brings them back."
            }
            Action::Republish => {
                "Consumers of the target will receive these messages as new ones. The originals remain."
            }
            Action::UndeleteTopic => {
                "The topic returns with its records, its configuration and the offsets of its groups."
            }
            Action::CreateTopic => "Partitions can be added later, but not removed.",
            Action::ConfigureTopic => {
                "The value applies at once. A lower retention or another cleanup policy can delete records."
            }
            Action::AddPartitions => "Keys will map to other partitions. Partitions cannot be removed.",
            Action::Publish => "Consumers of the topic will receive this message.",
            Action::DeleteRecords => {
                "The records before the new start will be deleted. This cannot be undone."
            }
            Action::DeleteTopic => "The topic and all its records will be deleted. This cannot be undone.",
            Action::ResetOffsets => "The group will repeat or skip the records between the two offsets.",
            Action::DeleteGroup => "The group and its offsets will be deleted. This cannot be undone.",
            Action::Admin(action) => action.consequence(),
        }
    }

    pub(super) fn is_destructive(self) -> bool {
        matches!(
            self,
            Action::DeleteRecords | Action::DeleteTopic | Action::ResetOffsets | Action::DeleteGroup
        ) || matches!(self, Action::Admin(action) if action.is_destructive())
    }

    pub(super) fn layout(self, request: &PageRequest) -> Layout {
        let title = |subject| format!("{}: {}", self.label(), request.text(subject));
        let (section, title) = match self {
            Action::CreateTopic => ("Topics", self.label().to_owned()),
            Action::ResetOffsets | Action::DeleteGroup => ("Groups", title("group")),
            Action::Admin(action) => return action.layout(request),
            _ => ("Topics", title("topic")),
        };
        Layout { section, ..Layout::bare(title) }
    }

    /// The page that Cancel leads to.
    pub(super) fn back(self, request: &PageRequest) -> String {
        match self {
            Action::CreateTopic => "/topics".to_owned(),
            Action::UndeleteTopic => "/history".to_owned(),
            Action::ResetOffsets | Action::DeleteGroup => {
                format!("/group?id={}", url_encode(&request.text("group")))
            }
            Action::Admin(action) => action.back(request),
            _ => format!("/topics/{}", url_encode(&request.text("topic"))),
        }
    }

    pub(super) async fn fields(self, request: &PageRequest) -> Result<Vec<Field>, HttpError> {
        use Control::{Checkbox, Choice, Line, Lines};
        let field = Field::new;
        let partition = || field("partition", "Partition", Line, "Empty for all partitions.");
        Ok(match self {
            Action::CreateTopic => vec![
                field("name", "Name", Line, "Letters, digits, dots, underscores and hyphens."),
                field("partitions", "Partitions", Line, "Empty for the broker's num.partitions."),
                field(
                    "configs",
                    "Configuration",
                    Lines,
                    "One name=value a line, such as cleanup.policy=compact.",
                ),
            ],
            Action::ConfigureTopic => {
                let key = find_key(request).await?;
                let hint = format!("{}: {}. {}", key.name, key.range, sentence(key.meaning));
                vec![
                    Field { value: key.value.unwrap_or_default(), ..field("value", "Value", Line, &hint) },
                    field("inherit", "Use the broker's default instead", Checkbox, ""),
                ]
            }
            Action::AddPartitions => {
                let hint = format!("The topic has {} now.", find_topic(request).await?.partitions.len());
                vec![field("partitions", "Partitions in total", Line, &hint)]
            }
            Action::Publish => publish::fields(request).await?,
            Action::Republish => republish::fields(request).await?,
            Action::UndeleteTopic => {
                let hint = "Choose another name if a producer has created the topic again.";
                vec![Field { value: request.text("topic"), ..field("name", "Name", Line, hint) }]
            }
            Action::DeleteRecords => {
                vec![partition(), field("offset", "Before offset", Line, "Empty for all records.")]
            }
            Action::ResetOffsets => {
                find_idle_group(request).await?;
                vec![
                    field("to", "Reset to", Choice(RESET_TARGETS), ""),
                    field(
                        "value",
                        "Offset, time or number",
                        Line,
                        "Such as 120, 2026-11-30 05:20 (UTC), or -10.",
                    ),
                    field("topic", "Topic", Line, "Empty for all topics of the group."),
                    partition(),
                ]
            }
            Action::DeleteTopic | Action::DeleteGroup => Vec::new(),
            Action::Admin(action) => action.fields(request).await?,
        })
    }
}

pub(super) async fn find_topic(request: &PageRequest) -> Result<TopicDetail, HttpError> {
    let name = request.text("topic");
    topics::find(&request.app.broker, name.clone()).await?.ok_or_else(|| HttpError::no_topic(&name))
}

pub(super) async fn find_key(request: &PageRequest) -> Result<KeyRow, HttpError> {
    let (topic, name) = (request.text("topic"), request.text("key"));
    let keys = config::of_topic(&request.app.broker, topic.clone()).await?;
    let key = keys.ok_or_else(|| HttpError::no_topic(&topic))?.into_iter().find(|key| key.name == name);
    key.ok_or_else(|| HttpError::not_found(format!("topics have no configuration key {name:?}")))
}

pub(super) async fn find_idle_group(request: &PageRequest) -> Result<GroupPositions, HttpError> {
    let id = request.text("group");
    match lag::positions(&request.app.broker, id.clone()).await? {
        None => Err(HttpError::not_found(format!("there is no group {id:?}"))),
        Some(mut group) if group.members == 0 => {
            group.partitions.retain(|one| request.user.sees_topic(&one.topic));
            Ok(group)
        }
        Some(_) => Err(HttpError::new(
            StatusCode::CONFLICT,
            format!("group {id:?} has members: stop its consumers first"),
        )),
    }
}
