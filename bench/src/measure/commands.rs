//! The time of `ottla produce` and `ottla consume` for a file of lines, and the time of kcat for the same file.

use crate::brokers::Broker;
use crate::figures::Sample;
use ottla_harness::process::{self, Guard};
use std::fs::{self, File};
use std::io::{BufWriter, Write};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

const LINE_BYTES: usize = 1024;
const TIMEOUT: Duration = Duration::from_secs(300);

/// Each tool writes its own topic of one partition, and reads it back.
pub(super) fn compare(broker: &Broker, bytes: u64) -> Result<Sample, String> {
    let path = process::root().join("target/bench/lines");
    let lines = bytes / LINE_BYTES as u64;
    write_lines(&path, lines).map_err(|e| format!("{}: {e}", path.display()))?;
    let outcome = time_both(broker, &path, lines);
    fs::remove_file(&path).map_err(|e| format!("{}: {e}", path.display()))?;
    outcome
}

fn write_lines(path: &Path, lines: u64) -> std::io::Result<()> {
    let mut line = [b'x'; LINE_BYTES];
    line[LINE_BYTES - 1] = b'\n';
    let mut file = BufWriter::with_capacity(1 << 20, File::create(path)?);
    (0..lines).try_for_each(|_| file.write_all(&line))?;
    file.into_inner()?.sync_all()
}

fn time_both(broker: &Broker, input: &Path, lines: u64) -> Result<Sample, String> {
    let ottla = broker.ottla().ok_or("the commands need a build of Ottla")?;
    let mut sample = Sample::default();
    // The name of a tool is also that of its topic.
    for (tool, program, produce, consume) in [
        ("ottla", ottla, "produce ottla", "consume ottla"),
        ("kcat", Path::new("kcat"), "-P -t kcat -X enable.idempotence=true", "-C -t kcat -q -o beginning"),
    ] {
        let run = |words: &str| {
            seconds(Command::new(program).args(words.split(' ')).args(["-b", &broker.address]), input)
        };
        broker.create(tool, 1, "")?;
        sample.add(&format!("{tool}_produce"), run(produce)?);
        broker.await_quiet()?;
        // A consumer ends only when it has this number of records.
        sample.add(&format!("{tool}_consume"), run(&format!("{consume} -c {lines}"))?);
        broker.delete(tool)?;
        broker.await_quiet()?;
    }
    Ok(sample)
}

/// Runs a command with the file as its standard input, and discards its output.
fn seconds(command: &mut Command, input: &Path) -> Result<f64, String> {
    command.stdin(File::open(input).map_err(|e| format!("{}: {e}", input.display()))?).stdout(Stdio::null());
    let begun = Instant::now();
    match Guard::start(command)?.wait(begun + TIMEOUT)? {
        Some(status) if status.success() => Ok(begun.elapsed().as_secs_f64()),
        Some(status) => Err(format!("{command:?} ended with {status}")),
        None => Err(format!("{command:?} did not end within {TIMEOUT:?}")),
    }
}
