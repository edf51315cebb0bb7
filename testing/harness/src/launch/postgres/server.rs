//! One server of PostgreSQL, and the programs of Debian's package.

use crate::files;
use crate::process::{self, Guard, ReservedPort};
use rustix::process::{Pid, Signal, geteuid, kill_process};
use std::os::unix::fs::{PermissionsExt, chown};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

/// The longest time for a start, a statement or a copy.
pub(super) const LIMIT: Duration = Duration::from_secs(120);
/// PostgreSQL and PgBouncer refuse to run as root, so root runs them with this user and group id.
const UNPRIVILEGED_ID: u32 = 65534;

/// A program of the newest installed version. No `PG*` variable or file of the user affects it.
pub(super) fn program(name: &str) -> Result<Command, String> {
    let path = |version: u32| PathBuf::from(format!("/usr/lib/postgresql/{version}/bin"));
    let folder = (13..40).rev().map(path).find(|folder| folder.join("postgres").exists());
    let folder = folder.ok_or("PostgreSQL 13 or later is missing: run `apt-get install postgresql`")?;
    let mut command = Command::new(folder.join(name));
    command.env_clear().env("HOME", "/nonexistent").current_dir("/").stdin(Stdio::null());
    Ok(command)
}

pub(super) fn unprivileged(mut command: Command) -> Command {
    if geteuid().is_root() {
        command.uid(UNPRIVILEGED_ID).gid(UNPRIVILEGED_ID);
    }
    command
}

/// A folder of the servers' user, who may have no access to the repository. It is removed when this is dropped.
pub(super) struct PrivateFolder(pub(super) PathBuf);

impl PrivateFolder {
    pub(super) fn create() -> Result<PrivateFolder, String> {
        // /tmp may be in memory, where a sync costs nothing.
        let path = PathBuf::from(format!("/var/tmp/ottla-postgres-{:016x}", fastrand::u64(..)));
        std::fs::create_dir(&path).map_err(|error| format!("cannot create {}: {error}", path.display()))?;
        make_private(&path, 0o700)?;
        Ok(PrivateFolder(path))
    }

    /// Returns the path of the file.
    pub(super) fn write(&self, name: &str, content: &str) -> Result<String, String> {
        let path = self.0.join(name);
        files::write(&path, content)?;
        make_private(&path, 0o600)?;
        Ok(path.display().to_string())
    }
}

impl Drop for PrivateFolder {
    fn drop(&mut self) {
        files::remove_folder(&self.0).unwrap_or_else(|error| eprintln!("{error}"));
    }
}

fn make_private(path: &Path, mode: u32) -> Result<(), String> {
    let owner = geteuid().is_root().then_some(UNPRIVILEGED_ID);
    let changed = std::fs::set_permissions(path, PermissionsExt::from_mode(mode));
    changed.and(chown(path, owner, owner)).map_err(|error| format!("{}: {error}", path.display()))
}

/// A primary or a standby on 127.0.0.1. It is killed when this is dropped.
pub struct Server {
    pub(crate) port: ReservedPort,
    /// The port of the server that it follows while it is a standby.
    pub(super) peer_port: u16,
    pub(super) data: PathBuf,
    pub(crate) log: PathBuf,
    superuser_password: String,
    guard: Option<Guard>,
}

impl Server {
    pub(super) fn new(home: &PrivateFolder, logs: &Path, superuser_password: &str) -> Result<Server, String> {
        let port = ReservedPort::new()?;
        Ok(Server {
            peer_port: 0,
            data: home.0.join(port.number.to_string()),
            log: logs.join(format!("postgres-{}.log", port.number)),
            superuser_password: superuser_password.to_owned(),
            guard: None,
            port,
        })
    }

    /// Starts it on its data unless it runs, and waits until it answers.
    pub(crate) fn start(&mut self) -> Result<(), String> {
        if self.guard.is_some() {
            return Ok(());
        }
        let peer = format!("host=127.0.0.1 port={} user=postgres application_name=standby", self.peer_port);
        let mut command = unprivileged(program("postgres")?);
        command.arg("-D").arg(&self.data).arg(format!("--port={}", self.port.number));
        command.arg(format!("--primary_conninfo={peer}")).env("PGPASSWORD", &self.superuser_password);
        command.stdout(files::append(&self.log)?).stderr(files::append(&self.log)?);
        // After SIGTERM it would wait for commits that wait for the standby.
        let mut guard = Guard::start_with_signal(&mut command, Signal::QUIT)?;
        let outcome = guard.await_ready(LIMIT, || self.sql_in("postgres", "SELECT 1").map(drop));
        self.guard = Some(guard);
        outcome.map_err(|why| format!("PostgreSQL {why}; see {}", self.log.display()))
    }

    /// `kill -9` of all its processes, as if its machine had failed.
    pub(crate) fn kill(&mut self) {
        let Some(guard) = self.guard.take() else { return };
        // Each child has a process group of its own. The paused parent starts no further one.
        guard.pause();
        // The next start reports a child that has survived.
        let _ = process::wait_until(LIMIT, "the end of PostgreSQL", || {
            let children = live_children(guard.id());
            Ok(children.into_iter().filter(|child| kill_process(*child, Signal::KILL).is_ok()).count() == 0)
        });
        guard.kill();
    }

    /// A client program such as `pgbench`, which connects to this server as the superuser.
    pub fn client(&self, name: &str) -> Result<Command, String> {
        let mut command = program(name)?;
        command.envs([("PGHOST", "127.0.0.1"), ("PGUSER", "postgres"), ("PGDATABASE", "ottla")]);
        command.env("PGPORT", self.port.number.to_string()).env("PGPASSWORD", &self.superuser_password);
        Ok(command)
    }

    /// Runs statements in Ottla's database without waiting for the standby, and returns their rows.
    pub fn sql(&self, statements: &str) -> Result<String, String> {
        self.sql_in("ottla", statements)
    }

    /// Like [`Server::sql`], for a query whose result is one number.
    pub fn number(&self, query: &str) -> Result<u64, String> {
        let text = self.sql(query)?;
        text.parse().map_err(|_| format!("`{query}` returns {text:?}"))
    }

    /// Like [`Server::sql`], in another database.
    pub(crate) fn sql_in(&self, database: &str, statements: &str) -> Result<String, String> {
        let mut command = self.client("psql")?;
        command.env("PGOPTIONS", "-c synchronous_commit=local").args(["-XAtq", "-c", statements, database]);
        Ok(process::output(&mut command, LIMIT)?.trim().to_owned())
    }

    /// Waits until a query returns true.
    pub(crate) fn await_true(&self, query: &str) -> Result<(), String> {
        process::wait_until(LIMIT, query, || Ok(self.sql(query)? == "t"))
    }

    /// Cancels the waits for the standby, and returns their number. Those commits succeed with a warning.
    pub(crate) fn cancel_waits(&self) -> Result<u64, String> {
        let waits = "pg_stat_activity WHERE wait_event = 'SyncRep' AND usename = 'ottla'";
        self.number(&format!("SELECT count(pg_cancel_backend(pid)) FROM {waits}"))
    }

    /// The bytes that PostgreSQL has written to its own log.
    pub fn log_position(&self) -> Result<u64, String> {
        self.number("SELECT pg_current_wal_lsn() - '0/0'")
    }

    /// Changes a setting of the running server, also for open sessions.
    pub(crate) fn set(&self, name: &str, value: &str) -> Result<(), String> {
        let loaded = self.sql("SELECT pg_conf_load_time()")?;
        self.sql(&format!("ALTER SYSTEM SET {name} = '{value}'"))?;
        self.sql("SELECT pg_reload_conf()")?;
        self.await_true(&format!("SELECT pg_conf_load_time() > '{loaded}'"))
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.kill();
    }
}

/// The children of a process, without zombies.
fn live_children(parent: u32) -> Vec<Pid> {
    let child = |entry: std::fs::DirEntry| {
        let id = Pid::from_raw(entry.file_name().to_str()?.parse().ok()?)?;
        let status = files::read(&entry.path().join("stat")).ok()?;
        let mut fields = status.rsplit_once(')')?.1.split_whitespace();
        (fields.next()? != "Z" && fields.next()?.parse() == Ok(parent)).then_some(id)
    };
    std::fs::read_dir("/proc").into_iter().flatten().flatten().filter_map(child).collect()
}
