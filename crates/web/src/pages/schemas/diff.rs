//! The difference between two versions of a subject, and whether each reads the data of the other.

use super::{indent, level, requested_version};
use crate::error::HttpError;
use crate::layout::Layout;
use crate::request::PageRequest;
use crate::subject;
use askama::Template;
use ottla_admin::schema_diff;
use ottla_broker::registry::{RegistryError, SchemaBody, SubjectVersion, VersionChoice, Visibility};
use ottla_registry_formats::Schema;
use ottla_types::registry::Compatibility;
use serde::Serialize;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// After this time the comparison gives a difference that is correct, and longer than it need be.
const DIFF_TIME: Duration = Duration::from_secs(2);
/// Unchanged lines that are shown before and after a change.
const CONTEXT_LINES: usize = 8;
const MAX_LINES: usize = 5000;

/// Two versions of a subject.
#[derive(Template, Serialize)]
#[template(path = "schema_diff.html")]
pub(crate) struct DiffPage {
    #[serde(skip)]
    layout: Layout,
    subject: String,
    from: i32,
    to: i32,
    compatibility: &'static str,
    /// None if a schema cannot be parsed.
    verdict: Option<Verdict>,
    /// Why there is no verdict.
    fault: Option<String>,
    /// Groups of adjacent lines.
    hunks: Vec<Vec<DiffLine>>,
    lines_left_out: usize,
}

#[derive(Serialize)]
struct Verdict {
    /// Whether the level of the subject lets `to` follow `from`.
    is_compatible: bool,
    /// Why `to` cannot read the data of `from`.
    backward: Vec<Reason>,
    /// Why `from` cannot read the data of `to`.
    forward: Vec<Reason>,
}

#[derive(Serialize)]
struct Reason {
    kind: &'static str,
    path: String,
    message: String,
}

#[derive(Serialize)]
struct DiffLine {
    /// `same`, `removed` or `added`.
    change: &'static str,
    /// Its number in each version, from 1.
    from_line: Option<usize>,
    to_line: Option<usize>,
    text: String,
}

pub(crate) async fn diff(request: PageRequest) -> Result<DiffPage, HttpError> {
    let registry = request.app.registry();
    let to = requested_version(&request, "to").await?;
    let from = older_version(&request, &to).await?;
    let level = level(&registry, &to.subject).await?;
    let old = registry.parsed(&from.schema).await;
    let new = registry.parsed(&to.schema).await;
    let layout = Layout { refresh: false, ..request.layout(format!("Subject {}", to.subject), "Schemas") };
    let page = move || {
        let verdict = Verdict::new(level, old, new);
        let (hunks, lines_left_out) =
            hunks(&comparable_text(&from.schema.body), &comparable_text(&to.schema.body));
        DiffPage {
            layout,
            subject: to.subject,
            from: from.version,
            to: to.version,
            compatibility: level.name(),
            fault: verdict.as_ref().err().map(ToString::to_string),
            verdict: verdict.ok(),
            hunks,
            lines_left_out,
        }
    };
    request.app.in_background(page).await
}

/// The version that the parameter `from` names; without it, the one before `to`, or else `to` itself.
async fn older_version(request: &PageRequest, to: &SubjectVersion) -> Result<SubjectVersion, HttpError> {
    let registry = request.app.registry();
    let number = match request.number("from")? {
        Some(number) => number,
        None => {
            let all = registry.versions(&to.subject, Visibility::All).await?;
            all.into_iter().rfind(|number| *number < to.version).unwrap_or(to.version)
        }
    };
    Ok(registry.version(&to.subject, VersionChoice::Number(number), Visibility::All).await?)
}

fn comparable_text(body: &SchemaBody) -> String {
    let schema: String = indent(body).into_iter().map(|token| token.text).collect();
    let references = body.references.iter().map(|one| (&*one.name, &*one.subject, one.version));
    schema_diff::comparable_text(&schema, references, body.metadata.as_deref(), body.rule_set.as_deref())
}

/// The first [`MAX_LINES`] lines of the difference, and the number of the others.
fn hunks(old: &str, new: &str) -> (Vec<Vec<DiffLine>>, usize) {
    let mut hunks = Vec::new();
    let mut remaining = MAX_LINES;
    let mut left_out = 0;
    for hunk in schema_diff::hunks(old, new, CONTEXT_LINES, Some(Instant::now() + DIFF_TIME)) {
        let lines = hunk.lines.iter().take(remaining).map(|line| DiffLine {
            change: match line.sign() {
                '+' => "added",
                '-' => "removed",
                _ => "same",
            },
            from_line: line.old_number,
            to_line: line.new_number,
            text: line.text.trim_end_matches(['\r', '\n']).to_owned(),
        });
        let lines: Vec<_> = lines.collect();
        remaining -= lines.len();
        left_out += hunk.lines.len() - lines.len();
        if !lines.is_empty() {
            hunks.push(lines);
        }
    }
    (hunks, left_out)
}

impl Verdict {
    fn new(
        level: Compatibility,
        old: Result<Arc<Schema>, RegistryError>,
        new: Result<Arc<Schema>, RegistryError>,
    ) -> Result<Verdict, RegistryError> {
        let old = old?;
        let new = new?;
        let backward = reasons(&new, &old);
        let forward = reasons(&old, &new);
        let is_compatible = match level {
            Compatibility::None => true,
            Compatibility::Backward | Compatibility::BackwardTransitive => backward.is_empty(),
            Compatibility::Forward | Compatibility::ForwardTransitive => forward.is_empty(),
            Compatibility::Full | Compatibility::FullTransitive => backward.is_empty() && forward.is_empty(),
        };
        Ok(Verdict { is_compatible, backward, forward })
    }
}

fn reasons(reader: &Schema, writer: &Schema) -> Vec<Reason> {
    let all = reader.incompatibilities(writer).into_iter();
    all.map(|one| Reason { kind: one.kind, path: one.path, message: one.message }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_difference_is_cut_and_its_remainder_is_counted() {
        let new: String = (0..MAX_LINES + 7).map(|number| format!("{number}\n")).collect();
        let (hunks, left_out) = hunks("old\n", &new);
        assert_eq!((hunks.len(), hunks[0].len(), left_out), (1, MAX_LINES, 8));
    }
}
