//! A database that refuses connections, commits nothing, or is far away.

use super::case::{Case, expect_text};
use super::requests::{self, LIMIT};
use super::tables::TABLES;
use crate::launch::Node;
use crate::launch::postgres::{self, PASSWORD};
use crate::process::ReservedPort;
use crate::{files, process};
use ottla_test_support::relay;
use std::net::SocketAddr;
use std::time::Duration;

/// The leader wants further connections for a burst of slow commits.
pub(super) fn refused_connection(case: &mut Case) -> Result<(), String> {
    let file = case.folder.join("pgpass");
    let write_password =
        |password: &str| files::write(&file, format!("*:*:*:*:{}", password.replace(':', r"\:")));
    write_password(PASSWORD)?;
    case.deployment.nodes[0].environment = vec![("PGPASSFILE", file.display().to_string())];
    let changes = [("CONNECTION LIMIT 0", "too many connections"), ("PASSWORD 'rotated'", "password")];
    for (change, reason) in changes {
        case.pair.primary.sql("ALTER ROLE ottla CONNECTION LIMIT -1")?;
        case.start()?;
        case.pair.primary.sql(&format!("ALTER ROLE ottla {change}"))?;
        delay_commits(case)?;
        let mut warning = None;
        process::wait_until(LIMIT, "a refused connection", || {
            case.write_burst(32, "")?;
            let output = case.deployment.nodes[0].output();
            warning = output
                .lines()
                .find(|line| line.contains("refused an additional connection"))
                .map(str::to_owned);
            Ok(warning.is_some())
        })?;
        expect_text(&warning.unwrap_or_default(), reason)?;
        case.write_and_verify()?;
        case.pair.primary.sql("DROP FUNCTION delay CASCADE")?;
        if reason != "password" {
            case.stop()?;
        }
    }
    // The node reads the file again, so it needs no restart.
    write_password("rotated")?;
    case.pair.restart_primary()?;
    case.write_and_verify()
}

fn delay_commits(case: &Case) -> Result<(), String> {
    let primary = &case.pair.primary;
    let table = primary.sql(&format!("SELECT max(relname::text) FROM {TABLES}"))?;
    let script = format!(
        "CREATE FUNCTION delay() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(0.1); RETURN NEW; END';
        CREATE TRIGGER delay BEFORE INSERT ON {table} FOR EACH ROW EXECUTE FUNCTION delay()"
    );
    primary.sql(&script).map(drop)
}

/// New consumers read on every node, also after each has exhausted the retries of a request and named the WAL.
pub(super) fn blocked_commits(case: &mut Case) -> Result<(), String> {
    let blames_wal = |node: &Node| {
        let output = node.output();
        output.contains("the WAL is not accepting log writes") || output.contains("the WAL is not available")
    };
    case.start()?;
    let writes = case.write_without_standby()?;
    process::wait_until(3 * LIMIT, "a warning about the WAL from each node", || {
        std::thread::sleep(Duration::from_millis(500));
        case.check_nodes()?;
        let have_all_warned = case.deployment.nodes.iter().all(blames_wal);
        for node in &case.deployment.nodes {
            let batch = requests::fetch(node.address(), 0, LIMIT).unwrap_or_default();
            if !case.acknowledged.iter().any(|record| batch.contains(&record.value)) {
                return Err(format!("{} serves no record while commits are blocked", node.address()));
            }
            case.verify(node.address())?;
        }
        Ok(have_all_warned)
    })?;
    case.expect_hidden(&writes, "after timeouts", |_| Ok(()))?;
    case.pair.start_standby()?;
    case.finish_writes(writes)
}

/// PgBouncer 1.18 crashes if a client closes the connection of a CancelRequest before PgBouncer does.
pub(super) fn pgbouncer_cancellation(case: &mut Case) -> Result<(), String> {
    let port = ReservedPort::new()?;
    let mut pgbouncer = case.pair.start_pgbouncer(port.number)?;
    case.deployment.set_wal(Some(&postgres::url(&[port.number], "sslmode=disable")));
    case.start()?;
    let writes = case.write_without_standby()?;
    process::wait_until(LIMIT, "cancelled commits", || {
        if let Some(status) = pgbouncer.ended()? {
            return Err(format!("PgBouncer has ended with {status}"));
        }
        Ok(files::read(&case.pair.primary.log)?.matches("canceling wait for synchronous").count() >= 3)
    })?;
    case.pair.start_standby()?;
    case.finish_writes(writes)
}

/// One statement of the start takes longer than a stalled request may.
pub(super) fn slow_link(case: &mut Case) -> Result<(), String> {
    case.deployment.nodes[0].set([("ottla.cluster.inline.bytes.per.second", 1 << 30)]);
    case.start()?;
    let padding = String::from_iter(std::iter::repeat_with(fastrand::alphanumeric).take(500_000));
    case.write_burst(16, &padding)?;
    case.stop()?;
    let port = start_slow_proxy(process::local(case.pair.primary.port.number))?;
    case.deployment.set_wal(Some(&postgres::url(&[port], "sslmode=disable")));
    case.deployment.nodes[0].start_limit = 2 * LIMIT;
    case.start()
}

/// Passes at most 500 kB per second in each direction of a connection. Returns its port.
fn start_slow_proxy(server: SocketAddr) -> Result<u16, String> {
    let pace = |_, chunk: &[u8]| std::thread::sleep(Duration::from_micros(2) * chunk.len() as u32);
    relay::start(server, move |_| pace).map(|address| address.port()).map_err(|error| error.to_string())
}
