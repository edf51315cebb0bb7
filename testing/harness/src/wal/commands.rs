//! The commands that read or write the stores without a node.

use super::case::{Case, expect_refusal, expect_text};
use super::requests::{LIMIT, TOPIC};
use crate::launch::ottla::BUCKET;
use crate::launch::{Node, Program, Storage};
use crate::{files, process};
use std::process::Command;

fn with_wal(case: &Case, words: &[&str]) -> Command {
    case.command(&[words, &["--wal", &case.pair.url()]].concat())
}

fn run(case: &Case, words: &[&str]) -> Result<String, String> {
    process::output(&mut with_wal(case, words), LIMIT)
}

pub(super) fn expect_error(mut command: Command, reason: &str) -> Result<(), String> {
    let output = process::capture(&mut command, LIMIT)?;
    if output.status.is_none_or(|status| status.success()) {
        return Err(format!("{:?} has not failed: {}", command.get_args(), output.stdout));
    }
    expect_text(&output.stderr, reason)
}

/// Without `--wal` the command would miss the newest part of the log, so it must fail.
fn run_only_with_wal(case: &Case, words: &[&str]) -> Result<String, String> {
    expect_error(case.command(words), "--wal")?;
    run(case, words)
}

pub(super) fn import_user_history_restore(case: &mut Case) -> Result<(), String> {
    import_folder(case)?;
    let password = case.folder.join("password").display().to_string();
    files::write(password.as_ref(), "a password")?;
    run_only_with_wal(case, &["user", "add", "alice", "--password-file", &password, "--bucket", BUCKET])?;
    expect_text(&run_only_with_wal(case, &["user", "list", "--bucket", BUCKET])?, "alice")?;
    case.deployment.nodes.iter_mut().for_each(|node| node.set([("ottla.history.ms", 3_600_000)]));
    case.start()?;
    expect_text(&case.client(&["user", "list"])?, "alice")?;
    restore(case, "present", &[])?;
    let before_deletion = std::time::UNIX_EPOCH.elapsed().unwrap_or_default().as_millis();
    case.client(&["topic", "delete", TOPIC])?;
    expect_text(&run_only_with_wal(case, &["history", BUCKET])?, TOPIC)?;
    restore(case, "past", &["--until", &format!("@{before_deletion}")])
}

fn import_folder(case: &mut Case) -> Result<(), String> {
    let node = &mut case.deployment.nodes[0];
    let bucket = std::mem::replace(&mut node.storage, Storage::Folder);
    let wal = node.wal.take();
    node.start()?;
    node.storage = bucket;
    node.wal = wal;
    let folder = node.data().display().to_string();
    case.create_topic()?;
    case.write_and_verify()?;
    case.stop()?;
    run(case, &["import", "folder", &folder, "--bucket", BUCKET]).map(drop)
}

/// A broker on the restored folder must have all records.
pub(super) fn restore(case: &Case, name: &str, flags: &[&str]) -> Result<(), String> {
    let mut node = Node::new(Program::Ottla(case.binary.clone()), case.folder.join(name))?;
    node.flags.push("--http=off".to_owned());
    let target = node.data().display().to_string();
    run_only_with_wal(case, &[&["restore", BUCKET, &target], flags].concat())?;
    node.start()?;
    case.verify(node.address())
}

/// The second `add` follows a crash, and meets what the first one has left in the database.
pub(super) fn add_and_remove(case: &mut Case) -> Result<(), String> {
    let url = case.pair.url();
    case.deployment.set_wal(None);
    case.start()?;
    for (step, verb) in ["add", "remove", "add"].into_iter().enumerate() {
        let words = ["wal", verb, "--bucket", BUCKET];
        if step < 2 {
            expect_error(with_wal(case, &words), "stop")?;
            case.write_and_verify()?;
            case.stop()?;
        }
        case.deployment.nodes.iter_mut().for_each(Node::kill);
        run(case, &words)?;
        expect_refusal(&mut case.deployment.nodes[0], "--wal")?;
        case.deployment.set_wal((verb == "add").then_some(url.as_str()));
        case.start()?;
    }
    Ok(())
}
