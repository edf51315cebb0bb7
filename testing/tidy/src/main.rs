//! The rules of style and structure, checked: `cargo tidy`. The allowed dependencies and the order of modules
//! are in xtask/tidy.toml. It must not know any other crate, so that it is quick to compile.

mod assertions;
mod budgets;
mod dependencies;
mod doc_tests;
mod imports;
mod links;
mod modules;
mod named;
mod rule_numbers;
mod source;
mod test_files;
mod text;
mod width;

use clap::Parser;
use serde::Deserialize;
use source::Source;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// Check style, links, and the dependencies between crates and between modules.
#[derive(Parser)]
struct Options {
    /// Print the levels of the modules of one crate instead, with the references inside each circle
    #[arg(long, value_name = "CRATE")]
    modules: Option<String>,
}

/// The content of xtask/tidy.toml.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Lists {
    /// The crates and libraries each crate may depend on. Dev- and build-dependencies are not restricted.
    dependencies: BTreeMap<String, Vec<String>>,
    /// Pure crates: they forbid unsafe code and carry the pure lints.
    pure: Vec<String>,
    /// Declared order of the modules of a crate, or of one of its modules (`crate::module`).
    layers: BTreeMap<String, Layers>,
}

/// The modules of one folder level, lowest first.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Layers {
    order: Vec<String>,
}

/// One violation of a rule.
#[derive(Debug, PartialEq)]
struct Finding {
    /// File and line, or a crate.
    place: String,
    /// The violation, and how to mend it where that is not obvious.
    what: String,
}

fn main() -> ExitCode {
    match run(&Options::parse()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(message) => {
            eprintln!("{message}");
            ExitCode::FAILURE
        }
    }
}

/// Runs every check, prints each finding, and fails if there is any.
fn run(options: &Options) -> Result<(), String> {
    let root = root()?;
    let lists =
        std::fs::read_to_string(root.join("xtask/tidy.toml")).map_err(|e| format!("xtask/tidy.toml: {e}"))?;
    let lists: Lists = toml::from_str(&lists).map_err(|e| format!("xtask/tidy.toml: {e}"))?;
    let files = tracked(&root)?;
    let sources = source::read_all(&root, &files)?;
    let packages = dependencies::packages(&root)?;
    if let Some(name) = &options.modules {
        let package = packages.iter().find(|package| package.name == *name || package.folder == *name);
        let package = package.ok_or_else(|| format!("no crate of the workspace is named {name}"))?;
        print!("{}", modules::describe(package, &sources));
        return Ok(());
    }
    let mut findings = dependencies::check(&root, &packages, &sources, &lists);
    let (mut code, sizes) = budgets::check(&sources);
    findings.append(&mut code);
    findings.append(&mut assertions::check(&sources));
    findings.append(&mut test_files::check(&sources));
    findings.append(&mut doc_tests::check(&packages, &sources));
    findings.append(&mut text::check(&root, &files)?);
    findings.append(&mut named::check(&root, &files)?);
    findings.append(&mut links::check(&root, &files)?);
    findings.append(&mut rule_numbers::check(&root, &files)?);
    findings.append(&mut modules::check(&packages, &sources, &lists));
    findings.append(&mut width::check(&sources));
    findings.append(&mut imports::check(&sources));
    for finding in &findings {
        println!("{}: {}", finding.place, finding.what);
    }
    println!("tidy: {sizes}; {} findings", findings.len());
    if findings.is_empty() { Ok(()) } else { Err("tidy has findings".to_owned()) }
}

fn root() -> Result<PathBuf, String> {
    let here = Path::new(env!("CARGO_MANIFEST_DIR"));
    here.ancestors()
        .nth(2)
        .map(Path::to_path_buf)
        .ok_or_else(|| "tidy is not inside the repository".to_owned())
}

/// The files git knows, relative to the root, sorted.
fn tracked(root: &Path) -> Result<Vec<String>, String> {
    let output = std::process::Command::new("git")
        .args(["ls-files", "--cached", "--others", "--exclude-standard"])
        .current_dir(root)
        .output()
        .map_err(|e| format!("git ls-files: {e}"))?;
    let names = String::from_utf8_lossy(&output.stdout);
    let mut files: Vec<String> = names.lines().map(str::to_owned).collect();
    files.retain(|file| root.join(file).is_file());
    files.sort();
    Ok(files)
}
