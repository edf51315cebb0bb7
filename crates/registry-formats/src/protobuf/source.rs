//! Reads one file, as text or as a descriptor in base64. Its size is checked before a library sees it.

use super::descriptor::FileProto;
use super::dialect::rewrite;
use super::tokens::{TokenKind, escape, excerpt, tokens};
use super::wire::{RawValue, Reader};
use crate::error::SchemaError;
use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use prost::Message;
use prost_reflect::prost_types::FileDescriptorProto;
use std::collections::BTreeSet;

/// The longest name with its package, in bytes.
pub(super) const MAX_NAME_BYTES: usize = 1024;
/// The most messages, fields, constants and other declarations in a schema and its imports.
pub(super) const MAX_DECLARATIONS: usize = 200_000;
/// The most tokens of one text. The parser needs about 250 bytes for each.
const MAX_TOKENS: usize = 500_000;
/// protoc's limit of 31, and one for the entry of a map.
const MAX_MESSAGE_DEPTH: usize = 32;
/// The most bytes of options that the parser copies, which it does for each range of an `extensions` statement.
const MAX_COPIED_BYTES: usize = 1 << 20;

/// Reads files, and counts their declarations.
#[derive(Clone, Copy, Default)]
pub(super) struct FileReader {
    declarations: usize,
}

/// What the bytes of a descriptor describe.
#[derive(Clone, Copy)]
enum Container {
    File,
    Message,
    EnumOrService,
}

impl FileReader {
    pub(super) fn read_text(&mut self, text: &str) -> Result<FileProto, SchemaError> {
        let text = prepare(text.trim_start_matches('\u{feff}'))?;
        let file = parse(&text).or_else(|error| {
            let (text, dependency) = rewrite(&text);
            let file = parse(&text)?;
            // A path that is written as several strings gets no placeholder.
            if dependency.len() == file.dependency.len() {
                Ok(FileDescriptorProto { dependency, ..file })
            } else {
                Err(error)
            }
        })?;
        self.read_descriptor(&file.encode_to_vec())
    }

    pub(super) fn read_descriptor(&mut self, bytes: &[u8]) -> Result<FileProto, SchemaError> {
        self.count(bytes, Container::File, 0)?;
        let mut file = FileProto::decode(bytes).map_err(|error| no_descriptor(&error.to_string()))?;
        match file.syntax.as_str() {
            "" | "proto2" => file.syntax.clear(),
            "proto3" => {}
            "editions" => return Err(no_editions()),
            other => return Err(no_descriptor(&format!("its syntax is \"{other}\""))),
        }
        let mut names = BTreeSet::new();
        file.retain_imports(|name| names.insert(name.to_owned()));
        Ok(file)
    }

    fn count(&mut self, bytes: &[u8], container: Container, depth: usize) -> Result<(), SchemaError> {
        let mut reader = Reader::new(bytes);
        while let Some((number, value)) = reader.field().map_err(no_descriptor)? {
            let RawValue::Bytes(content) = value else { continue };
            self.declarations += usize::from(number != 1);
            if self.declarations > MAX_DECLARATIONS {
                return Err(too_many(MAX_DECLARATIONS, "declarations, including those of its imports"));
            }
            match (container, number) {
                (Container::Message, 3) if depth == MAX_MESSAGE_DEPTH => {
                    return Err(too_many(MAX_MESSAGE_DEPTH - 1, "levels of nested messages"));
                }
                (Container::File, 4) | (Container::Message, 3) => {
                    self.count(content, Container::Message, depth + 1)?;
                }
                (Container::File, 5 | 6) | (Container::Message, 4) => {
                    self.count(content, Container::EnumOrService, depth)?;
                }
                _ => {}
            }
        }
        Ok(())
    }
}

fn parse(text: &str) -> Result<FileDescriptorProto, SchemaError> {
    let file = protox::file::File::from_source("", text).map_err(|error| {
        // Only the debug form has the line and the column.
        let why = excerpt(format!("{error:?}").trim_start_matches(':'));
        let place = if why.starts_with(|first: char| first.is_ascii_digit()) { "line " } else { "" };
        SchemaError::Invalid(format!("{place}{why}"))
    })?;
    Ok(FileDescriptorProto { source_code_info: None, ..file.into() })
}

/// An estimate of the memory for parsing these files, in bytes. The syntax tree of only one exists at a time.
pub(crate) fn parser_bytes<'a>(texts: impl Iterator<Item = &'a str>) -> usize {
    const SYNTAX_BYTES_PER_TOKEN: usize = 150;
    const KEPT_BYTES_PER_TOKEN: usize = 100;
    const BASE64_PER_TOKEN: usize = 4;
    let mut largest = 0;
    let mut kept = 0;
    for text in texts {
        let count = if text.contains([';', '{']) {
            tokens(text).filter(|(kind, _)| !matches!(kind, TokenKind::Space | TokenKind::Comment)).count()
        } else {
            text.len() / BASE64_PER_TOKEN
        };
        largest = largest.max(count * SYNTAX_BYTES_PER_TOKEN + 3 * text.len());
        kept += count * KEPT_BYTES_PER_TOKEN;
    }
    largest + kept
}

/// The bytes of a schema in base64. A text with a declaration is never base64, because it has `;` or `{`.
pub(super) fn descriptor_bytes(text: &str) -> Option<Vec<u8>> {
    if text.contains([';', '{']) {
        return None;
    }
    let digits = text.trim().trim_end_matches('=').replace(['\r', '\n'], "");
    STANDARD_NO_PAD.decode(digits).ok().filter(|bytes| !bytes.is_empty())
}

/// Checks the limits of a text, and returns it as protox gets it: with spaces for comments, and with long strings in
/// ASCII. The lexer of protox recurses for each character beyond ASCII.
pub(super) fn prepare(text: &str) -> Result<String, SchemaError> {
    let mut prepared = String::with_capacity(text.len());
    let mut size = TextSize::default();
    for (kind, token) in tokens(text) {
        match kind {
            TokenKind::Space => {}
            TokenKind::Comment => {
                prepared.extend(token.bytes().map(|byte| if byte == b'\n' { '\n' } else { ' ' }));
                continue;
            }
            TokenKind::Word if size.tokens == 0 && token == "edition" => return Err(no_editions()),
            TokenKind::Symbol if token.starts_with("/*") => {
                let line = 1 + prepared.matches('\n').count();
                return Err(SchemaError::Invalid(format!("line {line}: the comment is not closed; add */")));
            }
            _ => size.add(kind, token)?,
        }
        if kind == TokenKind::Text && token.len() > 100 {
            for byte in token.bytes() {
                if byte.is_ascii() { prepared.push(char::from(byte)) } else { prepared += &escape(&[byte]) }
            }
        } else {
            prepared += token;
        }
    }
    Ok(prepared)
}

/// The measures of a text that decide how much memory the parser needs.
#[derive(Default)]
struct TextSize<'a> {
    tokens: usize,
    previous: &'a str,
    /// The length of the current name, which may have spaces around its dots.
    name_bytes: usize,
    /// The commas of the current `extensions` statement before its options.
    extra_ranges: Option<usize>,
    is_in_range_options: bool,
    /// The open braces of an option's value in such a statement.
    open_braces: usize,
    copied_bytes: usize,
}

impl<'a> TextSize<'a> {
    fn add(&mut self, kind: TokenKind, token: &'a str) -> Result<(), SchemaError> {
        self.tokens += 1 + token.bytes().filter(|byte| matches!(byte, b'.' | b'\\')).count() / 8;
        let continues_name = self.previous.ends_with('.') || token.starts_with('.');
        self.name_bytes = match kind {
            TokenKind::Word if continues_name => self.name_bytes + token.len(),
            TokenKind::Word => token.len(),
            _ => 0,
        };
        self.add_to_extensions(token);
        self.previous = token;
        if self.tokens > MAX_TOKENS {
            Err(too_many(MAX_TOKENS, "tokens"))
        } else if self.name_bytes > MAX_NAME_BYTES + "optional.".len() {
            Err(long_name(token))
        } else if self.copied_bytes > MAX_COPIED_BYTES {
            Err(too_many(MAX_COPIED_BYTES, "bytes of extension range options"))
        } else {
            Ok(())
        }
    }

    fn add_to_extensions(&mut self, token: &str) {
        let Some(extra_ranges) = self.extra_ranges else {
            let is_range =
                self.previous == "extensions" && token.starts_with(|c: char| c.is_ascii_digit() || c == '-');
            self.extra_ranges = is_range.then_some(0);
            self.is_in_range_options = false;
            return;
        };
        match token {
            ";" if self.open_braces == 0 => self.extra_ranges = None,
            "," if !self.is_in_range_options => self.extra_ranges = Some(extra_ranges + 1),
            "[" => self.is_in_range_options = true,
            "{" => self.open_braces += 1,
            "}" => self.open_braces = self.open_braces.saturating_sub(1),
            _ => {}
        }
        if self.is_in_range_options {
            self.copied_bytes = self.copied_bytes.saturating_add(extra_ranges.saturating_mul(token.len()));
        }
    }
}

pub(super) fn too_many(limit: usize, what: &str) -> SchemaError {
    SchemaError::TooLarge(format!("the schema has more than {limit} {what}; make it smaller"))
}

pub(super) fn long_name(name: &str) -> SchemaError {
    SchemaError::TooLarge(format!(
        "the name {} has more than {MAX_NAME_BYTES} bytes; shorten it",
        excerpt(name)
    ))
}

fn no_descriptor(why: &str) -> SchemaError {
    let why = excerpt(why);
    SchemaError::Invalid(format!(
        "the schema is neither a .proto file nor a FileDescriptorProto in base64: {why}"
    ))
}

fn no_editions() -> SchemaError {
    let why = "Protobuf editions are not supported; write the file with syntax = \"proto3\" or \"proto2\"";
    SchemaError::Invalid(why.to_owned())
}
