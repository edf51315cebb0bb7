//! `ottla schema diff`: the lines in which two schemas differ, and whether each can read the data of the other.

use super::file::FileFlags;
use super::show::lines;
use crate::failure::Failure;
use crate::output::out::{Out, wants_colour};
use crate::output::pretty;
use crate::output::terminal::say;
use crate::registry::client::{RegistryClient, Request};
use crate::registry::schemas::{SchemaBody, SubjectVersion};
use crate::registry::subject::{Version, VersionName};
use clap::Args;
use clap::builder::styling::{AnsiColor, Style};
use ottla_admin::schema_diff::{comparable_text, hunks, unified};
use ottla_registry_formats::{Incompatibility, Schema};
use ottla_wire::explain::{escape_line, escape_lines};
use serde_json::{Value, json};
use std::path::PathBuf;
use std::time::{Duration, Instant};

/// After this time the comparison settles for a longer difference.
const DIFF_TIMEOUT: Duration = Duration::from_secs(5);
const CONTEXT_LINES: usize = 3;

/// Compare two versions, or a version and a file, and show which can read the other's data.
///
/// A single version is compared with the previous one. Both schemas are formatted the same way first, so differences in
/// layout are ignored.
#[derive(Args)]
#[command(mut_arg("language", |flag| flag.requires("file")), mut_arg("reference", |flag| flag.requires("file")))]
pub(super) struct Diff {
    /// A version; defaults to the latest.
    #[arg(value_name = "SUBJECT[:VERSION]")]
    first: VersionName,
    /// The newer version.
    #[arg(value_name = "SUBJECT[:VERSION]")]
    second: Option<VersionName>,
    /// Read the newer schema from this file, or from standard input if FILE is -.
    #[arg(short, long, value_name = "FILE", conflicts_with = "second")]
    file: Option<PathBuf>,
    #[command(flatten)]
    flags: FileFlags,
}

/// One of the two schemas.
struct Side {
    label: String,
    /// Its references, its text, its metadata and its rules, as they are compared.
    text: String,
    /// None if it cannot be parsed.
    schema: Option<Schema>,
}

impl Diff {
    pub(super) async fn run(self, client: &RegistryClient, json: bool, out: &mut Out) -> Result<(), Failure> {
        let (old, new) = self.sides(client).await?;
        let diff = unified_diff(&old, &new);
        let backward = new.reasons(&old);
        let forward = old.reasons(&new);
        if json {
            let verdict = |reasons: &Option<Vec<String>>| json!({ "compatible": reasons.as_ref().map(Vec::is_empty), "reasons": reasons });
            return Ok(out.json(&json!({
                "old": old.label,
                "new": new.label,
                "diff": diff,
                "backward": verdict(&backward),
                "forward": verdict(&forward),
            }))?);
        }
        if diff.is_empty() {
            return Ok(out.line(format!("{} and {} are the same", old.label, new.label))?);
        }
        print_diff(&diff, out)?;
        out.line("")?;
        for (direction, reader, writer, reasons) in
            [("backward", &new, &old, backward), ("forward", &old, &new, forward)]
        {
            let Some(reasons) = reasons else { continue };
            let ability = if reasons.is_empty() { "can" } else { "cannot" };
            out.line(format!(
                "{direction}: {} {ability} read all data written with {}",
                reader.label, writer.label
            ))?;
            reasons.iter().try_for_each(|reason| out.line(format!("  {reason}")))?;
        }
        Ok(())
    }

    /// The older and the newer schema.
    async fn sides(&self, client: &RegistryClient) -> Result<(Side, Side), Failure> {
        let first = client.named_version(&self.first, false).await?;
        let (old, new) = match (&self.second, &self.file) {
            (Some(second), _) => (first, client.named_version(second, false).await?),
            (None, None) => (previous(client, &first).await?, first),
            (None, Some(path)) => {
                let mut file = self.flags.load(Some(path), client).await?;
                // A registration of the file would inherit them.
                file.body.metadata.clone_from(&first.body.metadata);
                file.body.rule_set.clone_from(&first.body.rule_set);
                let new = Side::new(client, file.name, &file.body, &first.subject).await?;
                return Ok((Side::of_version(client, &first).await?, new));
            }
        };
        Ok((Side::of_version(client, &old).await?, Side::of_version(client, &new).await?))
    }
}

impl Side {
    async fn of_version(client: &RegistryClient, version: &SubjectVersion) -> Result<Side, Failure> {
        Side::new(client, format!("{}:{}", version.subject, version.version), &version.body, &version.subject)
            .await
    }

    async fn new(
        client: &RegistryClient,
        label: String,
        body: &SchemaBody,
        subject: &str,
    ) -> Result<Side, Failure> {
        let schema = match client.parse(body, subject).await {
            Ok(schema) => Some(schema),
            Err(error) if error.code().is_none() => return Err(error.into()),
            Err(error) => {
                say(Failure::from(error).within(&format!("{label} is compared only as text")).to_string());
                None
            }
        };
        let text = schema.as_ref().map_or_else(|| body.text.clone(), Schema::text);
        let text = lines(&pretty::indent(text.as_bytes(), false).unwrap_or(text));
        let references = body.references().iter().map(|one| (&*one.name, &*one.subject, one.version));
        let [metadata, rule_set] =
            [&body.metadata, &body.rule_set].map(|part| part.as_ref().map(Value::to_string));
        Ok(Side {
            label,
            text: comparable_text(&text, references, metadata.as_deref(), rule_set.as_deref()),
            schema,
        })
    }

    /// Why it cannot read all data of `writer`; none if that is unknown.
    fn reasons(&self, writer: &Side) -> Option<Vec<String>> {
        let sentence = |reason: Incompatibility| match reason.path.as_str() {
            "" => reason.message,
            path => format!("{path}: {}", reason.message),
        };
        Some(
            self.schema
                .as_ref()?
                .incompatibilities(writer.schema.as_ref()?)
                .into_iter()
                .map(sentence)
                .collect(),
        )
    }
}

async fn previous(client: &RegistryClient, version: &SubjectVersion) -> Result<SubjectVersion, Failure> {
    let subject = &version.subject;
    let numbers: Vec<i32> = client.call(Request::get(&["subjects", subject, "versions"])).await?;
    let number = numbers.into_iter().filter(|number| *number < version.version).max().ok_or_else(|| {
        Failure::new(format!("subject {subject:?} has no version before {}", version.version))
            .remedy("Specify a second version, or use --file.")
    })?;
    Ok(client.version(subject, Version::Number(number), false).await?)
}

/// It is empty for equal texts.
fn unified_diff(old: &Side, new: &Side) -> String {
    let hunks = hunks(&old.text, &new.text, CONTEXT_LINES, Some(Instant::now() + DIFF_TIMEOUT));
    if hunks.is_empty() {
        return String::new();
    }
    format!("--- {}\n+++ {}\n{}", escape_line(&old.label), escape_line(&new.label), unified(&hunks))
}

fn print_diff(diff: &str, out: &mut Out) -> Result<(), Failure> {
    let colour = wants_colour();
    for line in escape_lines(diff).lines() {
        let style = match line.chars().next().filter(|_| colour) {
            Some('+') => AnsiColor::Green.on_default(),
            Some('-') => AnsiColor::Red.on_default(),
            Some('@') => AnsiColor::Cyan.on_default(),
            _ => Style::new(),
        };
        out.coloured(&format!("{style}{line}{style:#}\n"))?;
    }
    Ok(())
}
