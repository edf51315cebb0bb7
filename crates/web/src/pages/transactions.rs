//! The list of transactional ids with the partitions that they hold back, and the page of one transactional id.

use crate::chart::{self, Chart};
use crate::diagnosis::{self, PageFindings};
use crate::error::HttpError;
use crate::format::{moment, span};
use crate::history::Subject;
use crate::layout::Layout;
use crate::request::PageRequest;
use crate::shard::transactions::{
    self, BlockedPartition, TransactionDetail, TransactionQuery, TransactionRow,
};
use askama::Template;
use ottla_doctor::TransactionStory;
use serde::Serialize;

/// The list of transactional ids.
#[derive(Template, Serialize)]
#[template(path = "transactions.html")]
pub(crate) struct TransactionsPage {
    #[serde(skip)]
    layout: Layout,
    #[serde(skip)]
    filter: String,
    #[serde(skip)]
    min_age_seconds: Option<u32>,
    /// Open transactions come first, in the order in which they time out.
    transactions: Vec<TransactionRow>,
    /// Transactional ids beyond the rows that are shown.
    left_out: usize,
    /// Partitions whose last stable offset is held back.
    held: Vec<BlockedPartition>,
    held_left_out: usize,
    charts: Vec<Chart>,
}

pub(crate) async fn transactions(request: PageRequest) -> Result<TransactionsPage, HttpError> {
    let filter = request.query_param("q").unwrap_or_default().to_owned();
    let user = &request.user;
    let mut blocked = transactions::blocked_partitions(&request.app.broker).await?;
    blocked.retain(|row| user.sees_topic(&row.topic));
    blocked.iter_mut().for_each(|row| row.held.restrict_to(user));
    let min_age_seconds = request.number::<u32>("min_age_seconds")?;
    let min_age_ms = min_age_seconds.map(|seconds| i64::from(seconds) * 1000);
    let query = TransactionQuery { user: user.clone(), id_part: filter.clone(), min_age_ms };
    let (transactions, left_out) = transactions::list(&request.app.broker, query).await?;
    let charts: &[_] = if user.sees_cluster() { &[chart::TRANSACTIONS] } else { &[] };
    let charts = request.app.charts(Subject::Broker, charts, request.chart_minutes());
    let (held, held_left_out) = super::truncate(blocked);
    let layout = request.layout("Transactions", "Transactions");
    Ok(TransactionsPage {
        layout,
        filter,
        min_age_seconds,
        charts,
        transactions,
        left_out,
        held,
        held_left_out,
    })
}

/// One transactional id.
#[derive(Template, Serialize)]
#[template(path = "transaction.html")]
pub(crate) struct TransactionPage {
    #[serde(skip)]
    layout: Layout,
    #[serde(flatten)]
    detail: TransactionDetail,
    #[serde(flatten)]
    diagnosis: PageFindings,
    /// Newest first.
    recent_transactions: Vec<TransactionStory>,
    /// Whether the user can look at this id's frames.
    #[serde(skip)]
    has_frames: bool,
}

pub(crate) async fn transaction(request: PageRequest) -> Result<TransactionPage, HttpError> {
    let detail = find(&request).await?;
    let layout = request.layout(format!("Transactional id {}", detail.id), "Transactions");
    let diagnosis = diagnosis::read(&request, Some(&detail.id)).await;
    Ok(TransactionPage {
        diagnosis: PageFindings::of(&diagnosis, |finding| {
            finding.transactional_id.as_ref() == Some(&detail.id)
        }),
        recent_transactions: diagnosis.unwrap_or_default().transactions,
        has_frames: request.app.broker.trace().is_on() && request.user.may_open("/frames", ""),
        layout,
        detail,
    })
}

/// Looks up the transactional id of a request.
pub(crate) async fn find(request: &PageRequest) -> Result<TransactionDetail, HttpError> {
    let id = request
        .query_param("id")
        .ok_or_else(|| HttpError::bad_request("specify a transactional id: ?id=NAME"))?;
    let detail = transactions::find(&request.app.broker, id.to_owned()).await?;
    let mut detail =
        detail.ok_or_else(|| HttpError::not_found(format!("there is no transactional id {id:?}")))?;
    let user = &request.user;
    detail.partitions.retain(|one| user.sees_topic(&one.topic));
    detail.partitions.iter_mut().flat_map(|one| &mut one.held).for_each(|held| held.restrict_to(user));
    detail.staged.retain(|one| user.sees_group(&one.group) && user.sees_topic(&one.topic));
    Ok(detail)
}
