//! The flags of kafka-console-producer that are no mere aliases of those of `ottla produce`.

use crate::arguments::name_and_value;
use crate::failure::Failure;
use bytes::Bytes;
use clap::Args;

#[derive(Args)]
#[command(next_help_heading = "Compatibility with kafka-console-producer")]
pub(super) struct ConsoleFlags {
    /// Same as TOPIC.
    #[arg(long = "topic", value_name = "TOPIC", conflicts_with = "topic")]
    pub(super) topic_flag: Option<String>,
    /// Alternative to --key-delimiter: parse.key=true, and key.separator (a tab by default).
    #[arg(long, visible_alias = "reader-property", value_name = "NAME=VALUE", value_parser = name_and_value)]
    #[arg(conflicts_with = "key_source")]
    property: Vec<(String, String)>,
}

impl ConsoleFlags {
    /// None unless `parse.key` is true.
    pub(super) fn key_delimiter(&self) -> Result<Option<Bytes>, Failure> {
        let mut parses_key = false;
        let mut separator = "\t";
        for (name, value) in &self.property {
            match name.as_str() {
                "parse.key" => parses_key = value.trim().eq_ignore_ascii_case("true"),
                "key.separator" if value.is_empty() => return Err(Failure::usage("key.separator is empty")),
                "key.separator" => separator = value,
                _ => {
                    return Err(Failure::usage(format!("--property {name} is not supported")).remedy(
                        "Use --input json for headers and null values; see also --header and --tombstones.",
                    ));
                }
            }
        }
        Ok(parses_key.then(|| Bytes::copy_from_slice(separator.as_bytes())))
    }
}
