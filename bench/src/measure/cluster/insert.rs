//! The limit of an acknowledgement: a bare INSERT that waits for the standby.

use super::LIMIT;
use crate::figures::Sample;
use crate::system;
use crate::work::JavaLoad;
use ottla_harness::launch::postgres::Server;
use ottla_harness::{files, process};

/// pgbench sends one prepared statement after the other, and logs the time of each.
pub(super) fn measure(primary: &Server, millis: u64) -> Result<Sample, String> {
    primary.sql("DROP TABLE IF EXISTS bare; CREATE TABLE bare (key bigserial PRIMARY KEY, value bytea)")?;
    let logs = files::fresh_folder("bench/insert")?;
    let script = logs.with_extension("sql");
    // PostgreSQL does not compress a row of this size.
    let value = "v".repeat(JavaLoad::RECORD_BYTES as usize);
    files::write(&script, format!("INSERT INTO bare (value) VALUES ('{value}') ON CONFLICT DO NOTHING"))?;
    let seconds = millis.div_ceil(1000);
    let mut pgbench = primary.client("pgbench")?;
    pgbench.args(["--no-vacuum", "--protocol=prepared", "--log", &format!("--time={seconds}"), "--file"]);
    process::output(pgbench.arg(script).current_dir(&logs), LIMIT + std::time::Duration::from_secs(seconds))?;
    let log = files::read(system::files_below(&logs).first().ok_or("pgbench has written no log")?)?;
    let mut micros: Vec<u64> = log.lines().filter_map(|line| line.split(' ').nth(2)?.parse().ok()).collect();
    micros.sort_unstable();
    let count = micros.len();
    let percentile = |percent: usize| micros.get(count * percent / 100).ok_or("pgbench has inserted nothing");
    Sample::read(&format!(
        "seconds={seconds} requests={count} p50={} p99={}",
        percentile(50)?,
        percentile(99)?
    ))
}
