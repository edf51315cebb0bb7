//! PostgreSQL as the database of outboxes: this file finds the primary, and its modules hold the SQL.

mod catalog;
mod connection;
mod queries;
mod replication;
mod survey;
mod table_read;

use connection::{Connection, QUERY_TIMEOUT, classify, text_at, value_at, values};
use ottla_broker::outbox_database::{Call, Connections, Database, DatabaseError};
use ottla_outbox::{OutboxConfig, ServerHistory};
use ottla_postgres::Address;
use ottla_postgres::connection_string::{self, HAS_PASSWORD};
use ottla_postgres::session::SessionOptions;
use std::cmp::Reverse;
use std::sync::Arc;
use survey::Survey;
use tokio::task::JoinSet;

const OLDEST_VERSION: u32 = 150_000;
/// From this version on, creating a slot turns on logical decoding.
const ON_DEMAND_DECODING_VERSION: u32 = 190_000;
/// The SQLSTATE of a missing file.
const UNDEFINED_FILE: &str = "58P01";

/// The parameters that make a login use the files of the broker's machine.
const MACHINE_CREDENTIALS: [&str; 4] = ["passfile", "service", "sslcert", "sslkey"];

#[derive(Debug)]
pub(crate) struct Postgres {
    pub(crate) max_message_bytes: usize,
}

/// A server that takes writes.
struct Primary {
    options: SessionOptions,
    history: ServerHistory,
    control: Connection,
    replication: Connection,
}

impl Database for Postgres {
    fn check(&self, config: &OutboxConfig) -> Result<(), DatabaseError> {
        address(config).map(drop)
    }

    fn connect(&self, config: Arc<OutboxConfig>) -> Call<'_, Connections> {
        Box::pin(async move {
            let address = Arc::new(address(&config)?);
            let Primary { options, history, control, replication } =
                self.find_primary(&address, &config).await?;
            let cleanup = Connection::open(&address, options, &config).await?;
            if control.server != replication.server || control.server != cleanup.server {
                return Err(DatabaseError::Unavailable(
                    "the connections to PostgreSQL have reached different servers".to_owned(),
                ));
            }
            let other_servers = Box::new(Survey { address, config, options, history: history.clone() });
            Ok(Connections {
                history,
                other_servers,
                replication: Box::new(replication),
                control: Box::new(control),
                cleanup: Box::new(cleanup),
            })
        })
    }
}

/// The `PG…` variables and the files in the home directory are left to the WAL.
fn address(config: &OutboxConfig) -> Result<Address, DatabaseError> {
    let wrong = |why: &str| DatabaseError::Setup(format!("{}: {why}", config.key("url")));
    // A client must not reach a database with the broker's credentials instead of its own.
    let parameters = connection_string::parse(&config.login.url).unwrap_or_default();
    if let Some(parameter) =
        MACHINE_CREDENTIALS.iter().find(|name| config.is_created && parameters.contains_key(**name))
    {
        return Err(wrong(&format!(
            "{parameter} reads a file of the broker, so only an outbox in its startup settings may have it"
        )));
    }
    let variable = |name: &str| match name {
        "PGPASSWORD" => config.login.password.clone(),
        "PGAPPNAME" => Some(format!("ottla outbox {}", config.name)),
        _ => None,
    };
    Address::parse(&config.login.url, &variable).map_err(|error| match error.to_string().as_str() {
        HAS_PASSWORD if config.is_created => {
            wrong("it contains a password: give that separately, with --password-file")
        }
        HAS_PASSWORD => wrong(&format!("it contains a password: move that to {}", config.key("password"))),
        other => wrong(other.split(", or set PG").next().unwrap_or(other)),
    })
}

impl Postgres {
    /// A former primary may still be running, so all servers are asked, and the latest timeline wins.
    async fn find_primary(
        &self,
        address: &Arc<Address>,
        config: &Arc<OutboxConfig>,
    ) -> Result<Primary, DatabaseError> {
        let mut probes = JoinSet::new();
        for server in 0..address.servers.len() {
            let options = SessionOptions {
                server,
                replicates: false,
                needs_password: config.is_created,
                max_message_bytes: self.max_message_bytes,
            };
            probes.spawn(probe(Arc::clone(address), options, Arc::clone(config)));
        }
        let mut primaries = Vec::new();
        let mut errors = Vec::new();
        for result in probes.join_all().await {
            match result {
                Ok(primary) => primaries.push(primary),
                Err(error) => errors.push(error),
            }
        }
        primaries
            .into_iter()
            .max_by_key(|primary| (primary.history.timeline, Reverse(primary.options.server)))
            .ok_or_else(|| {
                // In a stable order, because the relay logs each new reason.
                errors.sort_by_key(ToString::to_string);
                let mistake = errors.iter().find(|error| matches!(error, DatabaseError::Setup(_))).cloned();
                mistake.unwrap_or_else(|| {
                    DatabaseError::Unavailable(
                        Vec::from_iter(errors.iter().map(ToString::to_string)).join("; "),
                    )
                })
            })
    }
}

async fn probe(
    address: Arc<Address>,
    options: SessionOptions,
    config: Arc<OutboxConfig>,
) -> Result<Primary, DatabaseError> {
    let mut control = Connection::open(&address, options, &config).await?;
    let name = &address.servers[options.server];
    let facts = control.one("SELECT pg_is_in_recovery(), current_setting('wal_level')").await?;
    if text_at(&facts, 0) == "t" {
        return Err(DatabaseError::Unavailable(format!("PostgreSQL at {name} is a standby")));
    } else if control.server.version < OLDEST_VERSION {
        return Err(DatabaseError::Setup(format!(
            "PostgreSQL at {name} is too old: an outbox needs version 15 or later"
        )));
    } else if text_at(&facts, 1) != "logical"
        && (text_at(&facts, 1) != "replica" || control.server.version < ON_DEMAND_DECODING_VERSION)
    {
        return Err(DatabaseError::Setup(format!(
            "PostgreSQL at {name} needs wal_level=logical and a restart. On RDS, set rds.logical_replication=1, and on \
             Cloud SQL, cloudsql.logical_decoding=on"
        )));
    }
    let mut replication =
        Connection::open(&address, SessionOptions { replicates: true, ..options }, &config).await?;
    let system = replication.one("IDENTIFY_SYSTEM").await?;
    let mut history = ServerHistory {
        system_id: value_at(&system, 0)?,
        timeline: value_at(&system, 1)?,
        end: value_at(&system, 2)?,
        ..ServerHistory::default()
    };
    if history.timeline > 1 {
        let command = format!("TIMELINE_HISTORY {}", history.timeline);
        match replication.session.query(&command, QUERY_TIMEOUT).await {
            // Only a relay that was on an earlier timeline needs the file, and it stops without it.
            Err(error) if error.code() == Some(UNDEFINED_FILE) => {}
            rows => {
                for file in &rows.map_err(classify)? {
                    history.forks = ServerHistory::parse_forks(text_at(&values(file)?, 1));
                }
            }
        }
    }
    Ok(Primary { options, history, control, replication })
}
