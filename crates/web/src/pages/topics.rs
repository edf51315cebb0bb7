//! The list of topics, and the page of one topic with its partitions and their producers.

use crate::chart::{self, Chart};
use crate::error::HttpError;
use crate::format::{moment, size};
use crate::history::{Measure, Subject};
use crate::layout::Layout;
use crate::request::PageRequest;
use crate::shard::lag::{self, GroupLag};
use crate::shard::topics::{self, PartitionRow, ProducerRow, TopicRow};
use crate::subject;
use askama::Template;
use ottla_broker::registry::Visibility;
use serde::Serialize;
use std::collections::BTreeMap;

/// The list of topics.
#[derive(Template, Serialize)]
#[template(path = "topics.html")]
pub(crate) struct TopicsPage {
    #[serde(skip)]
    layout: Layout,
    #[serde(skip)]
    filter: String,
    #[serde(skip)]
    sort: String,
    topics: Vec<TopicEntry>,
    /// Topics after the rows that are shown.
    left_out: usize,
    /// The query string for the next page.
    next: Option<String>,
}

#[derive(Serialize)]
struct TopicEntry {
    #[serde(flatten)]
    topic: TopicRow,
    /// None if the history has no figure.
    records_per_second: Option<f64>,
}

pub(crate) async fn topics(request: PageRequest) -> Result<TopicsPage, HttpError> {
    let filter = request.text("q");
    let sort = request.text("sort");
    let entry = |topic: TopicRow| TopicEntry {
        records_per_second: request.app.history.latest(Subject::Topic(&topic.name), Measure::RecordsIn),
        topic,
    };
    let all = topics::list(&request.app.broker, filter.clone()).await?;
    let visible = all.into_iter().filter(|topic| request.user.sees_topic(&topic.name));
    let mut rows: Vec<_> = visible.map(entry).collect();
    let rank: fn(&TopicEntry) -> f64 = match sort.as_str() {
        "" | "name" => |_| 0.0,
        "partitions" => |one| one.topic.partitions.into(),
        "offsets" => |one| one.topic.offsets as f64,
        "size" => |one| one.topic.bytes as f64,
        "rate" => |one| one.records_per_second.unwrap_or(0.0),
        "newest" => |one| one.topic.newest_ms.unwrap_or(0) as f64,
        _ => return Err(HttpError::bad_request("sort by name, partitions, offsets, size, rate or newest")),
    };
    rows.sort_by(|a, b| rank(b).total_cmp(&rank(a)));
    let (topics, left_out, next) = super::paginate(&request, rows)?;
    Ok(TopicsPage { layout: request.layout("Topics", "Topics"), filter, sort, topics, left_out, next })
}

/// One topic.
#[derive(Template, Serialize)]
#[template(path = "topic.html")]
pub(crate) struct TopicPage {
    #[serde(skip)]
    layout: Layout,
    name: String,
    id: String,
    /// The settings of this topic.
    configs: BTreeMap<String, String>,
    /// The subjects that are named after the topic.
    subjects: Vec<String>,
    subjects_left_out: usize,
    partitions: Vec<PartitionRow>,
    partitions_left_out: usize,
    /// The query string for the next page of partitions.
    next: Option<String>,
    producers: Vec<ProducerRow>,
    producers_left_out: usize,
    /// The groups that read the topic, each with its lag in this topic.
    consumers: Vec<GroupLag>,
    consumers_left_out: usize,
    charts: Vec<Chart>,
}

pub(crate) async fn topic(request: PageRequest) -> Result<TopicPage, HttpError> {
    let name = request.path_param("topic").to_owned();
    let topic = topics::find(&request.app.broker, name.clone()).await?;
    let mut topic = topic.ok_or_else(|| HttpError::no_topic(&name))?;
    topic.restrict_to(&request.user, &name);
    let (partitions, partitions_left_out, next) = super::paginate(&request, topic.partitions)?;
    let query = lag::LagQuery { topic: Some(name.clone()), ..Default::default() };
    let mut consumers = lag::of_groups(&request.app.broker, query).await?;
    let mut subjects =
        subject::of_topic(&request.app.registry().unsettled(), &name, Visibility::Live).await?;
    request.app.broker.host().settled().await?;
    subjects.retain(|subject| request.user.sees_subject(subject));
    // The history stores only the total lag of all groups, so show that chart only to users who may see them all.
    let sees_all_groups = consumers.iter().all(|group| request.user.sees_group(&group.id));
    let charts: &[_] = if sees_all_groups {
        &[chart::RECORDS, chart::BYTES, chart::LAG]
    } else {
        &[chart::RECORDS, chart::BYTES]
    };
    consumers.retain(|group| request.user.sees_group(&group.id));
    let (consumers, consumers_left_out) = super::truncate(consumers);
    let (subjects, subjects_left_out) = super::truncate(subjects);
    Ok(TopicPage {
        subjects,
        subjects_left_out,
        consumers,
        consumers_left_out,
        charts: request.app.charts(Subject::Topic(&name), charts, request.chart_minutes()),
        layout: request.layout(format!("Topic {name}"), "Topics"),
        name,
        id: topic.id,
        configs: topic.configs,
        partitions,
        partitions_left_out,
        next,
        producers: topic.producers,
        producers_left_out: topic.producers_left_out,
    })
}
