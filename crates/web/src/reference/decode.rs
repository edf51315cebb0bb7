//! The paste box: decodes the frames in pasted bytes or in a file.

use super::frame_view::{FrameView, LegendEntry, legend};
use crate::error::HttpError;
use crate::format::url_encode;
use crate::layout::Layout;
use crate::request::PageRequest;
use crate::respond::{html, internal_error};
use crate::user::User;
use askama::Template;
use axum::extract::Multipart;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use data_encoding::HEXLOWER;
use ottla_microscope::capture::{CaptureReader, Settings, is_capture};
use ottla_microscope::conversation::{Connection, Event, Frame, Time, Topics};
use ottla_microscope::input::{self, Content, Form, InputError, InputOptions};
use ottla_microscope::names::{self, Subject};
use ottla_microscope::stream::{Assume, Frames};
use ottla_wire::explain::Options;
use ottla_wire::tables::{Direction, TableSet};
use ottla_wire::{ApiKey, smallest_frame};

/// The largest input, in bytes.
pub(crate) const MAX_BYTES: usize = 8 << 20;
/// The most frames of one input that are shown.
const MAX_FRAMES: usize = 50;
/// The most bytes of decompressed records in one input.
const MAX_DECOMPRESSED: usize = 16 << 20;
/// The most nodes of a frame's tree.
const MAX_NODES: usize = 50_000;

/// The most bytes that a link to this page carries.
const MAX_LINK_BYTES: usize = 4000;

/// The address that decodes these bytes; none if they are too many for a link.
pub(crate) fn link(bytes: &[u8]) -> Option<String> {
    (bytes.len() <= MAX_LINK_BYTES).then(|| format!("/decode?text={}", HEXLOWER.encode(bytes)))
}

/// The fields of the form.
#[derive(Clone, Debug, Default)]
struct Input {
    text: String,
    file: Bytes,
    /// None if the content decides.
    form: Option<Form>,
    api: String,
    version: String,
    responses: bool,
}

/// The form, and the frames of its input.
#[derive(Template)]
#[template(path = "decode.html")]
struct DecodePage {
    layout: Layout,
    input: Input,
    /// The encoding of the input, and the number of bytes.
    input_form: Option<(&'static str, usize)>,
    frames: Vec<FrameSection>,
    /// What was removed from the input or left out of it.
    notices: Vec<String>,
    /// Whether the input has more frames than are shown.
    more: bool,
    /// The address that shows the same again.
    link: Option<String>,
    error: Option<String>,
}

/// A frame of the input.
struct FrameSection {
    summary: String,
    view: FrameView,
}

/// One line: connection, direction, API, version, correlation id, and the latency of a response.
fn summary(connection: &Connection, frame: &Frame) -> String {
    let way = match frame.direction {
        Direction::Request => "request",
        Direction::Response => "response",
    };
    let mut line = format!("{connection}  {way}");
    if let Some(head) = &frame.head {
        line.push_str(&format!(
            "  {} v{}  correlation {}",
            head.key.name(),
            head.version,
            head.correlation_id
        ));
    }
    if let Some(latency) = frame.latency {
        line.push_str(&format!("  after {} us", latency.as_micros()));
    }
    line
}

impl DecodePage {
    fn empty(input: Input) -> DecodePage {
        let layout = Layout { section: "Decode", ..Layout::bare("Decode") };
        DecodePage {
            layout,
            input,
            input_form: None,
            frames: Vec::new(),
            notices: Vec::new(),
            more: false,
            link: None,
            error: None,
        }
    }

    /// Decodes the conversations of a capture file.
    fn read_capture(&mut self, tables: &'static TableSet, options: &Options, bytes: &[u8]) {
        let mut reading = CaptureReader::new(Settings::default());
        let mut on_event = |topics: &Topics, connection: &Connection, _: Time, event: Event| match event {
            Event::Frame(frame) if self.frames.len() < MAX_FRAMES => {
                let options = Options { topics: topics.names().clone(), ..options.clone() };
                let Some(explained) = frame.explain(tables, &options) else { return };
                let view = FrameView::new(format!("f{}", self.frames.len()), &explained);
                self.frames.push(FrameSection { summary: summary(connection, &frame), view });
            }
            Event::Frame(_) => self.more = true,
            Event::Notice(_, notice) if self.notices.len() < MAX_FRAMES => {
                self.notices.push(format!("{connection}: {notice}"));
            }
            _ => {}
        };
        let read =
            reading.push(bytes, &mut on_event).and_then(|()| reading.finish(&mut on_event).map(|_| ()));
        if let Err(why) = read {
            self.notices.push(why.to_string());
        }
        if self.frames.is_empty() {
            self.notices.push("this capture contains no Kafka protocol frames".to_owned());
        }
    }

    /// Names of APIs, each with a link to a request and its response.
    fn examples(&self) -> Vec<(&'static str, String)> {
        let example = |(key, version): (ApiKey, i16)| {
            let request = smallest_frame(key, Direction::Request, version)?;
            let response = smallest_frame(key, Direction::Response, version)?;
            Some((key.name(), link(&[request, response].concat())?))
        };
        [(ApiKey::METADATA, 12), (ApiKey::PRODUCE, 12), (ApiKey::FETCH, 12), (ApiKey::END_TXN, 5)]
            .into_iter()
            .filter_map(example)
            .collect()
    }

    /// The name and the description of each form, and whether it is chosen.
    fn forms(&self) -> Vec<(&'static str, &'static str, bool)> {
        Form::ALL.map(|form| (form.name(), form.description(), self.input.form == Some(form))).into()
    }

    fn legend(&self) -> Vec<LegendEntry> {
        legend(None)
    }
}

/// The form: empty, or with the frames of a link.
pub(crate) async fn form(request: PageRequest) -> Response {
    let [text, api, version] = ["text", "api", "version"].map(|name| request.text(name));
    let responses = request.query_param("responses").is_some();
    let form = Form::from_name(&request.text("form"));
    let input = Input { text, form, api, version, responses, file: Bytes::new() };
    if input.text.is_empty() { html(&DecodePage::empty(input)) } else { respond(input).await }
}

/// The form with the frames of its input.
pub(crate) async fn decode(form: Multipart) -> Response {
    match read(form).await {
        Ok(input) => respond(input).await,
        Err(error) => error.into_response(),
    }
}

async fn respond(input: Input) -> Response {
    // Decoding an input can take long, and these threads also serve Kafka clients.
    let user = User::current();
    let render = move || {
        let mut page = decode_input(input);
        page.layout.user = user;
        html(&page)
    };
    match tokio::task::spawn_blocking(render).await {
        Ok(page) => page,
        Err(why) => internal_error(&why.to_string()),
    }
}

async fn read(mut form: Multipart) -> Result<Input, HttpError> {
    let bad = |why: axum::extract::multipart::MultipartError| HttpError::new(why.status(), why.body_text());
    let mut input = Input::default();
    while let Some(field) = form.next_field().await.map_err(bad)? {
        let name = field.name().unwrap_or_default().to_owned();
        match name.as_str() {
            "file" => input.file = field.bytes().await.map_err(bad)?,
            "text" => input.text = field.text().await.map_err(bad)?,
            "form" => input.form = Form::from_name(&field.text().await.map_err(bad)?),
            "api" => input.api = field.text().await.map_err(bad)?.trim().to_owned(),
            "version" => input.version = field.text().await.map_err(bad)?.trim().to_owned(),
            "responses" => input.responses = true,
            _ => {}
        }
    }
    Ok(input)
}

fn decode_input(input: Input) -> DecodePage {
    let assume = match assumption(&input) {
        Ok(assume) => assume,
        Err(why) => return DecodePage { error: Some(why), ..DecodePage::empty(input) },
    };
    let content = match content(&input) {
        Ok(content) => content,
        Err(why) => return DecodePage { error: Some(why), ..DecodePage::empty(input) },
    };
    let mut page = DecodePage::empty(input);
    page.input_form = Some((content.form.description(), content.size()));
    page.notices = content.notes;
    let tables = TableSet::built_in();
    let options = Options { cap: MAX_DECOMPRESSED, max_nodes: MAX_NODES, ..Options::default() };
    if let [bytes] = &content.parts[..] {
        page.link = page.input.link(bytes);
        if is_capture(bytes) {
            page.read_capture(tables, &options, bytes);
            return page;
        }
    }
    for framed in content.parts.into_iter().flat_map(|bytes| Frames::new(tables, bytes, assume, &options)) {
        if page.frames.len() == MAX_FRAMES {
            page.more = true;
            break;
        }
        let view = FrameView::new(format!("f{}", page.frames.len()), &framed.explained);
        page.frames.push(FrameSection { summary: framed.summary(tables), view });
    }
    page
}

/// The bytes of the file, or else of the text.
fn content(input: &Input) -> Result<Content, String> {
    let given = if input.file.is_empty() { Bytes::from(input.text.clone()) } else { input.file.clone() };
    let options = InputOptions { form: input.form, is_body: false, max_bytes: MAX_BYTES };
    let content = input::read(&given, &options).map_err(|InputError { reason, forms }| {
        let forms: Vec<_> = forms.into_iter().map(Form::description).collect();
        match &forms[..] {
            [] => reason,
            [form] => format!("{reason}; to decode it anyway, choose {form} under Read as"),
            _ => format!("{reason}; choose one under Read as"),
        }
    })?;
    if content.size() == 0 {
        return Err("there is nothing to decode: paste hex, base64 or a dump, or choose a file".to_owned());
    }
    if content.form == Form::Raw && input.file.is_empty() && input.form.is_none() {
        return Err("this text is neither hex nor base64; to decode raw bytes, choose a file".to_owned());
    }
    Ok(content)
}

impl Input {
    /// The address that decodes `bytes` with the choices of this input.
    fn link(&self, bytes: &[u8]) -> Option<String> {
        let mut link = link(bytes)?;
        if self.form.is_some() {
            link += "&form=hex";
        }
        if self.responses {
            link +=
                &format!("&responses=1&api={}&version={}", url_encode(&self.api), url_encode(&self.version));
        }
        Some(link)
    }
}

/// The kind of frames that the form says.
fn assumption(input: &Input) -> Result<Assume, String> {
    if !input.responses {
        return Ok(Assume::Mixed);
    }
    let need = "a response does not contain its API and version: enter both in the form";
    if input.api.is_empty() || input.version.is_empty() {
        return Err(need.to_owned());
    }
    let version = input.version.trim_start_matches('v');
    let version = version.parse().map_err(|_| format!("{:?} is not a version", input.version))?;
    match names::find(TableSet::built_in(), &input.api) {
        Ok(Subject::Api(api, None | Some(Direction::Response))) => Ok(Assume::Responses(api.key, version)),
        _ => Err(format!("{:?} is not an API", input.api)),
    }
}
