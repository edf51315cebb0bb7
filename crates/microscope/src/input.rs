//! Bytes as tools and languages print them: hex, base64, dumps with offsets, lists of numbers, escaped strings.
//!
//! Each module recognises one family of texts and returns its possible readings. If there are several, the one that
//! consists of frames is taken. If that does not decide, the error names the forms, and the user chooses.

mod dump;
mod follow;
mod frames;
mod list;
mod plain;
mod row;
mod strace;
mod streams;
mod string;
mod text;

use bytes::Bytes;

/// The characters of a text that an error quotes.
const QUOTED_CHARS: usize = 24;

/// The form of an input.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Form {
    /// The bytes themselves.
    Raw,
    /// Hex digits, alone or in a list.
    Hex,
    /// The standard or the URL-safe alphabet, with or without padding.
    Base64,
    /// A list of decimal numbers from -128 to 255.
    Decimal,
    /// Lines with an offset, bytes, and perhaps their text.
    Dump,
    /// A dump whose groups of hex digits are little-endian words, as those of `hexdump` and `xxd -e`.
    DumpLe,
    /// String literals with backslash escapes.
    String,
}

impl Form {
    /// Every form.
    pub const ALL: [Form; 7] =
        [Form::Raw, Form::Hex, Form::Base64, Form::Decimal, Form::Dump, Form::DumpLe, Form::String];

    /// The name by which a user chooses it.
    pub fn name(self) -> &'static str {
        match self {
            Form::Raw => "raw",
            Form::Hex => "hex",
            Form::Base64 => "base64",
            Form::Decimal => "decimal",
            Form::Dump => "dump",
            Form::DumpLe => "dump-le",
            Form::String => "string",
        }
    }

    /// The form with this [`name`](Form::name).
    pub fn from_name(name: &str) -> Option<Form> {
        Form::ALL.into_iter().find(|form| form.name() == name)
    }

    /// The words that follow "read as".
    pub fn description(self) -> &'static str {
        match self {
            Form::Raw => "binary",
            Form::Hex | Form::Base64 => self.name(),
            Form::Decimal => "decimal numbers",
            Form::Dump => "a dump",
            Form::DumpLe => "a dump of little-endian words",
            Form::String => "an escaped string",
        }
    }
}

/// What the caller knows about an input.
#[derive(Clone, Copy, Debug)]
pub struct InputOptions {
    /// The form that the user chose. With it, bytes are accepted even if they cannot be frames.
    pub form: Option<Form>,
    /// The bytes are a message without size and header, so frames cannot decide between readings.
    pub is_body: bool,
    /// The most bytes to which the `*` lines of a dump may expand it.
    pub max_bytes: usize,
}

/// The bytes of an input.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Content {
    /// The form in which they were written.
    pub form: Form,
    /// Consecutive frames, a message, or a capture file. An input with several connections has a part for each.
    pub parts: Vec<Bytes>,
    /// What was removed or left out, as sentences for the user.
    pub notes: Vec<String>,
}

/// Why an input gives no bytes.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{reason}")]
pub struct InputError {
    /// The cause, with the line if one is at fault.
    pub reason: String,
    /// The forms that the user can choose to resolve it.
    pub forms: Vec<Form>,
}

/// One possible reading of a text.
#[derive(PartialEq, Eq)]
struct Candidate {
    form: Form,
    blocks: Vec<Block>,
}

/// Bytes that the text shows together: a packet, an array, the data of a system call.
#[derive(Clone, PartialEq, Eq)]
struct Block {
    connection: usize,
    /// The direction within the connection, 0 or 1. Either may be that of the client.
    side: usize,
    bytes: Bytes,
}

/// The readings of a text: none if it is of another family, and an error if it is of this family and damaged.
type Candidates = Result<Vec<Candidate>, String>;

/// A family of texts.
struct Family {
    forms: &'static [Form],
    read: fn(&str, &InputOptions) -> Candidates,
    /// The first reading holds unless another is more like frames. The others are coincidences of the alphabet.
    prefers_first: bool,
}

/// The first family that has a reading is taken. Many dumps are also valid hex, so hex precedes them only if it gives
/// whole frames.
const FAMILIES: [Family; 8] = [
    Family { forms: &[Form::Hex], read: plain::hex_of_frames, prefers_first: true },
    Family { forms: &[Form::Dump, Form::DumpLe], read: dump::read, prefers_first: false },
    Family { forms: &[Form::Hex, Form::Base64], read: follow::read, prefers_first: true },
    Family { forms: &[Form::String], read: strace::read, prefers_first: true },
    Family { forms: &[Form::Hex, Form::DumpLe], read: plain::hex, prefers_first: true },
    Family { forms: &[Form::Decimal, Form::Hex], read: list::read, prefers_first: false },
    Family { forms: &[Form::String], read: string::read, prefers_first: true },
    Family { forms: &[Form::Base64], read: plain::base64, prefers_first: true },
];

/// The bytes of an input, in whichever form it has them.
///
/// # Errors
/// The input is text in no known form, has several readings, is damaged, or was shortened by the tool that printed it.
pub fn read(input: &Bytes, options: &InputOptions) -> Result<Content, InputError> {
    if options.form == Some(Form::Raw) {
        return Ok(Content { form: Form::Raw, parts: vec![input.clone()], notes: Vec::new() });
    }
    let raw = || Candidate::single(Form::Raw, input.clone()).content(options);
    let Some(text) = text::of(input, options)? else { return raw() };
    let content = match read_text(&text, options) {
        // A short message may have no control character, as `ff ff` for a null string.
        Err(_) if options.is_body && options.form.is_none() && text::may_be_binary(input) => return raw(),
        content => content?,
    };
    match &content.parts[..] {
        [bytes] if options.form.is_none() && (!options.is_body || !text.contains('\\')) => {
            unwrap_text(bytes, content.form, options).unwrap_or(Ok(content))
        }
        _ => Ok(content),
    }
}

/// If `bytes` are text again, as those of `b'0000'` or of a dump of a hex file: the bytes of that text.
fn unwrap_text(bytes: &[u8], outer: Form, options: &InputOptions) -> Option<Result<Content, InputError>> {
    let is_printable = |text: &&str| text.len() >= 4 && text::is_printable(text.as_bytes());
    let inner = str::from_utf8(bytes).ok().filter(is_printable)?;
    if options.is_body && outer != Form::String {
        return None;
    }
    let start: String = inner.chars().take(QUOTED_CHARS).collect();
    let reason =
        format!("when read as {}, the input is text rather than a frame: {start:?}", outer.description());
    Some(read_text(inner, options).map_err(|_| InputError { reason, forms: vec![outer] }).map(
        |mut content| {
            content.notes.insert(0, format!("this text was itself encoded as {}", outer.description()));
            content
        },
    ))
}

fn read_text(text: &str, options: &InputOptions) -> Result<Content, InputError> {
    let is_allowed = |form: &Form| options.form.is_none_or(|chosen| chosen == *form);
    for family in FAMILIES.iter().filter(|family| family.forms.iter().any(is_allowed)) {
        let mut candidates = (family.read)(text, options)?;
        candidates.retain(|candidate| is_allowed(&candidate.form));
        candidates.dedup_by(|later, earlier| later.blocks == earlier.blocks);
        if let Some(content) = choose(candidates, family, options)? {
            return Ok(content);
        }
    }
    Err(match options.form {
        Some(form) => format!("this text cannot be read as {}", form.description()).into(),
        None => InputError {
            reason: "this text is not a hex or base64 encoding of frames, nor a dump, a byte list or a byte \
                string"
                .into(),
            forms: vec![match (plain::from_hex(text), plain::from_base64(text)) {
                (Some(_), _) => Form::Hex,
                (None, Some(_)) => Form::Base64,
                (None, None) => Form::Raw,
            }],
        },
    })
}

/// The reading that is most like frames.
fn choose(
    candidates: Vec<Candidate>,
    family: &Family,
    options: &InputOptions,
) -> Result<Option<Content>, InputError> {
    let contents = candidates.into_iter().map(|candidate| candidate.content(options));
    let mut contents = contents.collect::<Result<Vec<_>, _>>()?;
    let likeness = |content: &Content| match content.parts.first() {
        Some(bytes) if !options.is_body => frames::likeness(bytes),
        _ => 0,
    };
    let has_no_frames = !options.is_body && contents.iter().all(|content| likeness(content) == 0);
    if options.form.is_none() && has_no_frames && contents.first().is_some_and(Content::is_coincidence) {
        return Ok(None);
    }
    let best = contents.iter().map(likeness).max();
    contents.retain(|content| Some(likeness(content)) == best);
    match &contents[..] {
        [first, second, ..] if first.form != second.form && !family.prefers_first => {
            let [one, other] = [first, second].map(|content| content.form.description());
            let reason = format!("this text can be read as {one} or as {other}, with different bytes");
            Err(InputError { reason, forms: vec![first.form, second.form] })
        }
        _ => Ok(contents.into_iter().next()),
    }
}

impl Candidate {
    fn single(form: Form, bytes: impl Into<Bytes>) -> Candidate {
        Candidate { form, blocks: vec![Block::new(0, bytes)] }
    }

    fn content(self, options: &InputOptions) -> Result<Content, InputError> {
        let mut notes = Vec::new();
        let parts = match options.is_body {
            true => vec![streams::join(&self.blocks)],
            false => streams::assemble(self.blocks, &mut notes)?,
        };
        Ok(Content { form: self.form, parts, notes })
    }
}

impl Block {
    fn new(side: usize, bytes: impl Into<Bytes>) -> Block {
        Block { connection: 0, side, bytes: bytes.into() }
    }
}

impl Content {
    /// The number of bytes in all parts.
    pub fn size(&self) -> usize {
        self.parts.iter().map(Bytes::len).sum()
    }

    /// Most words are valid base64, and a table of numbers is a valid list or valid hex. A size begins with a zero.
    fn is_coincidence(&self) -> bool {
        let Some(bytes) = self.parts.first().filter(|bytes| bytes.first() != Some(&0)) else { return false };
        match self.form {
            Form::Base64 | Form::Decimal => true,
            Form::Hex => !bytes.is_empty() && bytes.iter().all(|byte| byte >> 4 < 10 && byte & 15 < 10),
            _ => false,
        }
    }
}

impl From<String> for InputError {
    fn from(reason: String) -> InputError {
        InputError { reason, forms: Vec::new() }
    }
}
