//! A primary of PostgreSQL with a synchronous standby, for `--wal`, and the failures of that pair.

use crate::files;
use crate::process::{self, Guard};
use server::{LIMIT, PrivateFolder, program, unprivileged};
use std::path::{Path, PathBuf};
use std::process::Command;

mod server;

pub use server::Server;

/// The password of the role `ottla`, which owns the database `ottla` and is no superuser. A password file must escape
/// its colon.
pub(crate) const PASSWORD: &str = "wal:hidden-7f3a9c";

/// Both servers have these settings, so a promoted standby waits for a standby too.
const SETTINGS: &str = "listen_addresses = '127.0.0.1'
unix_socket_directories = ''
synchronous_standby_names = 'standby'
wal_keep_size = 1GB
wal_retrieve_retry_interval = 100ms
# A killed server would leave files in /dev/shm.
dynamic_shared_memory_type = mmap
";

/// Two servers that change their roles at each failover. Their data is removed when this is dropped.
pub struct Pair {
    /// The server that was promoted last.
    pub primary: Server,
    pub(crate) standby: Server,
    logs: PathBuf,
    /// Declared last, so that the servers end first.
    home: PrivateFolder,
}

/// The value of `--wal` for these ports of 127.0.0.1.
pub(crate) fn url(ports: &[u16], parameters: &str) -> String {
    let hosts: Vec<String> = ports.iter().map(|port| process::local(*port).to_string()).collect();
    format!("postgres://ottla@{}/ottla?{parameters}", hosts.join(","))
}

impl Pair {
    /// Returns when the standby is synchronous. The servers write their logs to this folder.
    pub fn start(logs: &Path) -> Result<Pair, String> {
        let home = PrivateFolder::create()?;
        let superuser_password = format!("{:032x}", fastrand::u128(..));
        let mut primary = Server::new(&home, logs, &superuser_password)?;
        let mut standby = Server::new(&home, logs, &superuser_password)?;
        primary.peer_port = standby.port.number;
        standby.peer_port = primary.port.number;
        let mut initdb = unprivileged(program("initdb")?);
        initdb.args(["--no-sync", "--auth=scram-sha-256", "--username=postgres", "--encoding=UTF8"]);
        initdb.arg("--pwfile").arg(home.write("password", &superuser_password)?).arg(&primary.data);
        process::output(&mut initdb, LIMIT)?;
        let configuration = primary.data.join("postgresql.conf");
        files::write(&configuration, files::read(&configuration)? + SETTINGS)?;
        primary.start()?;
        // Each failover copies all databases, so no template remains.
        let setup = format!(
            "CREATE ROLE ottla LOGIN PASSWORD '{PASSWORD}'; UPDATE pg_database SET datistemplate = false; \
             ALTER DATABASE template1 RENAME TO ottla; ALTER DATABASE ottla OWNER TO ottla"
        );
        primary.sql_in("postgres", &setup)?;
        primary.sql("DROP DATABASE template0")?;
        let mut pair = Pair { primary, standby, logs: logs.to_owned(), home };
        pair.rebuild_standby()?;
        Ok(pair)
    }

    /// The value of `--wal`, with the present primary first.
    pub(crate) fn url(&self) -> String {
        url(&[self.primary.port.number, self.standby.port.number], "sslmode=disable")
    }

    /// Starts the standby, and waits until it has caught up.
    pub(crate) fn start_standby(&mut self) -> Result<(), String> {
        self.standby.start()?;
        let standbys = "pg_stat_replication WHERE state = 'streaming' AND sync_state = 'sync'";
        self.primary.await_true(&format!("SELECT count(*) = 1 FROM {standbys}"))
    }

    /// Replaces the standby by a copy of the primary.
    pub(crate) fn rebuild_standby(&mut self) -> Result<(), String> {
        self.standby.kill();
        files::remove_folder(&self.standby.data)?;
        let mut copy = unprivileged(self.primary.client("pg_basebackup")?);
        copy.args(["--checkpoint=fast", "--no-sync", "--no-manifest", "--write-recovery-conf", "--pgdata"]);
        process::output(copy.arg(&self.standby.data), LIMIT)?;
        self.start_standby()
    }

    /// Promotes the standby, which is started if it is down. The former primary is not changed.
    pub(crate) fn promote(&mut self) -> Result<(), String> {
        self.standby.start()?;
        self.standby.await_true("SELECT pg_promote()")?;
        std::mem::swap(&mut self.primary, &mut self.standby);
        Ok(())
    }

    /// Kills the primary, promotes the standby, and makes the former primary its standby. Commits that the standby has
    /// not received are lost.
    pub(crate) fn fail_over(&mut self) -> Result<(), String> {
        self.primary.kill();
        self.promote()?;
        self.rebuild_standby()
    }

    /// Kills and starts the primary. Commits that have waited for the standby are then visible.
    pub(crate) fn restart_primary(&mut self) -> Result<(), String> {
        self.primary.kill();
        self.primary.start()
    }

    /// Makes the primary offer TLS with the key and the certificate of this PEM file.
    pub(crate) fn offer_tls(&self, file: &Path) -> Result<(), String> {
        let copy = self.home.write("server.pem", &files::read(file)?)?;
        self.primary.set("ssl_cert_file", &copy)?;
        self.primary.set("ssl_key_file", &copy)?;
        self.primary.set("ssl", "on")
    }

    /// The role `ottla` logs in to the primary only with a certificate of this authority.
    pub(crate) fn require_certificate(&self, authority: &Path) -> Result<(), String> {
        let rules = "hostssl all ottla all cert\nhost all,replication postgres all scram-sha-256\n";
        self.set_login_rules(rules, authority)
    }

    /// The primary also accepts logins that a router has passed on to its loopback interface.
    pub(crate) fn accept_other_hosts(&self) -> Result<(), String> {
        files::write(&self.primary.data.join("pg_hba.conf"), "host all,replication all all scram-sha-256\n")?;
        // It makes the server read the file.
        self.primary.set("log_connections", "off")
    }

    /// Replaces pg_hba.conf of the primary. The authority signs the certificates of clients.
    pub(crate) fn set_login_rules(&self, rules: &str, authority: &Path) -> Result<(), String> {
        files::write(&self.primary.data.join("pg_hba.conf"), rules)?;
        self.primary.set("ssl_ca_file", &self.home.write("authority.pem", &files::read(authority)?)?)
    }

    /// Starts PgBouncer in front of the primary. No state of a session outlasts a transaction.
    pub(crate) fn start_pgbouncer(&self, port: u16) -> Result<Guard, String> {
        let users = self.home.write("users.txt", &format!("\"ottla\" \"{PASSWORD}\"\n"))?;
        let settings = format!(
            "[databases]\n\
             ottla = host=127.0.0.1 port={}\n\
             [pgbouncer]\n\
             listen_addr = 127.0.0.1\n\
             listen_port = {port}\n\
             unix_socket_dir =\n\
             auth_type = scram-sha-256\n\
             auth_file = {users}\n\
             pool_mode = transaction\n\
             server_round_robin = 1\n\
             server_reset_query_always = 1\n",
            self.primary.port.number
        );
        let log = self.logs.join("pgbouncer.log");
        let mut command = unprivileged(Command::new("/usr/sbin/pgbouncer"));
        command.arg(self.home.write("pgbouncer.ini", &settings)?).stderr(files::append(&log)?);
        let mut guard =
            Guard::start(&mut command).map_err(|why| format!("{why}: run `apt-get install pgbouncer`"))?;
        guard.await_port(LIMIT, port).map_err(|why| format!("PgBouncer {why}; see {}", log.display()))?;
        Ok(guard)
    }
}
