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
    AbortTransaction,
    Admin(AdminAction),
}

const RESET_TARGETS: &[(&str, &str)] = &[
    ("earliest", "the earliest offset"),
    ("latest", "the latest offset"),
    ("offset", "an offset"),
    ("time", "a time"),
    ("shift", "the current offset shifted by a number"),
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
            "/transaction/abort" => Action::AbortTransaction,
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
            Action::AbortTransaction => "Abort the transaction",
            Action::Admin(action) => action.label(),
        }
    }

    /// What the confirmation warns of.
    pub(super) fn consequence(self, has_history: bool) -> &'static str {
        match self {
            Action::DeleteTopic if has_history => {
                "The topic and all its records will be deleted. You can undelete it on the History page \
                 until ottla.history.ms has passed."
            }
            Action::DeleteRecords if has_history => {
                "The records before the new start offset will be deleted. The only way to recover them is \
                 to restore the whole broker from its history."
            }
            Action::DeleteGroup if has_history => {
                "The group and its offsets will be deleted. The only way to recover them is to restore the \
                 whole broker from its history."
            }
            Action::Republish => {
                "Consumers of the target topic will receive these as new messages. The originals are kept."
            }
            Action::UndeleteTopic => {
                "The topic will be restored with its records, its configuration and the offsets that groups \
                 committed for it."
            }
            Action::CreateTopic => "Partitions can be added later, but not removed.",
            Action::ConfigureTopic => {
                "The value takes effect immediately. Lowering the retention or changing the cleanup policy \
                 can delete records."
            }
            Action::AddPartitions => "Keys will map to different partitions. Partitions cannot be removed.",
            Action::Publish => "Consumers of the topic will receive this message.",
            Action::DeleteRecords => {
                "The records before the new start offset will be deleted. This cannot be undone."
            }
            Action::DeleteTopic => "The topic and all its records will be deleted. This cannot be undone.",
            Action::ResetOffsets => "The group will reprocess or skip the records between the two offsets.",
            Action::DeleteGroup => "The group and its offsets will be deleted. This cannot be undone.",
            Action::AbortTransaction => {
                "Aborting hides the transaction's records from read_committed consumers and discards its staged \
                 offsets. The producer is fenced, just as after a timeout. This cannot be undone."
            }
            Action::Admin(action) => action.consequence(),
        }
    }

    pub(super) fn is_destructive(self) -> bool {
        matches!(
            self,
            Action::DeleteRecords
                | Action::DeleteTopic
                | Action::ResetOffsets
                | Action::DeleteGroup
                | Action::AbortTransaction
        ) || matches!(self, Action::Admin(action) if action.is_destructive())
    }

    pub(super) fn layout(self, request: &PageRequest) -> Layout {
        let title = |subject| format!("{}: {}", self.label(), request.text(subject));
        let (section, title) = match self {
            Action::CreateTopic => ("Topics", self.label().to_owned()),
            Action::ResetOffsets | Action::DeleteGroup => ("Groups", title("group")),
            Action::AbortTransaction => ("Transactions", title("id")),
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
            Action::AbortTransaction => format!("/transaction?id={}", url_encode(&request.text("id"))),
            Action::Admin(action) => action.back(request),
            _ => format!("/topics/{}", url_encode(&request.text("topic"))),
        }
    }

    pub(super) async fn fields(self, request: &PageRequest) -> Result<Vec<Field>, HttpError> {
        use Control::{Checkbox, Choice, Line, Lines};
        let field = Field::new;
        let partition = || field("partition", "Partition", Line, "Leave empty for all partitions.");
        Ok(match self {
            Action::CreateTopic => vec![
                field("name", "Name", Line, "Letters, digits, dots, underscores and hyphens."),
                field("partitions", "Partitions", Line, "Leave empty to use the broker's num.partitions."),
                field(
                    "configs",
                    "Configuration",
                    Lines,
                    "One name=value per line, such as cleanup.policy=compact.",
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
                let hint =
                    format!("The topic currently has {}.", find_topic(request).await?.partitions.len());
                vec![field("partitions", "Total partitions", Line, &hint)]
            }
            Action::Publish => publish::fields(request).await?,
            Action::Republish => republish::fields(request).await?,
            Action::UndeleteTopic => {
                let hint = "Choose a different name if a producer has re-created the topic.";
                vec![Field { value: request.text("topic"), ..field("name", "Name", Line, hint) }]
            }
            Action::DeleteRecords => {
                vec![
                    partition(),
                    field("offset", "Before offset", Line, "Leave empty to delete all records."),
                ]
            }
            Action::ResetOffsets => {
                find_idle_group(request).await?;
                vec![
                    field("to", "Reset to", Choice(RESET_TARGETS), ""),
                    field(
                        "value",
                        "Offset, time or number",
                        Line,
                        "For example the offset 120, the time 2026-11-30 05:20 (UTC) or -1h, or the shift -10.",
                    ),
                    field("topic", "Topic", Line, "Leave empty for all of the group's topics."),
                    partition(),
                ]
            }
            Action::DeleteTopic | Action::DeleteGroup | Action::AbortTransaction => Vec::new(),
            Action::Admin(action) => action.fields(request).await?,
        })
    }
}

pub(super) async fn find_topic(request: &PageRequest) -> Result<TopicDetail, HttpError> {
    let name = request.text("topic");
    topics::find(&request.app.broker, name.clone()).await?.ok_or_else(|| HttpError::no_topic(&name))
}

pub(super) async fn find_key(request: &PageRequest) -> Result<KeyRow, HttpError> {
    let topic = request.text("topic");
    let name = request.text("key");
    let keys = config::of_topic(&request.app.broker, topic.clone()).await?;
    let key = keys.ok_or_else(|| HttpError::no_topic(&topic))?.into_iter().find(|key| key.name == name);
    key.ok_or_else(|| HttpError::not_found(format!("{name:?} is not a topic configuration key")))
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
