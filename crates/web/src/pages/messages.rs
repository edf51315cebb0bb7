//! The messages of all partitions of a topic, newest first, with a search.
//!
//! The HTML is streamed: the form first, then each match when it is found. The search runs only while the response
//! is being read, so it ends when the browser stops loading.

use crate::error::HttpError;
use crate::format::moment;
use crate::layout::Layout;
use crate::record::{RecordRow, unreadable};
use crate::request::PageRequest;
use crate::respond::{json, with_type};
use crate::search::{RecordFilter, Search, Step, requested_ranges};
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

impl MessagesPage<'_> {
    /// The query for all matches, whichever page of them is shown.
    fn export_query(&self, format: &str) -> String {
        let names = ["value", "where", "key", "header", "from", "until", "partition"];
        let given = names.into_iter().filter_map(|name| Some((name, self.request.query_param(name)?)));
        let mut query = form_urlencoded::Serializer::for_suffix("?".to_owned(), 1);
        query
            .extend_pairs(given.filter(|(_, value)| !value.is_empty()))
            .append_pair("format", format)
            .finish()
    }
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
    /// Whether the rows have a box with which they are selected for republishing.
    #[serde(skip)]
    is_selectable: bool,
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
    let request = &search.request;
    let topic = search.request.path_param("topic");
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
        let filter = RecordFilter::of(&request)?;
        let ranges = requested_ranges(&request, &filter).await?;
        let count = request.number("count")?.unwrap_or(DEFAULT_ROWS).clamp(1, MAX_ROWS);
        let search = Search::new(&request, topic, filter, ranges, count);
        Ok(RunningSearch { request, search, deadline: Instant::now() + MAX_TIME, found: 0 })
    }

    /// Searches for about this long, or to the end.
    async fn advance(&mut self, time: Duration) -> Result<Results, HttpError> {
        let pause = Instant::now() + time;
        let mut records = Vec::new();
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
            is_selectable: self.request.check_writable().is_ok(),
            error: None,
        })
    }
}
