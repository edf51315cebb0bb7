//! Live frames: the last exchanges of each connection, each with its stages, the broker's verdict, and its frames as
//! trees.

mod contents;
mod rules;

use crate::error::HttpError;
use crate::format::{moment, size};
use crate::guard::{Form, see_other};
use crate::layout::Layout;
use crate::reference::decode;
use crate::reference::frame_view::FrameView;
use crate::request::PageRequest;
use crate::respond::download;
use askama::Template;
use axum::http::HeaderMap;
use axum::response::Response;
use bytes::Bytes;
use data_encoding::HEXLOWER;
use ottla_broker::{Ending, Exchange, TRACE_RING, TraceFilter, TracedFrame};
use ottla_wire::explain::{self, Explanation, Options};
use ottla_wire::tables::TableSet;
use serde::Serialize;
use std::sync::Arc;

/// The most exchanges that are listed.
const MAX_ROWS: usize = 200;
/// The most exchanges of a connection that can be kept.
const MAX_RING: usize = 10_000;
/// The most nodes of a tree that are shown, and the most bytes of decompressed records.
const MAX_NODES: usize = 5000;
const MAX_DECOMPRESSED: usize = 4 << 20;

/// The list of exchanges.
#[derive(Template, Serialize)]
#[template(path = "frames.html")]
pub(crate) struct FramesPage {
    #[serde(skip)]
    layout: Layout,
    /// Whether exchanges are recorded.
    on: bool,
    /// The filter of the list.
    filter: Filter,
    errors_only: bool,
    #[serde(skip)]
    query: String,
    /// Exchanges that pass the filter and are not in the capture file, because the end of a frame was not kept.
    cut: usize,
    /// The filter of the recording.
    recorded: Filter,
    kept: usize,
    bytes: u64,
    limit_bytes: u64,
    /// The most exchanges of a connection that are kept.
    ring: usize,
    /// Exchanges that were not recorded because too many were under way.
    missed: u64,
    /// Newest first.
    exchanges: Vec<ExchangeRow>,
    /// Older exchanges that pass the filter and are not listed.
    left_out: usize,
    /// The token that the forms send back.
    token: String,
}

/// A filter as texts; an empty text matches anything.
#[derive(Default, Serialize)]
struct Filter {
    connection: String,
    client: String,
    api: String,
    topic: String,
    transactional_id: String,
}

/// An exchange in the list.
#[derive(Serialize)]
struct ExchangeRow {
    seq: u64,
    connection: u64,
    peer: String,
    client: String,
    api: &'static str,
    api_key: i16,
    version: i16,
    correlation_id: i32,
    received_ms: i64,
    topics: Vec<String>,
    /// Records in a Produce request or a Fetch response.
    records: Option<i64>,
    /// From the last byte of the request to the last byte of the response.
    nanoseconds: Option<u64>,
    ending: String,
    errors: Vec<&'static str>,
    verdicts: Vec<VerdictRow>,
    more_verdicts: usize,
}

/// Why a request or a part of it was refused.
#[derive(Serialize)]
struct VerdictRow {
    subject: String,
    error: &'static str,
    rule: Option<&'static str>,
    rule_title: Option<&'static str>,
    words: String,
}

pub(crate) async fn frames(request: PageRequest) -> Result<FramesPage, HttpError> {
    let trace = request.app.broker.trace();
    let filter = Filter::read(|name| request.query_param(name));
    let mut found = matching(&request)?;
    let cut = found.iter().filter(|exchange| contents::is_cut(exchange)).count();
    found.reverse();
    let left_out = found.len().saturating_sub(MAX_ROWS);
    found.truncate(MAX_ROWS);
    let usage = trace.usage();
    Ok(FramesPage {
        layout: request.layout("Live frames", "Frames"),
        on: trace.is_on(),
        filter,
        cut,
        errors_only: !request.text("errors").is_empty(),
        query: request.query.clone(),
        recorded: Filter::of(&trace.filter()),
        kept: usage.exchanges,
        bytes: (usage.bytes + usage.under_way) as u64,
        limit_bytes: usage.limit as u64,
        ring: usage.ring,
        missed: usage.missed,
        exchanges: found.iter().map(|exchange| ExchangeRow::of(exchange)).collect(),
        left_out,
        token: request.user.token.clone(),
    })
}

/// The exchanges that pass the filter of a request, oldest first.
fn matching(request: &PageRequest) -> Result<Vec<Arc<Exchange>>, HttpError> {
    let filter = Filter::read(|name| request.query_param(name)).parse()?;
    let mut found = request.app.broker.trace().snapshot(&filter);
    if !request.text("errors").is_empty() {
        found.retain(|one| {
            one.errors.iter().any(|code| !super::is_normal_step(code.name()))
                || matches!(one.ending, Ending::Closed(_) | Ending::Lost)
        });
    }
    Ok(found)
}

/// The exchanges that pass the filter, as a capture file.
pub(crate) async fn capture(request: PageRequest) -> Result<Response, HttpError> {
    Ok(download("ottla.pcapng", contents::pcapng(&matching(&request)?)))
}

/// Starts or stops the recording, or drops what was recorded.
pub(crate) async fn control(
    request: PageRequest,
    headers: HeaderMap,
    body: String,
) -> Result<Response, HttpError> {
    let form = Form::read(&request, &headers, &body)?;
    let trace = request.app.broker.trace();
    let command = form.text("do")?;
    match command {
        "start" => {
            let filter = Filter::read(|name| form.text(name).ok());
            trace.set_filter(filter.parse()?);
            let ring = form.text("ring").map_or(Ok(TRACE_RING), |_| form.number("ring"))?;
            trace.start(ring.clamp(1, MAX_RING));
        }
        "stop" => trace.stop(),
        "clear" => trace.clear(),
        other => return Err(HttpError::bad_request(format!("{other:?} is not start, stop or clear"))),
    }
    request.user.local.audit("changed in the console", format_args!("{command}-frames"));
    Ok(see_other("/frames"))
}

impl Filter {
    fn read<'a>(value: impl Fn(&str) -> Option<&'a str>) -> Filter {
        let text = |name| value(name).unwrap_or_default().trim().to_owned();
        Filter {
            connection: text("connection"),
            client: text("client"),
            api: text("api"),
            topic: text("topic"),
            transactional_id: text("transactional_id"),
        }
    }

    fn of(filter: &TraceFilter) -> Filter {
        let text = |value: &Option<String>| value.clone().unwrap_or_default();
        Filter {
            connection: filter.connection.map(|number| number.to_string()).unwrap_or_default(),
            client: text(&filter.client_id),
            api: filter.api.map(|key| key.name().to_owned()).unwrap_or_default(),
            topic: text(&filter.topic),
            transactional_id: text(&filter.transactional_id),
        }
    }

    fn parse(&self) -> Result<TraceFilter, HttpError> {
        let some = |text: &String| Some(text.clone()).filter(|text| !text.is_empty());
        let api = some(&self.api).map(|name| {
            let known = TableSet::built_in().api_named(&name).map(|info| info.key);
            known.ok_or_else(|| {
                HttpError::bad_request(format!(
                    "there is no API named {name:?}; see /reference for the names"
                ))
            })
        });
        let connection = some(&self.connection).map(|text| {
            text.parse().map_err(|_| HttpError::bad_request(format!("connection is not a number: {text:?}")))
        });
        Ok(TraceFilter {
            connection: connection.transpose()?,
            client_id: some(&self.client),
            api: api.transpose()?,
            topic: some(&self.topic),
            transactional_id: some(&self.transactional_id),
        })
    }

    /// The filter in words.
    fn words(&self) -> String {
        let all = [
            ("connection", &self.connection),
            ("client", &self.client),
            ("API", &self.api),
            ("topic", &self.topic),
            ("transactional id", &self.transactional_id),
        ];
        let given = all.iter().filter(|(_, value)| !value.is_empty());
        given.map(|(name, value)| format!("{name} {value}")).collect::<Vec<_>>().join(", ")
    }
}

impl ExchangeRow {
    fn of(exchange: &Exchange) -> ExchangeRow {
        ExchangeRow {
            seq: exchange.seq,
            connection: exchange.connection,
            peer: exchange.peer.to_string(),
            client: exchange.client_id.clone(),
            api: exchange.api.name(),
            api_key: exchange.api.0,
            version: exchange.version,
            correlation_id: exchange.correlation_id,
            received_ms: exchange.received_at,
            topics: exchange.topics.clone(),
            records: contents::record_count(exchange),
            nanoseconds: exchange.stages.written,
            ending: match &exchange.ending {
                Ending::Answered => "answered".to_owned(),
                Ending::Silent => "no response requested".to_owned(),
                Ending::Closed(why) => format!("closed: {why}"),
                Ending::Lost => "the connection ended before the answer was written".to_owned(),
            },
            errors: exchange.errors.iter().map(|code| code.name()).collect(),
            verdicts: exchange.verdicts.iter().map(VerdictRow::of).collect(),
            more_verdicts: exchange.more_verdicts,
        }
    }

    fn time(&self) -> String {
        self.nanoseconds.map(micros).unwrap_or_default()
    }
}

impl VerdictRow {
    fn of(verdict: &ottla_broker::Verdict) -> VerdictRow {
        VerdictRow {
            subject: verdict.subject.clone(),
            error: verdict.code.name(),
            rule: verdict.rule,
            rule_title: verdict.rule.and_then(rules::title),
            words: verdict.words.clone(),
        }
    }
}

fn micros(nanoseconds: u64) -> String {
    format!("{}.{:03} ms", nanoseconds / 1_000_000, nanoseconds / 1000 % 1000)
}

/// One exchange.
#[derive(Template, Serialize)]
#[template(path = "frame.html")]
pub(crate) struct FramePage {
    #[serde(skip)]
    layout: Layout,
    #[serde(flatten)]
    row: ExchangeRow,
    /// The address of both frames on the page that decodes.
    #[serde(skip)]
    decode_link: Option<String>,
    groups: Vec<String>,
    transactional_ids: Vec<String>,
    stages: Vec<StageRow>,
    request: FrameRow,
    response: Option<FrameRow>,
}

/// When the request reached a stage.
#[derive(Serialize)]
struct StageRow {
    name: &'static str,
    /// Since the last byte of the request arrived.
    nanoseconds: u64,
}

impl StageRow {
    fn time(&self) -> String {
        micros(self.nanoseconds)
    }
}

/// A frame as tree and hex.
#[derive(Serialize)]
struct FrameRow {
    bytes: usize,
    /// Whether the end of the frame was not kept.
    cut: bool,
    hex: String,
    tree: String,
    #[serde(skip)]
    view: FrameView,
    faults: Vec<String>,
}

pub(crate) async fn frame(request: PageRequest) -> Result<FramePage, HttpError> {
    let seq = request
        .number("seq")?
        .ok_or_else(|| HttpError::bad_request("specify an exchange: /frame?seq=NUMBER"))?;
    let gone = || HttpError::not_found(format!("exchange {seq} was never recorded, or has been discarded"));
    let exchange = request.app.broker.trace().exchange(seq).ok_or_else(gone)?;
    let mut layout =
        request.layout(format!("{} version {}", exchange.api.name(), exchange.version), "Frames");
    layout.refresh = false;
    let set = TableSet::built_in();
    let options = Options { cap: MAX_DECOMPRESSED, max_nodes: MAX_NODES, ..Options::default() };
    let explain_request = |bytes: &Bytes| explain::request(set, bytes, &options);
    let explain_response =
        |bytes: &Bytes| explain::response(set, exchange.api, exchange.version, bytes, &options);
    let stages = exchange.stages.reached().map(|(name, nanoseconds)| StageRow { name, nanoseconds });
    let response_bytes = exchange.response.as_ref().map(|frame| frame.bytes.clone()).unwrap_or_default();
    Ok(FramePage {
        layout,
        row: ExchangeRow::of(&exchange),
        decode_link: decode::link(&[exchange.request.bytes.clone(), response_bytes].concat()),
        groups: exchange.groups.clone(),
        transactional_ids: exchange.transactional_ids.clone(),
        stages: stages.collect(),
        request: FrameRow::of("request", &exchange.request, explain_request),
        response: exchange.response.as_ref().map(|frame| FrameRow::of("response", frame, explain_response)),
    })
}

impl FrameRow {
    fn of(id: &str, frame: &TracedFrame, explain: impl Fn(&Bytes) -> Explanation) -> FrameRow {
        let explained = explain(&frame.bytes);
        let mut view = FrameView::new(id, &explained);
        if frame.is_cut() {
            // The frame ends early, which is no fault of the client.
            view.faults.clear();
        }
        FrameRow {
            bytes: frame.size,
            cut: frame.is_cut(),
            hex: HEXLOWER.encode(&frame.bytes),
            tree: explained.tree(),
            faults: view.faults.clone(),
            view,
        }
    }
}
