//! `ottla decode`: decodes frames, messages and capture files.

mod capture;

use super::schemas::{SchemaFiles, find};
use super::tap::filter::{Filter, Filters};
use super::tap::inspect::Inspector;
use super::tap::print::FramePrinter;
use crate::arguments::bounded;
use crate::failure::Failure;
use crate::output::out::{Out, OutputFlags};
use crate::output::terminal::say;
use bytes::Bytes;
use capture::CaptureInput;
use clap::Args;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use data_encoding::HEXLOWER;
use ottla_microscope::capture::{CaptureReader, Settings, is_capture};
use ottla_microscope::input::{self, Content, Form, InputError, InputOptions};
use ottla_microscope::names::Subject;
use ottla_microscope::page::{self, highest_version};
use ottla_microscope::schemas::Schemas;
use ottla_microscope::stream::{Assume, Frames};
use ottla_microscope::{json, page_json};
use ottla_wire::explain::{Explanation, Fault, Options, message};
use ottla_wire::tables::{Direction, MessageTable};
use ottla_wire::{ApiInfo, ApiKey, Reader};
use serde_json::{Map, Value};
use std::fs::File;
use std::io::{self, Read};
use std::path::PathBuf;

/// Decode frames from hex, base64, a dump, raw bytes or a capture file, and print them as trees, JSON or summary lines.
///
/// Accepts the output of xxd, hexdump, od, tcpdump, Wireshark, strace and Netty, as well as array and byte string
/// literals from programming languages.
///
/// The input may contain several frames. A request's header identifies its API. A response is matched to an earlier
/// request by correlation id, or you can describe it with --api, --version and --response. A malformed frame is shown
/// up to the error, along with the byte offset, the field, and the expected and actual values; the exit status is
/// then 3.
#[derive(Args)]
pub(crate) struct Decode {
    /// The input file; omit it or use `-` for standard input.
    file: Option<PathBuf>,
    /// Input format, if it is ambiguous; dump-le is a dump of little-endian words [default: detected from the content]
    #[arg(short, long, value_name = "FORM")]
    #[arg(value_parser = PossibleValuesParser::new(Form::ALL.map(Form::name)).try_map(form_by_name))]
    input: Option<Form>,
    /// The API of the responses or of a bare message body, or the name of another message type that has no frame.
    #[arg(long, value_name = "NAME")]
    api: Option<String>,
    /// The version of --api [default: the highest stable one]
    #[arg(long, value_name = "N", requires = "api")]
    version: Option<i16>,
    /// Treat every frame as a response to --api.
    #[arg(long, requires = "api")]
    response: bool,
    /// Treat the input as a bare --api message, without the size prefix and header.
    #[arg(long, requires = "api")]
    body_only: bool,
    /// The broker's port in a capture file, if the packets do not show which side is the broker.
    #[arg(long, value_name = "PORT")]
    port: Option<u16>,
    /// Only show matching frames from a capture file: a comma-separated list of api=Fetch, client=ID or topic=NAME. A
    /// name may end in *. Conditions with the same key are combined with OR, and different keys with AND.
    #[arg(long, value_name = "KEY=VALUE,...", value_delimiter = ',')]
    filter: Vec<Filter>,
    #[command(flatten)]
    show: ShowFlags,
    #[command(flatten)]
    schemas: SchemaFiles,
}

/// How to show a frame.
#[derive(Args)]
#[group(multiple = false, args = ["json", "output", "tree", "summary"])]
struct ShowFlags {
    #[command(flatten)]
    output: OutputFlags,
    /// Print a tree for each frame (the default, except for capture files).
    #[arg(long)]
    tree: bool,
    /// Print one line per frame (the default for capture files).
    #[arg(long)]
    summary: bool,
}

/// Bytes at the start of a file by which its format is recognised.
const MAGIC: usize = 4;
/// The most bytes that the `*` lines of a dump may stand for: more than the largest request of a default broker.
const MAX_REPEATED_BYTES: usize = 128 << 20;

/// Frames so far.
#[derive(Default)]
struct FrameCount {
    frames: u64,
    faulty: u64,
}

impl Decode {
    pub(crate) fn run(self, out: &mut Out) -> Result<(), Failure> {
        out.fail_when_closed();
        let schemas = self.schemas.read()?;
        let (mut from, name) = self.open()?;
        let cannot_read = |error: io::Error| Failure::new(format!("cannot read {name}: {error}"));
        let mut head = Vec::new();
        from.by_ref().take(MAGIC as u64).read_to_end(&mut head).map_err(cannot_read)?;
        if is_capture(&head) {
            return self.capture(&schemas, &mut head.chain(from), out)?.outcome();
        }
        let bytes = bounded::read(head.chain(from), bounded::FRAMES_MIB).map_err(cannot_read)?;
        self.bytes(&schemas, &bytes.into(), out)?.outcome()
    }

    /// The input, and its name for messages.
    fn open(&self) -> Result<(Box<dyn Read>, String), Failure> {
        match &self.file {
            Some(path) if path.as_os_str() != "-" => {
                let name = path.display().to_string();
                let file = File::open(path);
                let file = file.map_err(|error| Failure::new(format!("cannot open {name}: {error}")))?;
                Ok((Box::new(file), name))
            }
            _ => Ok((Box::new(io::stdin()), "standard input".to_owned())),
        }
    }

    fn capture(&self, schemas: &Schemas, from: &mut dyn Read, out: &mut Out) -> Result<FrameCount, Failure> {
        if self.api.is_some() {
            return Err(Failure::new(
                "--api cannot be used with a capture file, where each frame's API is already known",
            )
            .remedy("Omit --api; use --filter api=NAME to show only one API."));
        }
        let reading = CaptureReader::new(Settings { port: self.port, ..Settings::default() });
        let shown = CaptureInput {
            schemas,
            filters: Filters::new(self.filter.clone()),
            inspector: Inspector::new(schemas.tables(), self.show.tree),
            printer: FramePrinter::new(self.show.output.is_json(), false),
            json: self.show.output.is_json(),
            count: FrameCount::default(),
            out,
        };
        shown.read(from, reading)
    }

    fn bytes(&self, schemas: &Schemas, input: &Bytes, out: &mut Out) -> Result<FrameCount, Failure> {
        let subject = self.subject(schemas)?;
        let Content { parts, .. } = self.content(input, matches!(subject, Some(InputKind::Body(..))))?;
        if let [bytes] = &parts[..]
            && is_capture(bytes)
        {
            return self.capture(schemas, &mut &bytes[..], out);
        }
        if self.port.is_some() || !self.filter.is_empty() {
            return Err(Failure::new(
                "--port and --filter only apply to capture files, and the input is not one",
            ));
        }
        let mut count = FrameCount::default();
        for bytes in parts {
            match subject {
                Some(InputKind::Body(table, version)) => {
                    self.body(table, version, &bytes, &mut count, out)?
                }
                Some(InputKind::Frames(assume)) => self.frames(schemas, bytes, assume, &mut count, out)?,
                None => self.frames(schemas, bytes, Assume::Mixed, &mut count, out)?,
            }
        }
        Ok(count)
    }

    /// The bytes of the input. Reports how it was read, unless that is obvious.
    fn content(&self, input: &Bytes, is_body: bool) -> Result<Content, Failure> {
        let options = InputOptions { form: self.input, is_body, max_bytes: MAX_REPEATED_BYTES };
        let content = input::read(input, &options).map_err(unreadable)?;
        if content.size() == 0 {
            return Err(Failure::new("there are no bytes to decode")
                .remedy("Provide hex, base64, a dump, raw bytes or a capture file."));
        }
        if self.input.is_none() && !matches!(content.form, Form::Raw | Form::Hex | Form::Base64) {
            say(format!("{} bytes, read as {}", content.size(), content.form.description()));
        }
        content.notes.iter().for_each(say);
        Ok(content)
    }

    fn subject(&self, schemas: &Schemas) -> Result<Option<InputKind>, Failure> {
        let Some(name) = &self.api else { return Ok(None) };
        let (api, side) = match find(schemas, name)? {
            Subject::Message(table) => {
                return Ok(Some(InputKind::Body(table, self.version.unwrap_or(table.versions.max))));
            }
            Subject::Api(api, side) => (api, side),
        };
        let direction = if self.response { Direction::Response } else { side.unwrap_or(Direction::Request) };
        let version = self.version.or_else(|| highest_version(api, Some(direction)));
        let (table, versions) = table_of(api, direction);
        let Some((version, table)) = version.zip(table).filter(|(version, _)| versions.contains(*version))
        else {
            let asked = version.map_or_else(String::new, |version| format!(" {version}"));
            return Err(Failure::new(format!("{} has no version{asked}; it has {versions}", api.name)));
        };
        Ok(Some(match direction {
            _ if self.body_only => InputKind::Body(table, version),
            Direction::Response => InputKind::Frames(Assume::Responses(api.key, version)),
            Direction::Request => InputKind::Frames(Assume::Requests),
        }))
    }

    fn body(
        &self,
        table: &'static MessageTable,
        version: i16,
        bytes: &Bytes,
        count: &mut FrameCount,
        out: &mut Out,
    ) -> Result<(), Failure> {
        let explained = message(table, version, bytes, &Options::default());
        count.frame(explained.faults().is_empty());
        if self.show.output.is_json() && explained.faults().is_empty() {
            let mut reader = Reader::new(bytes.clone());
            if let Ok(shown) = json::decode(table, version, &mut reader, json::Options { opened: true }) {
                return Ok(out.json_line(&shown)?);
            }
        }
        if self.show.output.is_json() {
            return Ok(out.json_line(&Value::Object(faulty(&explained)))?);
        }
        if self.show.summary {
            out.line(format!("{} v{version}  {} bytes", table.name, bytes.len()))?;
        } else {
            out.text(&explained.tree())?;
        }
        print_faults(&explained, out)
    }

    fn frames(
        &self,
        schemas: &Schemas,
        bytes: Bytes,
        assume: Assume,
        count: &mut FrameCount,
        out: &mut Out,
    ) -> Result<(), Failure> {
        let options = if self.show.summary {
            Options { nested: false, ..Options::default() }
        } else {
            Options::default()
        };
        for frame in Frames::new(schemas.tables(), bytes, assume, &options) {
            count.frame(frame.explained.faults().is_empty());
            if self.show.output.is_json() {
                let bytes = frame.explained.source(0);
                let explained = Some(&frame.explained);
                let shown = described(schemas, frame.direction, frame.api, bytes, explained);
                out.json_line(&Value::Object(shown))?;
            } else if self.show.summary {
                out.line(frame.summary(schemas.tables()))?;
            } else {
                if count.frames > 1 {
                    out.line("")?;
                }
                out.text(&frame.explained.tree())?;
                print_faults(&frame.explained, out)?;
            }
        }
        Ok(())
    }
}

fn form_by_name(name: String) -> Result<Form, &'static str> {
    Form::from_name(&name).ok_or("unknown input format")
}

fn unreadable(InputError { reason, forms }: InputError) -> Failure {
    let flags: Vec<String> = forms.iter().map(|form| format!("--input {}", form.name())).collect();
    match &flags[..] {
        [] => Failure::new(reason),
        [flag] => Failure::new(reason).remedy(format!("To decode it anyway, add {flag}.")),
        _ => Failure::new(reason).remedy(format!("Choose one with {}.", flags.join(" or "))),
    }
}

/// What the input is, by the flags.
enum InputKind {
    /// A message without a frame.
    Body(&'static MessageTable, i16),
    /// Frames.
    Frames(Assume),
}

fn table_of(api: &ApiInfo, direction: Direction) -> (Option<&'static MessageTable>, ottla_wire::Versions) {
    match direction {
        Direction::Request => (api.request, api.request_versions),
        Direction::Response => (api.response, api.response_versions),
    }
}

fn print_faults(explained: &Explanation, out: &mut Out) -> Result<(), Failure> {
    for fault in explained.faults() {
        out.line(format!("fault: {fault}"))?;
    }
    Ok(())
}

/// A frame as JSON, with its faults, and with its tree if it cannot be decoded as a message.
fn described(
    schemas: &Schemas,
    direction: Direction,
    api: Option<(ApiKey, i16)>,
    bytes: &Bytes,
    explained: Option<&Explanation>,
) -> Map<String, Value> {
    let tables = schemas.tables();
    let options = json::Options { opened: true };
    let read = match (direction, api) {
        (Direction::Request, _) => json::decode_request(tables, bytes, options).ok(),
        (Direction::Response, Some((key, version))) => {
            tables.api(key).and_then(|api| json::decode_response(api, version, bytes, options).ok())
        }
        (Direction::Response, None) => None,
    };
    let name = page::direction_name(direction).to_ascii_lowercase();
    let mut shown = Map::from_iter([("direction".to_owned(), name.into())]);
    match (read, explained) {
        (Some(Value::Object(read)), explained) => {
            shown.extend(read);
            if let Some(found) = explained.map(Explanation::faults).filter(|found| !found.is_empty()) {
                shown.insert("faults".to_owned(), faults(found));
            }
        }
        (_, Some(explained)) => shown.extend(faulty(explained)),
        (_, None) => drop(shown.insert("bytes".to_owned(), HEXLOWER.encode(bytes).into())),
    }
    shown
}

/// Faults and tree of bytes that cannot be decoded as a message.
fn faulty(explained: &Explanation) -> Map<String, Value> {
    let mut shown = Map::new();
    if let Some(head) = explained.head() {
        shown.insert("apiKey".to_owned(), head.key.0.into());
        shown.insert("version".to_owned(), head.version.into());
        shown.insert("correlationId".to_owned(), head.correlation_id.into());
    }
    shown.insert("faults".to_owned(), faults(explained.faults()));
    shown.insert("tree".to_owned(), page_json::tree(explained));
    shown
}

fn faults(faults: &[Fault]) -> Value {
    faults.iter().map(page_json::fault).collect()
}

impl FrameCount {
    fn frame(&mut self, is_well: bool) {
        self.frames += 1;
        self.faulty += u64::from(!is_well);
    }

    fn outcome(&self) -> Result<(), Failure> {
        match (self.faulty, self.frames) {
            (0, _) => Ok(()),
            (1, 1) => Err(Failure::faults("the frame is malformed")),
            (faulty, frames) => Err(Failure::faults(format!("{faulty} of {frames} frames are malformed"))),
        }
    }
}
