//! The list of groups, and the page of one group with its members, assignment, offsets and lag.

use crate::chart::{self, Chart};
use crate::diagnosis::{self, PageFindings};
use crate::error::HttpError;
use crate::format::moment;
use crate::history::Subject;
use crate::layout::Layout;
use crate::request::PageRequest;
use crate::shard::blocking::AwaitedTransaction;
use crate::shard::groups::{self, Epochs, GroupDetail, GroupRow, MemberRow, OffsetRow, QueueDetail};
use askama::Template;
use serde::Serialize;

/// Twice the default commit interval of Kafka Streams, which is the longest among the common clients.
const STUCK_SECONDS: i64 = 60;
/// A busy pipeline has one for each instance, and only the oldest can be the cause of a standstill.
const MAX_AWAITED_TRANSACTIONS: usize = 10;

/// The list of groups.
#[derive(Template, Serialize)]
#[template(path = "groups.html")]
pub(crate) struct GroupsPage {
    #[serde(skip)]
    layout: Layout,
    #[serde(skip)]
    filter: String,
    #[serde(skip)]
    sort: String,
    groups: Vec<GroupRow>,
    /// Groups beyond the rows that are shown.
    left_out: usize,
    /// The query string for the next page.
    next: Option<String>,
}

pub(crate) async fn groups(request: PageRequest) -> Result<GroupsPage, HttpError> {
    let filter = request.query_param("q").unwrap_or_default().to_owned();
    let sort = request.text("sort");
    let rank: fn(&GroupRow) -> i64 = match sort.as_str() {
        "" | "name" => |_| 0,
        "members" => |group| group.members as i64,
        "partitions" => |group| group.partitions as i64,
        "lag" => |group| group.lag,
        "held_back" => |group| group.held_back,
        _ => return Err(HttpError::bad_request("sort by name, members, partitions, lag or held_back")),
    };
    let mut rows = groups::list(&request.app.broker, request.user.clone(), filter.clone()).await?;
    rows.sort_by_key(|group| std::cmp::Reverse(rank(group)));
    let (groups, left_out, next) = super::paginate(&request, rows)?;
    Ok(GroupsPage { layout: request.layout("Groups", "Groups"), filter, sort, groups, left_out, next })
}

/// One group.
#[derive(Template, Serialize)]
#[template(path = "group.html")]
pub(crate) struct GroupPage {
    #[serde(skip)]
    layout: Layout,
    id: String,
    state: &'static str,
    protocol_type: String,
    /// The assignment strategy; empty unless the group is stable.
    protocol: String,
    epochs: Option<Epochs>,
    waiting_for: Option<String>,
    lag: i64,
    /// The age of the oldest unread record.
    lag_seconds: Option<i64>,
    stuck_partitions: Vec<String>,
    /// The part of the lag in partitions without a committed offset.
    uncommitted: i64,
    /// The part of the lag that a read_committed consumer cannot read yet.
    held_back: i64,
    awaited_transactions: Vec<AwaitedTransaction>,
    members: Vec<MemberRow>,
    members_left_out: usize,
    offsets: Vec<OffsetRow>,
    offsets_left_out: usize,
    /// The query string for the next page of offsets.
    next: Option<String>,
    queue: Option<QueueDetail>,
    charts: Vec<Chart>,
    #[serde(flatten)]
    diagnosis: PageFindings,
}

pub(crate) async fn group(request: PageRequest) -> Result<GroupPage, HttpError> {
    let id = request
        .query_param("id")
        .ok_or_else(|| HttpError::bad_request("specify a group: /group?id=NAME"))?
        .to_owned();
    let group = groups::find(&request.app.broker, request.user.clone(), id.clone()).await?;
    let group = group.ok_or_else(|| HttpError::not_found(format!("there is no group {id:?}")))?;
    // The history stores only totals across all topics, so the charts would include hidden ones.
    let charts: &[_] = if group.has_hidden_topics { &[] } else { &[chart::LAG, chart::PROGRESS] };
    let GroupDetail {
        state,
        protocol_type,
        protocol,
        epochs,
        waiting_for,
        members,
        mut offsets,
        queue,
        mut awaited_transactions,
        ..
    } = group;
    let lag = queue.as_ref().map_or_else(|| offsets.iter().map(|one| one.lag).sum(), |queue| queue.lag);
    let uncommitted = offsets.iter().filter(|one| one.offset.is_none()).map(|one| one.lag).sum();
    let held_back = offsets.iter().map(|one| one.held_back).sum();
    groups::add_lag_seconds(&request.app.broker, &mut offsets).await?;
    // A caught-up group can sit before a marker indefinitely, so the first unread record must also be old.
    for row in offsets.iter_mut().filter(|row| row.lag_seconds >= Some(STUCK_SECONDS)) {
        let time = row
            .offset
            .and_then(|offset| request.app.history.standstill(&id, &row.topic, (row.partition, offset)));
        row.stuck_seconds =
            time.map(|time| time.as_secs() as i64).filter(|seconds| *seconds >= STUCK_SECONDS);
    }
    groups::clear_false_standstills(&request.app.broker, &mut offsets).await;
    awaited_transactions.truncate(MAX_AWAITED_TRANSACTIONS);
    let stuck = offsets.iter().filter(|row| row.stuck_seconds.is_some());
    let stuck_partitions = stuck.map(|row| format!("{}-{}", row.topic, row.partition)).collect();
    let lag_seconds = offsets.iter().filter_map(|row| row.lag_seconds).max();
    let (members, members_left_out) = super::truncate(members);
    let (offsets, offsets_left_out, next) = super::paginate(&request, offsets)?;
    let diagnosis = diagnosis::read(&request, None).await;
    Ok(GroupPage {
        diagnosis: PageFindings::of(&diagnosis, |finding| finding.group.as_ref() == Some(&id)),
        layout: request.layout(format!("Group {id}"), "Groups"),
        charts: request.app.charts(Subject::Group(&id), charts, request.chart_minutes()),
        id,
        uncommitted,
        held_back,
        state,
        protocol_type,
        protocol,
        epochs,
        waiting_for,
        lag,
        lag_seconds,
        stuck_partitions,
        members,
        members_left_out,
        offsets,
        offsets_left_out,
        next,
        awaited_transactions,
        queue,
    })
}
