//! Every version opens the stored clusters in `testing/harness/fixtures/wal`. `FIXTURE=NAME` adds one instead.

use super::case::Case;
use super::guide;
use super::requests::{LIMIT, Record};
use crate::{files, process};
use std::path::{Path, PathBuf};
use std::process::Command;

fn fixtures() -> PathBuf {
    process::root().join("testing/harness/fixtures/wal")
}

pub(super) fn open_fixtures(case: &mut Case) -> Result<(), String> {
    let fixtures = fixtures();
    if let Some(name) = std::env::var_os("FIXTURE") {
        return write(case, &fixtures.join(name));
    }
    for entry in fixtures.read_dir().map_err(|error| format!("{}: {error}", fixtures.display()))? {
        let name = entry.map_err(|error| error.to_string())?.file_name().to_string_lossy().into_owned();
        // The cluster was stopped cleanly, so its bundles alone have all records.
        if fixtures.join(&name).join("bucket/bundle").exists() {
            load_bucket(case, &name)?;
            guide::follow(case, guide::LOST_DATABASE)?;
            case.start()?;
            case.stop()?;
        }
        load(case, &name)?;
        case.start()?;
        case.stop()?;
    }
    Ok(())
}

/// Fills both stores from a fixture.
pub(super) fn load(case: &mut Case, name: &str) -> Result<(), String> {
    let mut psql = case.pair.primary.client("psql")?;
    psql.args(["-Xq1", "--set=ON_ERROR_STOP=1", "-f"]).arg(fixtures().join(name).join("tables.sql"));
    process::output(&mut psql, LIMIT)?;
    load_bucket(case, name)
}

/// Replaces the bucket and the acknowledged records by those of a fixture.
pub(super) fn load_bucket(case: &mut Case, name: &str) -> Result<(), String> {
    let fixture = fixtures().join(name);
    copy_folder(&fixture.join("bucket"), &case.bucket_folder())?;
    let records = files::read(&fixture.join("records.txt"))?;
    let records: Option<Vec<Record>> = records.lines().map(parse_record).collect();
    case.acknowledged = records.ok_or("records.txt has a line that is not OFFSET VALUE")?;
    keep_old_records(case);
    Ok(())
}

/// A fixture's records keep getting older, and the default retention would delete them after a week. Retention is a
/// shared setting, so the nodes also need a newer version of the settings than the fixture has.
fn keep_old_records(case: &mut Case) {
    for node in &mut case.deployment.nodes {
        node.set([("log.retention.ms", -1), ("ottla.cluster.settings.version", 1)]);
    }
}

/// Makes the nodes write runs and snapshots early, and delete what those replace.
pub(super) fn use_small_limits(case: &mut Case) {
    for node in &mut case.deployment.nodes {
        node.set([("ottla.snapshot.bytes", 1 << 20), ("ottla.bucket.delete.delay.ms", 0)]);
        node.set([("ottla.tail.max.batches", 64)]);
    }
}

/// Writes until the bucket has a snapshot, and a run that is newer than that.
pub(super) fn write_runs_and_snapshots(case: &mut Case) -> Result<(), String> {
    for folder in ["snap/", "run/"] {
        let before = case.objects()?;
        process::wait_until(3 * LIMIT, &format!("an object in {folder}"), || {
            case.write_burst(8, "")?;
            Ok(case.objects()?.difference(&before).any(|key| key.starts_with(folder)))
        })?;
    }
    Ok(())
}

fn parse_record(line: &str) -> Option<Record> {
    let (offset, value) = line.split_once(' ')?;
    Some(Record { offset: offset.parse().ok()?, value: value.to_owned() })
}

fn write(case: &mut Case, fixture: &Path) -> Result<(), String> {
    use_small_limits(case);
    case.start()?;
    case.restart_leader()?;
    write_runs_and_snapshots(case)?;
    case.write_and_verify()?;
    case.stop()?;
    let dump = process::output(case.pair.primary.client("pg_dump")?.args(["--inserts", "ottla"]), LIMIT)?;
    // Only statements remain, without the comments and the commands of psql.
    let statements = dump.lines().filter(|line| !line.is_empty() && !line.starts_with(['-', '\\']));
    files::write(&fixture.join("tables.sql"), Vec::from_iter(statements).join("\n") + "\n")?;
    let records = case.acknowledged.iter().map(|record| format!("{} {}\n", record.offset, record.value));
    files::write(&fixture.join("records.txt"), String::from_iter(records))?;
    copy_folder(&case.bucket_folder(), &fixture.join("bucket"))
}

fn copy_folder(from: &Path, to: &Path) -> Result<(), String> {
    files::remove_folder(to)?;
    process::output(Command::new("cp").arg("-R").arg(from).arg(to), LIMIT).map(drop)
}
