//! The steps from the source of a schema to its types, its text and its descriptor.

use super::built_in;
use super::checks::check;
use super::descriptor::FileProto;
use super::imports::FileSet;
use super::link::link;
use super::options::Options;
use super::print::{ImportOrder, print};
use super::source::{FileReader, descriptor_bytes, prepare, too_many};
use super::tokens::excerpt;
use super::types::Types;
use crate::error::SchemaError;
use crate::language::{Source, Strictness};
use crate::limits::MAX_SCHEMA_BYTES;
use prost::Message;
use std::sync::LazyLock;

/// The name of every file in its descriptor. The text of a schema has no name, and clients set their own.
const FILE_NAME: &str = "default";

/// The types of `descriptor.proto`, for the standard options of schemas that do not import it.
static STANDARD_OPTIONS: LazyLock<Types> = LazyLock::new(|| {
    let file = built_in::find("google/protobuf/descriptor.proto").unwrap_or_default();
    let set = FileSet::load(file, &[], FileReader::default());
    set.and_then(|mut set| link(&mut set, Strictness::Accepted)).unwrap_or_default()
});

#[derive(Debug)]
pub(super) struct ProtobufSchema {
    pub(super) types: Types,
    pub(super) text: String,
    /// None if it equals `text`.
    pub(super) normalized_text: Option<String>,
    /// A FileDescriptorProto.
    pub(super) descriptor: Vec<u8>,
}

pub(super) fn compile(source: Source<'_>) -> Result<ProtobufSchema, SchemaError> {
    let mut reader = FileReader::default();
    let Some(bytes) = descriptor_bytes(source.text) else {
        if source.strictness == Strictness::New && source.text.trim().is_empty() {
            return Err(SchemaError::Invalid(
                "the schema is empty; send the text of a .proto file".to_owned(),
            ));
        }
        return compile_file(reader.read_text(source.text)?, source, reader);
    };
    // A descriptor can say more than a text, and a registry keeps the text. So the text is what counts.
    let original = compile_file(reader.read_descriptor(&bytes)?, source, reader)?;
    let mut reader = FileReader::default();
    let file = reader.read_text(&original.text).map_err(|error| match error {
        SchemaError::Invalid(why) => not_a_file(&why),
        too_large => too_large,
    })?;
    let schema = compile_file(file, source, reader)?;
    let names = |schema: &ProtobufSchema| {
        let messages = schema.types.messages.iter().take_while(|message| !message.is_imported);
        messages.map(|message| message.full_name.clone()).collect::<Vec<_>>()
    };
    if names(&schema) != names(&original) {
        return Err(not_a_file("its groups are not in the order of their fields"));
    }
    Ok(schema)
}

fn compile_file(
    file: FileProto,
    source: Source<'_>,
    reader: FileReader,
) -> Result<ProtobufSchema, SchemaError> {
    let is_new = source.strictness == Strictness::New;
    let mut set = FileSet::load(file, source.imports, reader)?;
    let types = link(&mut set, source.strictness)?;
    let mut file = set.files.swap_remove(0);
    if is_new {
        check(&file).map_err(SchemaError::Invalid)?;
    }
    let has_options = types.symbols.contains_key("google.protobuf.FileOptions");
    let options = || Options::new(if has_options { &types } else { &STANDARD_OPTIONS }, is_new);
    let mut interpreter = options();
    interpreter.interpret_file(&mut file)?;
    // Users leave out the references to files that only declare options, such as gogo.proto.
    if let Some(path) = set.missing.first().filter(|_| is_new && !interpreter.has_unknown) {
        let path = excerpt(path);
        return Err(SchemaError::Invalid(format!(
            "the import {path} is unknown; add a reference with this name"
        )));
    }
    let text = print(&file, options(), ImportOrder::AsDeclared)?;
    // The text must stay within the limits, because it is parsed again after it has been stored.
    if text.len() > MAX_SCHEMA_BYTES {
        return Err(too_many(MAX_SCHEMA_BYTES, "bytes when printed with full names"));
    }
    prepare(&text)?;
    let normalized_text =
        (!file.imports.is_sorted()).then(|| print(&file, options(), ImportOrder::Sorted)).transpose()?;
    file.name = FILE_NAME.to_owned();
    file.retain_imports(|path| !set.missing.contains(path));
    Ok(ProtobufSchema { types, text, normalized_text, descriptor: file.encode_to_vec() })
}

fn not_a_file(why: &str) -> SchemaError {
    SchemaError::Invalid(format!("the descriptor does not describe a valid .proto file: {why}"))
}
