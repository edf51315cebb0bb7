//! A schema from a file or from standard input, with its type and its references.

use crate::failure::Failure;
use crate::output::terminal::say;
use crate::registry::client::RegistryClient;
use crate::registry::schemas::{Reference, SchemaBody};
use crate::registry::subject::VersionName;
use clap::{Args, ValueEnum};
use ottla_registry_formats::limits::MAX_TOTAL_BYTES;
use ottla_types::registry::SchemaType;
use serde_json::Value;
use std::fs::File;
use std::io::{self, IsTerminal, Read};
use std::path::Path;

/// The values of `type` that Avro has and JSON Schema has not.
const AVRO_TYPES: [&str; 9] = ["record", "enum", "fixed", "map", "int", "long", "float", "double", "bytes"];

#[derive(Args)]
pub(super) struct FileFlags {
    /// The schema language [default: detected from the file extension (.avsc, .proto or .json), or else from the
    /// content]
    #[arg(short = 't', long = "type", value_enum, value_name = "TYPE", ignore_case = true)]
    language: Option<Language>,
    /// A schema that this one references; may be repeated. NAME is the Avro full name, the Protobuf import path, or the
    /// URL of a $ref.
    #[arg(short, long, value_name = "NAME=SUBJECT[:VERSION]", value_parser = reference)]
    reference: Vec<(String, VersionName)>,
}

#[derive(Clone, Copy, ValueEnum)]
enum Language {
    Avro,
    #[value(alias = "proto")]
    Protobuf,
    #[value(alias = "json-schema")]
    Json,
}

/// A schema that the user brings.
pub(super) struct SchemaFile {
    /// The path, or "standard input".
    pub(super) name: String,
    pub(super) body: SchemaBody,
}

fn reference(text: &str) -> Result<(String, VersionName), String> {
    // The URL of a `$ref` may contain an equals sign.
    match text.rsplit_once('=') {
        Some((name, version)) if !name.is_empty() => Ok((name.to_owned(), version.parse()?)),
        _ => Err("expected NAME=SUBJECT or NAME=SUBJECT:VERSION".to_owned()),
    }
}

impl FileFlags {
    /// Reads standard input if there is no path, or if it is `-`.
    pub(super) async fn load(
        &self,
        path: Option<&Path>,
        client: &RegistryClient,
    ) -> Result<SchemaFile, Failure> {
        let path = path.filter(|path| *path != Path::new("-"));
        let name = path.map_or("standard input".to_owned(), |path| path.display().to_string());
        let text = read(path, &name)?;
        let schema_type = match self.language {
            Some(Language::Avro) => SchemaType::Avro,
            Some(Language::Protobuf) => SchemaType::Protobuf,
            Some(Language::Json) => SchemaType::Json,
            None => infer_type(path, &text).map_err(|why| Failure::usage(format!("{name}: {why}")))?,
        };
        let mut references = Vec::new();
        for (name, target) in &self.reference {
            let found = client.named_version(target, false).await;
            let found = found.map_err(|failure| failure.within(&format!("--reference {name}")))?;
            references.push(Reference {
                name: name.clone(),
                subject: target.subject.clone(),
                version: found.version,
            });
        }
        Ok(SchemaFile { name, body: SchemaBody::new(schema_type, text, references) })
    }
}

pub(crate) fn read(path: Option<&Path>, name: &str) -> Result<String, Failure> {
    let unreadable = |error: io::Error| Failure::new(format!("cannot read {name}: {error}"));
    let reader: Box<dyn Read> = match path {
        Some(path) => Box::new(File::open(path).map_err(unreadable)?),
        None => Box::new(io::stdin()),
    };
    if path.is_none() && io::stdin().is_terminal() {
        say("reading the schema from the terminal; press Ctrl-D to finish");
    }
    let mut bytes = Vec::new();
    reader.take(MAX_TOTAL_BYTES as u64 + 1).read_to_end(&mut bytes).map_err(unreadable)?;
    if bytes.len() > MAX_TOTAL_BYTES {
        return Err(Failure::new(format!("{name} is larger than {} MiB", MAX_TOTAL_BYTES >> 20))
            .remedy("Check that this is the right file."));
    }
    let text = ottla_text::decode(name, &bytes).map_err(|error| Failure::new(error.to_string()))?;
    if text.trim().is_empty() {
        return Err(Failure::new(format!("{name} is empty")).remedy("Provide a file that contains a schema."));
    }
    Ok(text)
}

/// Avro schemas are often kept in .json files, so the content of such a file overrides its extension.
pub(crate) fn infer_type(path: Option<&Path>, text: &str) -> Result<SchemaType, &'static str> {
    let extension =
        path.and_then(Path::extension).map(|extension| extension.to_string_lossy().to_lowercase());
    let document: Value = serde_json::from_str(text).unwrap_or_default();
    let has = |member: &str| document.get(member).is_some();
    let is_avro =
        document.is_array() || document["type"].as_str().is_some_and(|name| AVRO_TYPES.contains(&name));
    let is_protobuf =
        |line: &str| ["syntax", "edition", "message "].iter().any(|word| line.trim_start().starts_with(word));
    match extension.as_deref() {
        // Every object is a JSON Schema, so the registry would accept this one.
        _ if document["schema"].is_string() && !has("type") && !has("$schema") => {
            Err("this is a registry request or response; extract the schema from it with `jq -r .schema`")
        }
        Some("avsc") => Ok(SchemaType::Avro),
        Some("proto") => Ok(SchemaType::Protobuf),
        Some("avdl") => Err("Avro IDL is not supported; convert it with `avro-tools idl2schemata`"),
        _ if is_avro => Ok(SchemaType::Avro),
        Some("json") => Ok(SchemaType::Json),
        _ if has("$schema") || has("properties") || document["type"] == "object" => Ok(SchemaType::Json),
        _ if document.is_string() => Ok(SchemaType::Avro),
        _ if document.is_null() && text.lines().any(is_protobuf) => Ok(SchemaType::Protobuf),
        _ => Err("cannot detect the schema language; use --type avro, protobuf or json"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_type_follows_from_the_extension_and_the_content() {
        for (path, text, expected) in [
            ("a.AVSC", r#"{"type":"string"}"#, Some(SchemaType::Avro)),
            ("a.json", r#"{"type":"string"}"#, Some(SchemaType::Json)),
            ("a.json", r#"{"type":"record"}"#, Some(SchemaType::Avro)),
            ("a.json", r#"{"schema":"\"int\""}"#, None),
            ("a.proto", "", Some(SchemaType::Protobuf)),
            ("a", "// c\nsyntax = \"proto3\";", Some(SchemaType::Protobuf)),
            ("a", r#"{"properties":{}}"#, Some(SchemaType::Json)),
            ("a", r#""string""#, Some(SchemaType::Avro)),
            ("a", r#"{"type":"string"}"#, None),
        ] {
            assert_eq!(infer_type(Some(Path::new(path)), text).ok(), expected, "{path}: {text}");
        }
    }
}
