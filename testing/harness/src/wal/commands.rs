//! The commands that read or write the stores without a node.

use super::deployment::{Deployment, expect_refusal, expect_text};
use super::requests::{LIMIT, TOPIC};
use crate::launch::ottla::BUCKET;
use crate::launch::{Node, Program, Storage};
use crate::{files, process};
use std::process::Command;

fn with_wal(deployment: &Deployment, words: &[&str]) -> Command {
    deployment.command(&[words, &["--wal", &deployment.pair.url()]].concat())
}

fn run(deployment: &Deployment, words: &[&str]) -> Result<String, String> {
    process::output(&mut with_wal(deployment, words), LIMIT)
}

pub(super) fn expect_error(mut command: Command, reason: &str) -> Result<(), String> {
    let output = process::capture(&mut command, LIMIT)?;
    if output.status.is_none_or(|status| status.success()) {
        return Err(format!("{:?} has not failed: {}", command.get_args(), output.stdout));
    }
    expect_text(&output.stderr, reason)
}

/// Without `--wal` the command would miss the newest part of the log, so it must fail.
fn run_only_with_wal(deployment: &Deployment, words: &[&str]) -> Result<String, String> {
    expect_error(deployment.command(words), "--wal")?;
    run(deployment, words)
}

pub(super) fn import_user_history_restore(deployment: &mut Deployment) -> Result<(), String> {
    import_folder(deployment)?;
    let password = deployment.folder.join("password").display().to_string();
    files::write(password.as_ref(), "a password")?;
    run_only_with_wal(
        deployment,
        &["user", "add", "alice", "--password-file", &password, "--bucket", BUCKET],
    )?;
    expect_text(&run_only_with_wal(deployment, &["user", "list", "--bucket", BUCKET])?, "alice")?;
    deployment.cluster.nodes.iter_mut().for_each(|node| node.set([("ottla.history.ms", 3_600_000)]));
    deployment.start()?;
    expect_text(&deployment.client(&["user", "list"])?, "alice")?;
    restore(deployment, "present", &[])?;
    let before_deletion = std::time::UNIX_EPOCH.elapsed().unwrap_or_default().as_millis();
    deployment.client(&["topic", "delete", TOPIC])?;
    expect_text(&run_only_with_wal(deployment, &["history", BUCKET])?, TOPIC)?;
    restore(deployment, "past", &["--until", &format!("@{before_deletion}")])
}

fn import_folder(deployment: &mut Deployment) -> Result<(), String> {
    let node = &mut deployment.cluster.nodes[0];
    let bucket = std::mem::replace(&mut node.storage, Storage::Folder);
    let wal = node.wal.take();
    node.start()?;
    node.storage = bucket;
    node.wal = wal;
    let folder = node.data().display().to_string();
    deployment.create_topic()?;
    deployment.write_and_verify()?;
    deployment.stop()?;
    run(deployment, &["import", "folder", &folder, "--bucket", BUCKET]).map(drop)
}

/// A broker on the restored folder must have all records.
pub(super) fn restore(deployment: &Deployment, name: &str, flags: &[&str]) -> Result<(), String> {
    let mut node = Node::new(Program::Ottla(deployment.binary.clone()), deployment.folder.join(name))?;
    node.flags.push("--http=off".to_owned());
    let target = node.data().display().to_string();
    run_only_with_wal(deployment, &[&["restore", BUCKET, &target], flags].concat())?;
    node.start()?;
    deployment.verify(node.address())
}

/// The second `add` follows a crash, and meets what the first one has left in the database.
pub(super) fn add_and_remove(deployment: &mut Deployment) -> Result<(), String> {
    let url = deployment.pair.url();
    deployment.cluster.set_wal(None);
    deployment.start()?;
    for (step, verb) in ["add", "remove", "add"].into_iter().enumerate() {
        let words = ["wal", verb, "--bucket", BUCKET];
        if step < 2 {
            expect_error(with_wal(deployment, &words), "stop")?;
            deployment.write_and_verify()?;
            deployment.stop()?;
        }
        deployment.cluster.nodes.iter_mut().for_each(Node::kill);
        run(deployment, &words)?;
        expect_refusal(&mut deployment.cluster.nodes[0], "--wal")?;
        deployment.cluster.set_wal((verb == "add").then_some(url.as_str()));
        deployment.start()?;
    }
    Ok(())
}
