//! Prints what `ottla import kafka` has done.

use crate::failure::Failure;
use crate::output::out::{Out, counted};
use bytesize::ByteSize;
use ottla_import::{Contents, Report, TopicRow, Verification};
use serde_json::{Value, json};

/// `serve_command` is the command that starts a broker on the copy, or `None` for a dry run. `has_login` says whether
/// the import has authenticated to the source.
pub(super) fn print(
    report: &Report,
    serve_command: Option<&str>,
    has_login: bool,
    out: &mut Out,
) -> Result<(), Failure> {
    let contents = &report.contents;
    if serve_command.is_none() {
        let row = |row: &TopicRow| {
            let size = row.bytes.map_or_else(|| "?".to_owned(), |bytes| ByteSize(bytes).to_string());
            vec![row.topic.clone(), row.partitions.to_string(), row.offsets.to_string(), size]
        };
        out.table(
            &["TOPIC", "PARTITIONS", "OFFSETS", "SIZE"],
            &Vec::from_iter(contents.topics.iter().map(row)),
        )?;
        out.line(format!("would copy {}", sentence(contents)))?;
    } else {
        out.line(format!("copied {}; the copy has {}", ByteSize(report.copied_bytes), sentence(contents)))?;
    }
    match report.verification {
        Some(Verification::Ends) => {
            out.line("verified the bounds and the first and last batch of each partition")?
        }
        Some(Verification::All) => out.line("verified every batch of each partition")?,
        None => {}
    }
    report.notes().into_iter().try_for_each(|note| out.line(note))?;
    Ok(match serve_command {
        None => out.line("never copied: server.properties, passwords, delegation tokens, members of groups"),
        Some(command) if report.is_finished => {
            let is_secured = has_login || contents.acls > 0;
            let settings = if is_secured { " the source's security settings and" } else { "" };
            out.line(format!("finished; start with{settings}: {command}"))
        }
        Some(_) => {
            out.line("run it again to catch up; to switch, stop the source's clients and add --finish")
        }
    }?)
}

pub(super) fn document(report: &Report, is_dry_run: bool) -> Value {
    let left_out = |(what, why)| json!({ "what": what, "reason": why, "essential": report.missing.contains_key::<String>(what) });
    json!({
        "cluster_id": report.cluster_id,
        "dry_run": is_dry_run,
        "finished": report.is_finished,
        "copied_bytes": report.copied_bytes,
        "verified": report.verification.map(|depth| if depth == Verification::All { "all" } else { "ends" }),
        "lag": report.verification.map(|_| report.lag),
        "contents": report.contents,
        "not_copied": Vec::from_iter(report.left_out.iter().map(left_out)),
        "inherited_configs": report.inherited,
        "stored_settings": report.stored_settings,
        "other_settings": report.other_settings,
        "converted_topics": report.converted_topics,
        "expired_topics": report.expired_topics,
        "users_without_password": report.users,
        "schema_warnings": report.schema_warnings,
        "late_topics": report.late_topics,
        "aborted_transactions": report.aborted,
        "active_groups": report.active_groups,
        "advanced_groups": report.advanced_groups,
        "changed_groups": report.changed_groups,
        "updated_groups": report.updated_groups,
        "differences": report.differences,
        "only_in_copy": report.only_in_copy,
        "oversized_topics": report.oversized_topics,
    })
}

fn sentence(contents: &Contents) -> String {
    let partitions = contents.topics.iter().map(|topic| topic.partitions).sum();
    let counts = [
        (contents.topics.len(), "topic"),
        (partitions, "partition"),
        (contents.groups, "group"),
        (contents.acls, "ACL"),
        (contents.quotas, "quota"),
        (contents.subjects, "subject"),
    ];
    counts.map(|(count, noun)| counted(count, noun)).join(", ")
}
