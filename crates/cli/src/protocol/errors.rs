//! `ottla errors`: every error code of the protocol.

use crate::failure::Failure;
use crate::output::out::{Out, OutputFlags};
use clap::Args;
use ottla_wire::ErrorCode;
use serde_json::{Value, json};

/// List every error code with its number, name and meaning, and whether clients retry it.
#[derive(Args)]
pub(crate) struct Errors {
    /// Only show these errors, given by number, full or partial name (case-insensitive), or matching Java exception.
    #[arg(value_name = "ERROR", allow_negative_numbers = true)]
    errors: Vec<String>,
    #[command(flatten)]
    output: OutputFlags,
}

impl Errors {
    pub(crate) fn run(self, out: &mut Out) -> Result<(), Failure> {
        let codes = match &self.errors[..] {
            [] => ErrorCode::all().collect(),
            errors => errors.iter().map(|error| find(error)).collect::<Result<Vec<_>, _>>()?.concat(),
        };
        if self.output.is_json() {
            return Ok(out.json(&Value::Array(codes.into_iter().map(described).collect()))?);
        }
        let row = |code: ErrorCode| {
            let retriable = if code.retriable() { "yes" } else { "no" };
            [code.0.to_string(), code.name().to_owned(), retriable.to_owned(), code.meaning().to_owned()]
                .into()
        };
        let rows: Vec<Vec<String>> = codes.into_iter().map(row).collect();
        Ok(out.table(&["CODE", "NAME", "RETRIABLE", "MEANING"], &rows)?)
    }
}

/// The code with this number or name, or else all codes whose names contain the text.
fn find(error: &str) -> Result<Vec<ErrorCode>, Failure> {
    let letters = |text: &str| text.replace(['_', '-', ' '], "").to_ascii_lowercase();
    let name = error.rsplit('.').next().unwrap_or(error).trim_start_matches("RD_KAFKA_RESP_ERR_");
    let exception = name.strip_suffix("Exception");
    let wanted = letters(exception.unwrap_or(name));
    let number = error.parse::<i64>().ok();
    let is_named = |code: &ErrorCode| match number {
        Some(number) => i64::from(code.0) == number,
        // Exceptions lack these endings, as TopicAuthorizationException does.
        None => match letters(code.name()).strip_prefix(&wanted) {
            Some("failed" | "error") => exception.is_some(),
            ending => ending == Some(""),
        },
    };
    let mut codes: Vec<ErrorCode> = ErrorCode::all().filter(is_named).collect();
    if codes.is_empty() && exception.is_none() && number.is_none() {
        codes.extend(ErrorCode::all().filter(|code| letters(code.name()).contains(&wanted)));
    }
    if codes.is_empty() {
        return Err(Failure::new(format!("no error code has the name or number {error:?}"))
            .remedy("Run `ottla errors` to list them all.")
            .suggest(name, ErrorCode::all().map(ErrorCode::name)));
    }
    Ok(codes)
}

fn described(code: ErrorCode) -> Value {
    json!({
        "code": code.0,
        "name": code.name(),
        "retriable": code.retriable(),
        "meaning": code.meaning(),
    })
}
