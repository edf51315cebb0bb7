//! The deleted topics that can be brought back, and the latest destructive changes.

use crate::error::HttpError;
use crate::format::{moment, size};
use crate::kafka;
use crate::layout::Layout;
use crate::request::PageRequest;
use askama::Template;
use ottla_broker::Resource;
use ottla_types::acl::Operation;
use ottla_types::undelete::{DELETED_TOPICS, DeletedTopic};
use ottla_wire::messages::DescribeConfigsRequest;
use ottla_wire::messages::describe_configs_request::DescribeConfigsResource;
use serde::Serialize;
use std::cmp::Reverse;

#[derive(Template, Serialize)]
#[template(path = "history.html")]
pub(crate) struct HistoryPage {
    #[serde(skip)]
    layout: Layout,
    /// Why the broker keeps no history.
    unavailable: Option<String>,
    /// The latest deletion first.
    deleted_topics: Vec<DeletedTopicRow>,
    deleted_topics_left_out: usize,
    /// Newest first. None if the user may not see them.
    changes: Option<Vec<ChangeRow>>,
}

#[derive(Serialize)]
struct DeletedTopicRow {
    name: String,
    id: String,
    partitions: i32,
    bytes: u64,
    deleted_ms: i64,
    expires_ms: i64,
}

#[derive(Serialize)]
struct ChangeRow {
    timestamp_ms: i64,
    principal: String,
    host: String,
    action: String,
    subject: String,
    detail: String,
}

pub(crate) async fn history(request: PageRequest) -> Result<HistoryPage, HttpError> {
    let resources = vec![DescribeConfigsResource { resource_type: DELETED_TOPICS, ..Default::default() }];
    let describe = DescribeConfigsRequest { resources, ..Default::default() };
    // The broker leaves out the topics that the user may not describe.
    let result = kafka::answer(&request.user.local, describe, 4).await?.results.pop().unwrap_or_default();
    let rows = result.configs.iter().filter_map(|row| {
        let DeletedTopic { name, partitions, bytes, deleted, expires } =
            DeletedTopic::parse(row.value.as_deref()?)?;
        let id = row.name.to_string();
        Some(DeletedTopicRow { name, id, partitions, bytes, deleted_ms: deleted.0, expires_ms: expires.0 })
    });
    let mut rows: Vec<_> = rows.collect();
    rows.sort_by_key(|row| Reverse(row.deleted_ms));
    let (deleted_topics, deleted_topics_left_out) = super::truncate(rows);
    Ok(HistoryPage {
        layout: request.layout("History", "History"),
        unavailable: result.error_message.filter(|_| result.error_code != 0).map(|why| why.to_string()),
        deleted_topics,
        deleted_topics_left_out,
        changes: changes(&request).await?,
    })
}

/// They name any topic, group and user, so they need the right with which a user can grant itself all others.
async fn changes(request: &PageRequest) -> Result<Option<Vec<ChangeRow>>, HttpError> {
    if !request.user.may(Operation::Alter, Resource::Cluster) {
        return Ok(None);
    }
    let notes = request.app.broker.recent_changes();
    request.app.broker.host().settled().await?;
    let rows = notes.into_iter().map(|note| ChangeRow {
        timestamp_ms: note.at.0,
        principal: note.principal,
        host: note.host,
        action: note.action,
        subject: note.subject,
        detail: note.detail,
    });
    Ok(Some(rows.collect()))
}
