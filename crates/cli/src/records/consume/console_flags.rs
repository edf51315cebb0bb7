//! The flags of kafka-console-consumer that are no mere aliases of those of `ottla consume`.

use crate::arguments::name_and_value;
use crate::failure::Failure;
use crate::registry::decoder::RecordPart;
use clap::Args;
use ottla_client::ConsumedRecord;

/// The fields that Kafka's formatter can print, in its order.
const FIELDS: [&str; 4] = ["print.partition", "print.offset", "print.key", "print.value"];

#[derive(Args)]
#[command(next_help_heading = "Compatibility with kafka-console-consumer")]
pub(super) struct ConsoleFlags {
    /// Same as TOPIC.
    #[arg(long, value_name = "TOPIC", conflicts_with_all = ["topics", "include"])]
    pub(super) topic: Option<String>,
    /// Same as --regex TOPIC.
    #[arg(long, value_name = "REGEX", conflicts_with = "topics")]
    pub(super) include: Option<String>,
    /// Same as --from beginning, which is the default.
    #[arg(long, conflicts_with_all = ["from", "last"])]
    from_beginning: bool,
    /// Exit when no record has arrived for this long.
    #[arg(long, value_name = "MILLISECONDS")]
    pub(super) timeout_ms: Option<u64>,
    /// Alternative to --format: print.key, print.value, print.partition, print.offset, key.separator or line.separator.
    #[arg(long, visible_alias = "formatter-property", value_name = "NAME=VALUE", value_parser = name_and_value)]
    #[arg(conflicts_with_all = ["format", "json", "output", "hex", "pretty"])]
    property: Vec<(String, String)>,
}

/// Prints records as Kafka's default formatter does.
pub(super) struct ConsoleFormat {
    /// Whether each of [`FIELDS`] is printed.
    prints: [bool; 4],
    key_separator: String,
    line_separator: String,
}

impl ConsoleFlags {
    /// None without `--property`.
    pub(super) fn format(&self) -> Result<Option<ConsoleFormat>, Failure> {
        let mut format = ConsoleFormat {
            prints: FIELDS.map(|field| field == "print.value"),
            key_separator: "\t".to_owned(),
            line_separator: "\n".to_owned(),
        };
        for (name, value) in &self.property {
            match (name.as_str(), FIELDS.iter().position(|field| field == name)) {
                (_, Some(index)) => {
                    let no_flag =
                        |_| Failure::usage(format!("--property {name} must be true or false, not {value:?}"));
                    format.prints[index] = value.trim().to_ascii_lowercase().parse().map_err(no_flag)?;
                }
                ("key.separator", _) => format.key_separator.clone_from(value),
                ("line.separator", _) => format.line_separator.clone_from(value),
                _ => {
                    return Err(Failure::usage(format!("--property {name} is not supported"))
                        .remedy(r"--format prints every field, as in --format '%d %h %k %s\n'."));
                }
            }
        }
        Ok((!self.property.is_empty()).then_some(format))
    }
}

impl ConsoleFormat {
    pub(super) fn prints(&self, part: RecordPart) -> bool {
        let [_, _, key, value] = self.prints;
        if part == RecordPart::Key { key } else { value }
    }

    /// The same as a pattern of `--format`, for this record: Kafka prints `null` for a missing key or value.
    pub(super) fn pattern(&self, record: &ConsumedRecord) -> String {
        let literal = |text: &str| text.replace('\\', r"\\").replace('%', "%%");
        let key = if record.key.is_some() { "%k" } else { "null" };
        let value = if record.value.is_some() { "%s" } else { "null" };
        let fields = ["Partition:%p", "Offset:%o", key, value].into_iter().zip(self.prints);
        let fields: Vec<&str> = fields.filter_map(|(field, prints)| prints.then_some(field)).collect();
        fields.join(&literal(&self.key_separator)) + &literal(&self.line_separator)
    }
}
