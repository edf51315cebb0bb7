//! A connection with the session settings that the relay relies on, and errors that say what to do.

use ottla_broker::outbox_database::DatabaseError;
use ottla_outbox::OutboxConfig;
use ottla_outbox::sql::{DELETER_SETTING, literal};
use ottla_postgres::Address;
use ottla_postgres::session::{DataRow, Session, SessionError, SessionOptions};
use std::io::ErrorKind;
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

pub(super) const QUERY_TIMEOUT: Duration = Duration::from_secs(15);

/// No setting of the role or the database may change the text of a value, or end a long recovery.
const SESSION_SETTINGS: &str = "\
    SET standard_conforming_strings = on; SET bytea_output = hex; SET DateStyle = ISO; SET TimeZone = UTC; \
    SET IntervalStyle = postgres; SET extra_float_digits = 3; SET lc_monetary = 'C'; SET row_security = on; \
    SET default_transaction_isolation = 'read committed'; SET client_min_messages = warning; \
    SET lock_timeout = '2s'; SET wal_sender_timeout = '10s'; \
    SELECT set_config(name, '0', false) FROM pg_settings WHERE name IN \
        ('statement_timeout', 'transaction_timeout', 'idle_session_timeout', 'idle_in_transaction_session_timeout'); \
    SET synchronous_commit = on";

/// The texts of a row, with an empty one for a null.
pub(super) type Values = Vec<String>;

/// Identifies one run of a server, whatever address has led to it.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct ServerRun {
    pub(super) version: u32,
    start_time: String,
}

pub(super) struct Connection {
    pub(super) session: Session,
    pub(super) config: Arc<OutboxConfig>,
    pub(super) server: ServerRun,
    pub(super) role: String,
}

impl Connection {
    pub(super) async fn open(
        address: &Arc<Address>,
        options: SessionOptions,
        config: &Arc<OutboxConfig>,
    ) -> Result<Connection, DatabaseError> {
        let session = Session::open(address, options).await.map_err(|error| {
            let server = &address.servers[options.server];
            match login_advice(&error, options, config) {
                Some(advice) => DatabaseError::Setup(format!("PostgreSQL at {server}: {error}. {advice}")),
                None => DatabaseError::Unavailable(format!("PostgreSQL at {server}: {error}")),
            }
        })?;
        let mut connection = Connection {
            session,
            config: Arc::clone(config),
            server: ServerRun::default(),
            role: String::new(),
        };
        connection
            .all(&format!("{SESSION_SETTINGS}; SET {DELETER_SETTING} = {}", literal(&config.name)))
            .await?;
        let run = connection
            .one("SELECT current_setting('server_version_num'), pg_postmaster_start_time(), current_user")
            .await?;
        connection.server = ServerRun { version: value_at(&run, 0)?, start_time: value_at(&run, 1)? };
        connection.role = value_at(&run, 2)?;
        Ok(connection)
    }

    pub(super) async fn all(&mut self, sql: &str) -> Result<Vec<Values>, DatabaseError> {
        self.session.query(sql, QUERY_TIMEOUT).await.map_err(classify)?.iter().map(values).collect()
    }

    pub(super) async fn one(&mut self, sql: &str) -> Result<Values, DatabaseError> {
        self.all(sql).await?.pop().ok_or_else(unexpected)
    }
}

pub(super) fn values(row: &DataRow) -> Result<Values, DatabaseError> {
    Ok(row
        .values()
        .map_err(classify)?
        .into_iter()
        .map(|value| value.unwrap_or_default().to_owned())
        .collect())
}

pub(super) fn text_at(values: &Values, index: usize) -> &str {
    values.get(index).map_or("", String::as_str)
}

pub(super) fn value_at<T: FromStr>(values: &Values, index: usize) -> Result<T, DatabaseError> {
    text_at(values, index).parse().map_err(|_| unexpected())
}

pub(super) fn unexpected() -> DatabaseError {
    DatabaseError::Unavailable("PostgreSQL has sent an unexpected result".to_owned())
}

/// Sorts an error by its SQLSTATE.
pub(super) fn classify(error: impl Into<SessionError>) -> DatabaseError {
    let error = error.into();
    let text = format!("PostgreSQL: {error}");
    match error.code() {
        // A lock timeout, a slot that is in use, and a deadlock.
        Some("55P03" | "55006" | "40P01") => DatabaseError::Busy(text),
        // A configured limit, such as max_replication_slots.
        Some("53400") => DatabaseError::Setup(text),
        // The classes of connections, rollbacks, resources, shutdowns and system errors.
        Some(code) if !["08", "40", "53", "57", "58"].iter().any(|class| code.starts_with(class)) => {
            DatabaseError::Setup(text)
        }
        _ => DatabaseError::Unavailable(text),
    }
}

/// None if the failure may pass by itself.
fn login_advice(error: &SessionError, options: SessionOptions, config: &OutboxConfig) -> Option<String> {
    let check = |key| Some(format!("Check {}", config.key(key)));
    match error {
        SessionError::Connection(error) => match error.kind() {
            ErrorKind::PermissionDenied => check("password"),
            ErrorKind::Unsupported if config.is_created => Some(
                "An outbox that a client has created must log in with its password. Require scram-sha-256 in \
                 pg_hba.conf, or declare the outbox in the broker's startup settings"
                    .to_owned(),
            ),
            ErrorKind::InvalidInput | ErrorKind::InvalidData => check("url"),
            _ => None,
        },
        SessionError::Server { code, .. } => match code.as_str() {
            "28P01" => check("password"),
            "28000" => Some("Check the user, sslmode and pg_hba.conf".to_owned()),
            "42501" if options.replicates => Some(
                "Run ALTER ROLE with REPLICATION for this user, or on RDS, grant it rds_replication"
                    .to_owned(),
            ),
            "08P01" if options.replicates => Some(
                "Connect to the server directly, because PgBouncer before 1.23 refuses replication"
                    .to_owned(),
            ),
            "3D000" | "42501" => check("url"),
            _ => None,
        },
    }
}
