//! Every version opens the stored clusters in `testing/harness/fixtures/wal`. `FIXTURE=NAME` adds one instead.

use super::deployment::Deployment;
use super::requests::{LIMIT, Record};
use crate::{files, process};
use std::path::{Path, PathBuf};
use std::process::Command;

pub(super) fn open_fixtures(deployment: &mut Deployment) -> Result<(), String> {
    let fixtures = process::root().join("testing/harness/fixtures/wal");
    if let Some(name) = std::env::var_os("FIXTURE") {
        return write(deployment, &fixtures.join(name));
    }
    for entry in fixtures.read_dir().map_err(|error| format!("{}: {error}", fixtures.display()))? {
        let fixture = entry.map_err(|error| error.to_string())?.path();
        deployment.pair.primary.sql(&files::read(&fixture.join("tables.sql"))?)?;
        copy_folder(&fixture.join("bucket"), &bucket_folder(deployment))?;
        let records = files::read(&fixture.join("records.txt"))?;
        let records: Option<Vec<Record>> = records.lines().map(parse_record).collect();
        deployment.acknowledged = records.ok_or("records.txt has a line that is not OFFSET VALUE")?;
        deployment.start()?;
        deployment.stop()?;
    }
    Ok(())
}

fn parse_record(line: &str) -> Option<Record> {
    let (offset, value) = line.split_once(' ')?;
    Some(Record { offset: offset.parse().ok()?, value: value.to_owned() })
}

fn write(deployment: &mut Deployment, fixture: &Path) -> Result<(), String> {
    deployment.start()?;
    deployment.restart_leader()?;
    deployment.write_and_verify()?;
    deployment.stop()?;
    let dump =
        process::output(deployment.pair.primary.client("pg_dump")?.args(["--inserts", "ottla"]), LIMIT)?;
    // Only statements remain, without the comments and the commands of psql.
    let statements = dump.lines().filter(|line| !line.is_empty() && !line.starts_with(['-', '\\']));
    files::write(&fixture.join("tables.sql"), Vec::from_iter(statements).join("\n") + "\n")?;
    let records =
        deployment.acknowledged.iter().map(|record| format!("{} {}\n", record.offset, record.value));
    files::write(&fixture.join("records.txt"), String::from_iter(records))?;
    copy_folder(&bucket_folder(deployment), &fixture.join("bucket"))
}

fn bucket_folder(deployment: &Deployment) -> PathBuf {
    deployment.folder.join("store/events/test")
}

fn copy_folder(from: &Path, to: &Path) -> Result<(), String> {
    files::remove_folder(to)?;
    process::output(Command::new("cp").arg("-R").arg(from).arg(to), LIMIT).map(drop)
}
