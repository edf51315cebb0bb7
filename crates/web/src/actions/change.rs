//! A confirmed change, and the Kafka request that makes it. The broker checks that request like any client's.

use super::admin::{self, AdminChange};
use super::publish::NewMessage;
use super::republish::Selection;
use crate::error::HttpError;
use crate::format::url_encode;
use crate::guard::Form;
use crate::kafka::{self, send};
use crate::request::PageRequest;
use crate::shard::abort::{self, Target};
use axum::http::StatusCode;
use ottla_broker::LocalUser;
use ottla_types::undelete::UNDELETE_KEY;
use ottla_wire::Text;
use ottla_wire::messages::alter_share_group_offsets_request::{
    AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic,
};
use ottla_wire::messages::create_partitions_request::CreatePartitionsTopic;
use ottla_wire::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use ottla_wire::messages::delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};
use ottla_wire::messages::delete_topics_request::DeleteTopicState;
use ottla_wire::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use ottla_wire::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use ottla_wire::messages::{
    AlterShareGroupOffsetsRequest, CreatePartitionsRequest, CreateTopicsRequest, DeleteGroupsRequest,
    DeleteRecordsRequest, DeleteTopicsRequest, IncrementalAlterConfigsRequest, OffsetCommitRequest,
};
use serde::{Deserialize, Serialize};

const TIMEOUT_MS: i32 = 30_000;
/// The resource type of topics, and the operations, in IncrementalAlterConfigs.
const TOPIC_RESOURCE: i8 = 2;
const SET: i8 = 0;
const DELETE: i8 = 1;

#[derive(Deserialize, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Change {
    CreateTopic { topic: String, partitions: Option<i32>, configs: Vec<(String, String)> },
    ConfigureTopic { topic: String, key: String, value: Option<String> },
    AddPartitions { topic: String, total: i32 },
    Publish(NewMessage),
    Republish(Selection),
    UndeleteTopic { topic: String, id: String },
    DeleteRecords { topic: String, starts: Vec<(i32, i64)> },
    DeleteTopic { topic: String, id: String },
    ResetOffsets { group: String, is_share: bool, offsets: Vec<NewOffset> },
    DeleteGroup { group: String },
    AbortTransaction(Target),
    Admin(AdminChange),
}

#[derive(Deserialize, Serialize)]
pub(super) struct NewOffset {
    pub(super) topic: String,
    pub(super) partition: i32,
    pub(super) offset: i64,
}

impl Change {
    /// The kind of change and its topic or group, for the log.
    pub(super) fn summary(&self) -> (&'static str, &str) {
        match self {
            Change::CreateTopic { topic, .. } => ("create-topic", topic),
            Change::ConfigureTopic { topic, .. } => ("configure-topic", topic),
            Change::AddPartitions { topic, .. } => ("add-partitions", topic),
            Change::Publish(message) => ("publish", &message.topic),
            Change::Republish(selection) => ("republish", &selection.topic),
            Change::UndeleteTopic { topic, .. } => ("undelete-topic", topic),
            Change::DeleteRecords { topic, .. } => ("delete-records", topic),
            Change::DeleteTopic { topic, .. } => ("delete-topic", topic),
            Change::ResetOffsets { group, .. } => ("reset-offsets", group),
            Change::DeleteGroup { group } => ("delete-group", group),
            Change::AbortTransaction(target) => ("abort-transaction", &target.transactional_id),
            Change::Admin(change) => change.summary(),
        }
    }

    /// Whether the confirmation asks for a password.
    pub(super) fn needs_password(&self) -> bool {
        matches!(self, Change::Admin(change) if change.needs_password())
    }

    /// Checks the password in the submitted confirmation, if it asks for one.
    pub(super) fn check_password(&self, form: &Form) -> Result<(), HttpError> {
        if self.needs_password() { admin::password(form).map(drop) } else { Ok(()) }
    }

    /// Asks the broker whether it would accept the change, if the request has such a mode.
    pub(super) async fn validate(&self, user: &LocalUser) -> Result<(), HttpError> {
        match self {
            Change::CreateTopic { topic, partitions, configs } => {
                create_topic(user, topic, *partitions, configs, true).await
            }
            Change::ConfigureTopic { topic, key, value } => {
                configure(user, topic, key, value.as_deref(), true).await
            }
            Change::AddPartitions { topic, total } => add_partitions(user, topic, *total, true).await,
            // An undeletion has no dry run, but it needs the same right and free name as a creation.
            Change::UndeleteTopic { topic, .. } => create_topic(user, topic, None, &[], true).await,
            Change::Admin(change) => change.validate(user).await,
            _ => Ok(()),
        }
    }

    /// Makes the change. Returns the address of the page that shows the result.
    pub(super) async fn apply(&self, request: &PageRequest, form: &Form) -> Result<String, HttpError> {
        let user = &request.user.local;
        match self {
            Change::CreateTopic { topic, partitions, configs } => {
                create_topic(user, topic, *partitions, configs, false).await
            }
            Change::ConfigureTopic { topic, key, value } => {
                configure(user, topic, key, value.as_deref(), false).await
            }
            Change::AddPartitions { topic, total } => add_partitions(user, topic, *total, false).await,
            Change::Publish(message) => message.publish(user).await,
            Change::Republish(selection) => return selection.republish(request).await,
            Change::UndeleteTopic { topic, id } => {
                create_topic(user, topic, None, &[(UNDELETE_KEY.to_owned(), id.clone())], false).await
            }
            Change::DeleteRecords { topic, starts } => delete_records(user, topic, starts).await,
            Change::DeleteTopic { id, .. } => delete_topic(user, id).await,
            Change::ResetOffsets { group, is_share: false, offsets } => commit(user, group, offsets).await,
            Change::ResetOffsets { group, is_share: true, offsets } => {
                set_share_starts(user, group, offsets).await
            }
            Change::DeleteGroup { group } => delete_group(user, group).await,
            Change::AbortTransaction(target) => abort_transaction(request, target).await,
            Change::Admin(change) => return change.apply(request, form).await,
        }?;
        let subject = url_encode(self.summary().1);
        Ok(match self {
            Change::ConfigureTopic { .. } => format!("/topics/{subject}/config"),
            Change::Publish(_) => format!("/topics/{subject}/messages"),
            Change::DeleteTopic { .. } => "/topics".to_owned(),
            Change::ResetOffsets { .. } => format!("/group?id={subject}"),
            Change::DeleteGroup { .. } => "/groups".to_owned(),
            Change::AbortTransaction(_) => format!("/transaction?id={subject}"),
            _ => format!("/topics/{subject}"),
        })
    }
}

async fn create_topic(
    user: &LocalUser,
    name: &str,
    partitions: Option<i32>,
    configs: &[(String, String)],
    validate_only: bool,
) -> Result<(), HttpError> {
    let configs = configs.iter().map(|(name, value)| CreatableTopicConfig {
        name: name.as_str().into(),
        value: Some(value.as_str().into()),
        ..Default::default()
    });
    let topic = CreatableTopic {
        name: name.into(),
        num_partitions: partitions.unwrap_or(-1),
        replication_factor: -1,
        configs: configs.collect(),
        ..Default::default()
    };
    let request = CreateTopicsRequest {
        topics: vec![topic],
        timeout_ms: TIMEOUT_MS,
        validate_only,
        ..Default::default()
    };
    let mut response = kafka::answer(user, request, 7).await?;
    // This code says only that the user may not see the configuration of the new topic.
    response.topics.iter_mut().for_each(|topic| topic.topic_config_error_code = 0);
    kafka::check(response, |response| response.topics.first()?.error_message.as_ref()).map(drop)
}

async fn configure(
    user: &LocalUser,
    topic: &str,
    key: &str,
    value: Option<&str>,
    validate_only: bool,
) -> Result<(), HttpError> {
    let config = AlterableConfig {
        name: key.into(),
        config_operation: if value.is_some() { SET } else { DELETE },
        value: value.map(Text::from),
        ..Default::default()
    };
    let resources = vec![AlterConfigsResource {
        resource_type: TOPIC_RESOURCE,
        resource_name: topic.into(),
        configs: vec![config],
        ..Default::default()
    }];
    let request = IncrementalAlterConfigsRequest { resources, validate_only, ..Default::default() };
    send(user, request, 1, |response| response.responses.first()?.error_message.as_ref()).await.map(drop)
}

async fn add_partitions(
    user: &LocalUser,
    topic: &str,
    count: i32,
    validate_only: bool,
) -> Result<(), HttpError> {
    let topics =
        vec![CreatePartitionsTopic { name: topic.into(), count, assignments: None, ..Default::default() }];
    let request =
        CreatePartitionsRequest { topics, timeout_ms: TIMEOUT_MS, validate_only, ..Default::default() };
    send(user, request, 3, |response| response.results.first()?.error_message.as_ref()).await.map(drop)
}

async fn abort_transaction(request: &PageRequest, target: &Target) -> Result<(), HttpError> {
    match abort::abort(&request.app.broker, request.user.local.author(), target.clone()).await? {
        true => Ok(()),
        false => {
            Err(HttpError::new(StatusCode::CONFLICT, "nothing was changed: the transaction has just ended"))
        }
    }
}

async fn delete_records(user: &LocalUser, topic: &str, starts: &[(i32, i64)]) -> Result<(), HttpError> {
    let partitions = starts
        .iter()
        .map(|&(partition_index, offset)| DeleteRecordsPartition {
            partition_index,
            offset,
            ..Default::default()
        })
        .collect();
    let topics = vec![DeleteRecordsTopic { name: topic.into(), partitions, ..Default::default() }];
    let request = DeleteRecordsRequest { topics, timeout_ms: TIMEOUT_MS, ..Default::default() };
    send(user, request, 2, |_| None).await.map(drop)
}

async fn delete_topic(user: &LocalUser, id: &str) -> Result<(), HttpError> {
    let topic_id =
        id.parse().map_err(|_| HttpError::bad_request(format!("{id:?} is not the id of a topic")))?;
    let topics = vec![DeleteTopicState { name: None, topic_id, ..Default::default() }];
    let request = DeleteTopicsRequest { topics, timeout_ms: TIMEOUT_MS, ..Default::default() };
    send(user, request, 6, |response| response.responses.first()?.error_message.as_ref()).await.map(drop)
}

async fn commit(user: &LocalUser, group: &str, offsets: &[NewOffset]) -> Result<(), HttpError> {
    let partition = |one: &NewOffset| OffsetCommitRequestPartition {
        partition_index: one.partition,
        committed_offset: one.offset,
        ..Default::default()
    };
    let topic = |same: &[NewOffset]| OffsetCommitRequestTopic {
        name: same[0].topic.as_str().into(),
        partitions: same.iter().map(partition).collect(),
        ..Default::default()
    };
    let topics = offsets.chunk_by(|a, b| a.topic == b.topic).map(topic).collect();
    let request = OffsetCommitRequest { group_id: group.into(), topics, ..Default::default() };
    send(user, request, 9, |_| None).await.map(drop)
}

async fn set_share_starts(user: &LocalUser, group: &str, offsets: &[NewOffset]) -> Result<(), HttpError> {
    let partition = |one: &NewOffset| AlterShareGroupOffsetsRequestPartition {
        partition_index: one.partition,
        start_offset: one.offset,
        ..Default::default()
    };
    let topic = |same: &[NewOffset]| AlterShareGroupOffsetsRequestTopic {
        topic_name: same[0].topic.as_str().into(),
        partitions: same.iter().map(partition).collect(),
        ..Default::default()
    };
    let topics = offsets.chunk_by(|a, b| a.topic == b.topic).map(topic).collect();
    let request = AlterShareGroupOffsetsRequest { group_id: group.into(), topics, ..Default::default() };
    send(user, request, 0, |response| response.error_message.as_ref()).await.map(drop)
}

async fn delete_group(user: &LocalUser, group: &str) -> Result<(), HttpError> {
    let request = DeleteGroupsRequest { groups_names: vec![group.into()], ..Default::default() };
    send(user, request, 2, |_| None).await.map(drop)
}
