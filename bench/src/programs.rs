//! The programs of a benchmark next to the brokers: where they are, and how they are built.

use ottla_harness::e2e::clients;
use ottla_harness::{files, process};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The variable that names a build of `ottla-bench` to use as it is.
const LOAD_BINARY: &str = "OTTLA_BENCH_BINARY";

/// `ottla-bench` of bench/load: the client with raw frames.
pub(crate) fn load() -> Command {
    let binary = std::env::var_os(LOAD_BINARY);
    Command::new(binary.map_or_else(|| process::built("release/ottla-bench"), PathBuf::from))
}

pub(crate) fn build_load() -> Result<(), String> {
    if std::env::var_os(LOAD_BINARY).is_some() {
        return Ok(());
    }
    process::run(&process::root(), &["cargo", "build", "--release", "-p", "ottla-bench"])
}

pub(crate) fn kfake() -> PathBuf {
    process::root().join("target/peers/kfake")
}

pub(crate) fn build_kfake() -> Result<(), String> {
    let binary = kfake().display().to_string();
    let words = ["go", "build", "-trimpath", "-ldflags=-s -w", "-o", &binary, "."];
    process::run(&process::root().join("e2e/peers/kfake"), &words)
}

/// Java with these jars and without logging. The caller adds the program.
pub(crate) fn java(jars: &Path) -> Command {
    let mut command = Command::new("java");
    command.args(["-Xmx512m", "-Dorg.apache.logging.log4j.level=OFF", "-Dlog4j2.StatusLogger.level=OFF"]);
    command.arg("-cp").arg(jars.join("*"));
    command
}

/// The program of `e2e/bench/NAME.c`.
pub(crate) fn librdkafka(name: &str) -> PathBuf {
    process::root().join("target/bench/clients").join(name)
}

/// Compiles `e2e/bench/NAME.c` against the librdkafka that the Python client contains.
pub(crate) fn build_librdkafka(name: &str) -> Result<(), String> {
    clients::prepare("confluent-kafka")?;
    let lib = process::root().join("target/e2e/confluent-kafka/venv/lib");
    let library = find_librdkafka(&lib).ok_or_else(|| format!("no librdkafka below {}", lib.display()))?;
    let run_path = format!("-Wl,-rpath,{}", library.parent().unwrap_or(&lib).display());
    let library = library.display().to_string();
    let source = format!("e2e/bench/{name}.c");
    let program = librdkafka(name);
    program.parent().map_or(Ok(()), files::create_folder)?;
    let program = program.display().to_string();
    process::run(&process::root(), &["cc", "-O2", "-pthread", &source, &library, &run_path, "-o", &program])
}

/// The shared library in lib/pythonX/site-packages/confluent_kafka.libs.
fn find_librdkafka(lib: &Path) -> Option<PathBuf> {
    fs::read_dir(lib).ok()?.flatten().find_map(|python| {
        let libraries = fs::read_dir(python.path().join("site-packages/confluent_kafka.libs")).ok()?;
        let library =
            libraries.flatten().find(|file| file.file_name().to_string_lossy().starts_with("librdkafka"));
        library.map(|file| file.path())
    })
}
