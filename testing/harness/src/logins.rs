//! `cargo xtask logins`: Apache Kafka judges JAAS text, signed tokens and regular expressions. e2e/logins/README.md
//! describes the tables.

mod live;

use crate::launch::{Program, kafka};
use crate::{files, process};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

/// The seed of the generated rows in the committed tables.
const COMMITTED_SEED: u64 = 1;
const LIMIT: Duration = Duration::from_secs(600);
/// The committed files, each with its crate.
const FILES: [(&str, &str); 7] = [
    ("auth", "jaas_lines.tsv"),
    ("auth", "jaas_files.tsv"),
    ("auth", "mapping_rules.tsv"),
    ("auth", "tokens.tsv"),
    ("auth", "token_keys.json"),
    ("pattern", "re2.tsv"),
    ("pattern", "java.tsv"),
];

/// What to run.
#[derive(clap::Args)]
pub struct Options {
    /// Write Kafka's verdicts to the committed tables, and do nothing else.
    #[arg(long)]
    bless: bool,
    /// The seed of the larger tables.
    #[arg(long, default_value_t = 7)]
    seed: u64,
    /// The larger tables have this many times the generated rows of the committed ones.
    #[arg(long, default_value_t = 4)]
    factor: u32,
    /// The binary of Ottla to run [default: a release build of this tree]
    #[arg(long)]
    binary: Option<PathBuf>,
}

/// Checks the committed tables, logs in on both brokers, and tests Ottla with larger tables.
pub(crate) fn run(options: &Options) -> Result<(), String> {
    let root = process::root();
    let judge = Judge::compile()?;
    let sample = judge.write_tables("sample", COMMITTED_SEED, 1)?;
    for (owner, name) in FILES {
        let committed = root.join(format!("crates/{owner}/tests/data/{name}"));
        if options.bless {
            fs::copy(sample.join(name), &committed).map_err(|e| format!("cannot write {name}: {e}"))?;
        } else if verdicts(&committed)? != verdicts(&sample.join(name))? {
            let fresh = sample.join(name);
            return Err(format!(
                "Kafka's verdicts in {} differ from {}",
                fresh.display(),
                committed.display()
            ));
        }
    }
    if options.bless {
        return Ok(());
    }
    println!("the committed tables have the verdicts of Apache Kafka {}", kafka::VERSION);
    live::compare(&sample, Program::ottla(options.binary.clone())?)?;
    let large = judge.write_tables("large", options.seed, options.factor)?;
    let variable = format!("OTTLA_VERDICTS={}", large.display());
    let tests =
        "cargo test --quiet --no-fail-fast -p ottla-auth -p ottla-pattern --test auth_tests --test verdicts"
            .split(' ');
    process::run(&root, &["env", &variable].into_iter().chain(tests).collect::<Vec<_>>())
}

/// The lines of a file without keys, times and signatures, which are new in each run.
fn verdicts(path: &Path) -> Result<Vec<String>, String> {
    let columns = match path.file_name().and_then(|name| name.to_str()) {
        Some("token_keys.json") => 0,
        Some("tokens.tsv") => 2,
        _ => usize::MAX,
    };
    let text = files::read(path)?;
    Ok(text.lines().map(|line| line.split('\t').take(columns).collect::<Vec<_>>().join("\t")).collect())
}

/// The Java program of e2e/logins, with Kafka's classes.
struct Judge {
    class_path: String,
}

impl Judge {
    fn compile() -> Result<Judge, String> {
        let classes = process::root().join("target/logins/classes");
        let class_path = format!("{}:{}/*", classes.display(), kafka::fetch()?.display());
        let mut javac = Command::new("javac");
        javac.args(["-proc:none", "-Xprefer:source", "-sourcepath", "e2e/logins", "-cp", &class_path, "-d"]);
        finish(javac.arg(&classes).arg("e2e/logins/Verdicts.java"))?;
        Ok(Judge { class_path })
    }

    /// Returns the folder of the tables.
    fn write_tables(&self, name: &str, seed: u64, factor: u32) -> Result<PathBuf, String> {
        let folder = process::root().join("target/logins").join(name);
        files::create_folder(&folder)?;
        let mut java = Command::new("java");
        java.args(["-XX:TieredStopAtLevel=1", "-cp", &self.class_path, "Verdicts", "."]);
        finish(java.arg(&folder).arg(seed.to_string()).arg(factor.to_string()))?;
        Ok(folder)
    }
}

fn finish(command: &mut Command) -> Result<(), String> {
    process::output(command.current_dir(process::root()), LIMIT).map(drop)
}
