//! Finds the commit that is being built, and passes it to the binary as `OTTLA_COMMIT`.
//!
//! This belongs to the topmost crate, so that a new commit recompiles no other. `OTTLA_BUILD_COMMIT` names the commit
//! where Git can't, such as in the build of a container image. With neither, the commit is "unknown".

use std::path::{Path, PathBuf};
use std::process::Command;

fn main() {
    println!("cargo::rerun-if-env-changed=OTTLA_BUILD_COMMIT");
    let commit = match std::env::var("OTTLA_BUILD_COMMIT") {
        Ok(commit) if !commit.trim().is_empty() => commit.trim().to_owned(),
        _ => checked_out_commit().unwrap_or_else(|| "unknown".to_owned()),
    };
    assert!(
        commit.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-+._".contains(&byte)),
        "OTTLA_BUILD_COMMIT is {commit:?}; set it to a commit id, such as the output of `git rev-parse HEAD`"
    );
    println!("cargo::rustc-env=OTTLA_COMMIT={commit}");
}

/// The abbreviated id of HEAD, followed by `-dirty` if the sources differ from it.
fn checked_out_commit() -> Option<String> {
    let root = repository()?;
    let commit = git(&root, &["rev-parse", "--short=8", "HEAD"])?;
    let branch = git(&root, &["rev-parse", "--symbolic-full-name", "HEAD"])?;
    // A packed branch has no file of its own, but the reflog still changes with each commit.
    for name in ["HEAD", "logs/HEAD", &branch] {
        watch(&root.join(git(&root, &["rev-parse", "--git-path", name])?));
    }
    for entry in std::fs::read_dir(root.join("crates")).ok()?.flatten() {
        watch(&entry.path().join("src"));
    }
    watch(&root.join("Cargo.lock"));
    let changes = git(&root, &["status", "--porcelain", "--untracked-files=no", "crates", "Cargo.lock"])?;
    Some(if changes.is_empty() { commit } else { format!("{commit}-dirty") })
}

/// The root of Ottla's own repository. A copy inside another project must not report that project's commit.
fn repository() -> Option<PathBuf> {
    let package = PathBuf::from(std::env::var_os("CARGO_MANIFEST_DIR")?);
    let root = package.parent()?.parent()?;
    let is_ours = package.ends_with("crates/ottla") && root.join(".git").exists();
    is_ours.then(|| root.to_owned())
}

fn git(root: &Path, arguments: &[&str]) -> Option<String> {
    let output =
        Command::new("git").arg("--no-optional-locks").args(arguments).current_dir(root).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

fn watch(path: &Path) {
    // Cargo would rerun this script in every build if it watched a missing file.
    if path.exists() {
        println!("cargo::rerun-if-changed={}", path.display());
    }
}
