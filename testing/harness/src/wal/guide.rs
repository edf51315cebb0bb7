//! Executes the commands of docs/guide/recovery.md as they are printed.

use super::case::Case;
use super::requests::LIMIT;
use crate::launch::ottla::{BUCKET, use_store_by_variables};
use crate::launch::postgres::PASSWORD;
use crate::{files, process};
use std::process::Command;

pub(super) const LOST_DATABASE: &str = "The database is lost";
pub(super) const OUTDATED_DATABASE: &str = "The database is outdated";
pub(super) const CLONE: &str = "A node was started on a clone";
pub(super) const LOST_FOLDER: &str = "The data directory is lost";

const SECTIONS: [&str; 4] = [LOST_DATABASE, OUTDATED_DATABASE, CLONE, LOST_FOLDER];

/// Runs the commands of a section in the folder of the case, and returns their output.
pub(super) fn follow(case: &Case, heading: &str) -> Result<String, String> {
    let guide = files::read(&process::root().join("docs/guide/recovery.md"))?;
    let sections = Vec::from_iter(guide.split("\n## ").skip(1).filter_map(|text| text.split_once('\n')));
    let with_commands = sections.iter().filter(|(_, text)| text.contains("```sh\n"));
    if !with_commands.map(|(title, _)| *title).eq(SECTIONS) {
        return Err(format!("recovery.md must have the sections that the cases execute: {SECTIONS:?}"));
    }
    let text = sections.iter().find(|(title, _)| *title == heading).map_or("", |(_, text)| text);
    let script = String::from_iter(text.split("```").filter_map(|block| block.strip_prefix("sh\n")));
    let binary = std::path::absolute(&case.binary).map_err(|error| error.to_string())?;
    let mut shell = Command::new("sh");
    shell.args(["-ec", &format!("ottla() {{ \"$0\" \"$@\"; }}\n{script}")]).arg(binary);
    use_store_by_variables(&mut shell, case.deployment.store_port());
    shell.env("BUCKET", BUCKET).env("WAL", case.pair.url()).env("PGPASSWORD", PASSWORD);
    process::output(shell.current_dir(&case.folder), 3 * LIMIT)
}
