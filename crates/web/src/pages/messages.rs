//! The messages of all partitions of a topic, newest first, with a search.
//!
//! The HTML is streamed: the form first, then each match when it is found. The search runs only while the response
//! is being read, so it ends when the browser stops loading.

use crate::error::HttpError;
use crate::format::{moment, parse_moment};
use crate::layout::Layout;
use crate::record::{RecordRow, http_error, unreadable};
use crate::request::PageRequest;
use crate::respond::{json, with_type};
use crate::search::{RecordFilter, Search, Step};
use crate::shard::records::{ReadError, search_ranges};
use askama::Template;
use axum::body::Body;
use axum::response::Response;
use futures_util::{StreamExt, stream};
use serde::Serialize;
use std::time::{Duration, Instant};

const DEFAULT_ROWS: usize = 50;
const MAX_ROWS: usize = 500;
/// After this time a search ends with a link that continues it.
const MAX_TIME: Duration = Duration::from_secs(60);
const PROGRESS_INTERVAL: Duration = Duration::from_millis(250);
/// The place of the results in `messages.html`.
const RESULTS: &str = "<!-- results -->";

/// The page around the results.
#[derive(Template)]
#[template(path = "messages.html")]
struct MessagesPage<'a> {
    layout: Layout,
    request: &'a PageRequest,
    topic: &'a str,
}

/// Matches, and the state of the search after them.
#[derive(Default, Template, Serialize)]
#[template(path = "search_results.html")]
struct Results {
    topic: String,
    records: Vec<RecordRow>,
    /// Matches since the search began.
    found: usize,
    scanned_offsets: i64,
    total_offsets: i64,
    /// The query that continues with older records.
    next: Option<String>,
    /// Why records with a schema were searched and shown as plain bytes.
    registry_failure: Option<String>,
    #[serde(skip)]
    is_last: bool,
    #[serde(skip)]
    error: Option<String>,
}

struct RunningSearch {
    request: PageRequest,
    search: Search,
    deadline: Instant,
    found: usize,
}

pub(crate) async fn as_html(request: PageRequest) -> Result<Response, HttpError> {
    let search = RunningSearch::start(request).await?;
    let (request, topic) = (&search.request, search.request.path_param("topic"));
    let page = MessagesPage { layout: request.layout(format!("Topic {topic}"), "Topics"), request, topic };
    let mut head = page.render().map_err(unreadable)?;
    let tail = head.split_off(head.find(RESULTS).unwrap_or(head.len()));
    let results = stream::unfold(Some(search), |search| async {
        let mut search = search?;
        let failed =
            |error: HttpError| Results { is_last: true, error: Some(error.error), ..Results::default() };
        // The first report comes at once, so that the page has its Stop button.
        let time = if search.search.scanned() == 0 { Duration::ZERO } else { PROGRESS_INTERVAL };
        let results = search.advance(time).await.unwrap_or_else(failed);
        Some((results.render(), (!results.is_last).then_some(search)))
    });
    let body = stream::iter([Ok(head)]).chain(results).chain(stream::iter([Ok(tail)]));
    Ok(with_type("text/html; charset=utf-8", Body::from_stream(body)))
}

pub(crate) async fn as_json(request: PageRequest) -> Response {
    let results = async { RunningSearch::start(request).await?.advance(MAX_TIME).await };
    results.await.map_or_else(|error| error.as_json(), |results| json(&results))
}

impl RunningSearch {
    async fn start(request: PageRequest) -> Result<RunningSearch, HttpError> {
        let topic = request.path_param("topic").to_owned();
        let time = |name| {
            let text = request.query_param(name).filter(|text| !text.is_empty());
            text.map(parse_moment).transpose().map_err(HttpError::bad_request)
        };
        let [key, value, header] = ["key", "value", "header"].map(|name| request.text(name));
        let filter = RecordFilter { key, value, header, from_ms: time("from")?, until_ms: time("until")? };
        let ranges = search_ranges(&request.app.broker, topic.clone(), filter.from_ms).await?;
        let mut ranges = ranges.ok_or_else(|| HttpError::no_topic(&topic))?;
        if let Some(partition) = request.number::<i32>("partition")? {
            ranges.retain(|range| range.partition == partition);
            if ranges.is_empty() {
                return Err(http_error(ReadError::NoPartition, &topic, partition));
            }
        }
        for (range, end) in ranges.iter_mut().zip(request.text("before").split_terminator('.')) {
            let not_offsets =
                |_| HttpError::bad_request("before needs an offset for each partition, with dots between");
            range.offsets.end = end.parse::<i64>().map_err(not_offsets)?.clamp(0, range.offsets.end);
        }
        let count = request.number("count")?.unwrap_or(DEFAULT_ROWS).clamp(1, MAX_ROWS);
        let search = Search::new(&request, topic, filter, ranges, count);
        Ok(RunningSearch { request, search, deadline: Instant::now() + MAX_TIME, found: 0 })
    }

    /// Searches for about this long, or to the end.
    async fn advance(&mut self, time: Duration) -> Result<Results, HttpError> {
        let (pause, mut records) = (Instant::now() + time, Vec::new());
        let is_last = loop {
            match self.search.step().await? {
                Step::Match(row) => records.push(*row),
                Step::Progress if Instant::now() < pause => {}
                Step::Progress => break Instant::now() >= self.deadline,
                Step::End => break true,
            }
        };
        self.found += records.len();
        let before =
            self.search.continuation().map(|ends| ends.iter().map(i64::to_string).collect::<Vec<_>>());
        Ok(Results {
            topic: self.request.path_param("topic").to_owned(),
            records,
            found: self.found,
            scanned_offsets: self.search.scanned(),
            total_offsets: self.search.total,
            next: before.map(|ends| self.request.query_with("before", &ends.join("."))),
            registry_failure: self.search.decoder.failure().map(str::to_owned),
            is_last,
            error: None,
        })
    }
}
