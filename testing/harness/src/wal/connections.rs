//! A database that refuses connections, commits nothing, or is far away.

use super::deployment::{Deployment, expect_text};
use super::requests::{self, LIMIT};
use super::tables::TABLES;
use crate::launch::Node;
use crate::launch::postgres::{self, PASSWORD};
use crate::process::ReservedPort;
use crate::{files, process};
use ottla_test_support::relay;
use std::io::{Read, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::time::Duration;

/// The leader wants further connections for a burst of slow commits.
pub(super) fn refused_connection(deployment: &mut Deployment) -> Result<(), String> {
    let file = deployment.folder.join("pgpass");
    let write_password =
        |password: &str| files::write(&file, format!("*:*:*:*:{}", password.replace(':', r"\:")));
    write_password(PASSWORD)?;
    deployment.cluster.nodes.truncate(1);
    deployment.cluster.nodes[0].environment = vec![("PGPASSFILE", file.display().to_string())];
    let changes = [("CONNECTION LIMIT 0", "too many connections"), ("PASSWORD 'rotated'", "password")];
    for (change, reason) in changes {
        deployment.pair.primary.sql("ALTER ROLE ottla CONNECTION LIMIT -1")?;
        deployment.start()?;
        deployment.pair.primary.sql(&format!("ALTER ROLE ottla {change}"))?;
        delay_commits(deployment)?;
        let mut warning = None;
        process::wait_until(LIMIT, "a refused connection", || {
            deployment.write_burst(32, "")?;
            let output = deployment.cluster.nodes[0].output();
            warning = output
                .lines()
                .find(|line| line.contains("refused an additional connection"))
                .map(str::to_owned);
            Ok(warning.is_some())
        })?;
        expect_text(&warning.unwrap_or_default(), reason)?;
        deployment.write_and_verify()?;
        deployment.pair.primary.sql("DROP FUNCTION delay CASCADE")?;
        if reason != "password" {
            deployment.stop()?;
        }
    }
    // The node reads the file again, so it needs no restart.
    write_password("rotated")?;
    deployment.pair.restart_primary()?;
    deployment.write_and_verify()
}

fn delay_commits(deployment: &Deployment) -> Result<(), String> {
    let primary = &deployment.pair.primary;
    let table = primary.sql(&format!("SELECT max(relname::text) FROM {TABLES}"))?;
    let script = format!(
        "CREATE FUNCTION delay() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(0.1); RETURN NEW; END';
        CREATE TRIGGER delay BEFORE INSERT ON {table} FOR EACH ROW EXECUTE FUNCTION delay()"
    );
    primary.sql(&script).map(drop)
}

/// New consumers read on every node, also after each has exhausted the retries of a request and named the WAL.
pub(super) fn blocked_commits(deployment: &mut Deployment) -> Result<(), String> {
    let blames_wal = |node: &Node| {
        let output = node.output();
        output.contains("the WAL is not accepting log writes") || output.contains("the WAL is not available")
    };
    deployment.start()?;
    let writes = deployment.write_without_standby()?;
    process::wait_until(3 * LIMIT, "a warning about the WAL from each node", || {
        std::thread::sleep(Duration::from_millis(500));
        deployment.check_nodes()?;
        let have_all_warned = deployment.cluster.nodes.iter().all(blames_wal);
        for node in &deployment.cluster.nodes {
            let batch = requests::fetch(node.address(), 0, LIMIT).unwrap_or_default();
            if !deployment.acknowledged.iter().any(|record| batch.contains(&record.value)) {
                return Err(format!("{} serves no record while commits are blocked", node.address()));
            }
            deployment.verify(node.address())?;
        }
        Ok(have_all_warned)
    })?;
    deployment.expect_hidden(&writes, "after timeouts", |_| Ok(()))?;
    deployment.pair.start_standby()?;
    deployment.finish_writes(writes)
}

/// PgBouncer 1.18 crashes if a client closes the connection of a CancelRequest before PgBouncer does.
pub(super) fn pgbouncer_cancellation(deployment: &mut Deployment) -> Result<(), String> {
    let port = ReservedPort::new()?;
    let mut pgbouncer = deployment.pair.start_pgbouncer(port.number)?;
    deployment.cluster.set_wal(Some(&postgres::url(&[port.number], "sslmode=disable")));
    deployment.start()?;
    let writes = deployment.write_without_standby()?;
    process::wait_until(LIMIT, "cancelled commits", || {
        if let Some(status) = pgbouncer.ended()? {
            return Err(format!("PgBouncer has ended with {status}"));
        }
        Ok(files::read(&deployment.pair.primary.log)?.matches("canceling wait for synchronous").count() >= 3)
    })?;
    deployment.pair.start_standby()?;
    deployment.finish_writes(writes)
}

/// One statement of the start takes longer than a stalled request may.
pub(super) fn slow_link(deployment: &mut Deployment) -> Result<(), String> {
    deployment.cluster.nodes.truncate(1);
    deployment.cluster.nodes[0].set([("ottla.cluster.inline.bytes.per.second", 1 << 30)]);
    deployment.start()?;
    let padding = String::from_iter(std::iter::repeat_with(fastrand::alphanumeric).take(500_000));
    deployment.write_burst(16, &padding)?;
    deployment.stop()?;
    let port = start_slow_proxy(process::local(deployment.pair.primary.port.number))?;
    deployment.cluster.set_wal(Some(&postgres::url(&[port], "sslmode=disable")));
    deployment.cluster.nodes[0].start_limit = 2 * LIMIT;
    deployment.start()
}

/// Passes at most 500 kB per second in each direction of a connection. Returns its port.
fn start_slow_proxy(server: SocketAddr) -> Result<u16, String> {
    let pace = |_, chunk: &[u8]| std::thread::sleep(Duration::from_micros(2) * chunk.len() as u32);
    relay::start(server, move |_| pace).map(|address| address.port()).map_err(|error| error.to_string())
}
