//! The messages of all partitions of a topic, with a search.
//!
//! The HTML is streamed: the form first, then each match when it is found. The search runs only while the response
//! is being read, so it ends when the browser stops loading.

use crate::error::HttpError;
use crate::format::{moment, plural, sentence};
use crate::layout::Layout;
use crate::record::{RecordRow, unreadable};
use crate::request::PageRequest;
use crate::respond::{html, json, with_type};
use crate::search::{Order, RecordFilter, Search, Step, input_error, requested_ranges};
use crate::shard::redriven::{self, Redriven};
use askama::Template;
use axum::body::Body;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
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
/// The parameters that decide which records match.
const CRITERIA: [&str; 9] =
    ["value", "where", "key", "header", "from", "until", "partition", "offset", "order"];

/// The page around the results.
#[derive(Template)]
#[template(path = "messages.html")]
struct MessagesPage<'a> {
    layout: Layout,
    request: &'a PageRequest,
    topic: &'a str,
    columns: Vec<String>,
    time_range: Option<String>,
}

impl MessagesPage<'_> {
    /// The filter is none if the form has an error.
    fn new<'a>(request: &'a PageRequest, filter: Option<&RecordFilter>) -> MessagesPage<'a> {
        let topic = request.path_param("topic");
        MessagesPage {
            layout: request.layout(format!("Topic {topic}"), "Topics"),
            request,
            topic,
            columns: filter.iter().flat_map(|filter| &filter.columns).map(|path| path.text.clone()).collect(),
            time_range: filter.and_then(RecordFilter::time_range),
        }
    }

    fn error(&self, name: &str) -> Option<String> {
        input_error(self.request, name).as_deref().map(sentence)
    }

    fn is_valid(&self) -> bool {
        CRITERIA.iter().chain(&["columns"]).all(|name| self.error(name).is_none())
    }

    /// Describes the result of a redrive. Anyone can craft a link, so only numbers are taken from the query.
    fn outcome(&self) -> Option<String> {
        let count = |name| self.request.number::<usize>(name).ok().flatten().filter(|count| *count > 0);
        let sent = count("sent").filter(|_| self.request.query_param("before").is_none())?;
        let others = count("other_topics").map(|count| format!(" and {}", plural(count, "other topic")));
        Some(format!("{} sent to {}{}.", plural(sent, "message"), self.topic, others.unwrap_or_default()))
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
    #[serde(skip)]
    has_further_matches: bool,
    /// The query that continues with further records.
    next: Option<String>,
    /// Why records with a schema were searched and shown as plain bytes.
    registry_failure: Option<String>,
    /// The paths in `where` that no searched record has.
    unseen_fields: Vec<String>,
    #[serde(skip)]
    order: Order,
    #[serde(skip)]
    is_last: bool,
    /// Whether rows have a checkbox to select them for republishing.
    #[serde(skip)]
    is_selectable: bool,
    #[serde(skip)]
    error: Option<String>,
}

struct RunningSearch {
    request: PageRequest,
    search: Search,
    redriven: Redriven,
    deadline: Instant,
    found: usize,
}

pub(crate) async fn as_html(request: PageRequest) -> Result<Response, HttpError> {
    let form = MessagesPage::new(&request, None);
    if !form.is_valid() {
        return Ok((StatusCode::BAD_REQUEST, html(&form)).into_response());
    }
    let search = RunningSearch::start(request).await?;
    let page = MessagesPage::new(&search.request, Some(&search.search.filter));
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
        let redriven = redriven::of_topic(&request.app.broker, topic.clone()).await?;
        let search = Search::new(&request, topic, filter, ranges, count);
        Ok(RunningSearch { request, search, redriven, deadline: Instant::now() + MAX_TIME, found: 0 })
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
        for row in &mut records {
            let offsets = self.redriven.get(&row.partition);
            if let Some(letter) = &mut row.dead_letter
                && offsets.is_none_or(|offsets| !offsets.is_uncertain(row.offset))
            {
                letter.redriven = Some(offsets.is_some_and(|offsets| offsets.contains(row.offset)));
            }
        }
        self.found += records.len();
        let order = self.search.filter.order;
        let ends = self.search.continuation().map(|ends| ends.iter().map(i64::to_string).collect::<Vec<_>>());
        Ok(Results {
            topic: self.request.path_param("topic").to_owned(),
            records,
            found: self.found,
            scanned_offsets: self.search.scanned(),
            total_offsets: self.search.total,
            has_further_matches: self.search.has_further_matches(),
            next: ends.map(|ends| self.request.query_with(order.continuation_parameter(), &ends.join("."))),
            unseen_fields: self.search.filter.unseen_paths(),
            order,
            registry_failure: self.search.decoder.failure().map(str::to_owned),
            is_last,
            is_selectable: self.request.check_writable().is_ok(),
            error: None,
        })
    }
}
