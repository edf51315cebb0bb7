//! A WAL in PostgreSQL. Every request is one transaction that relies on no state of its session, so that it also works
//! through a pooler.

mod pool;
mod primary;
mod replication;
mod rows;
mod sql;
mod status;

use super::WalStore;
use super::database::Database;
use super::database_bucket::DatabaseBucket;
use crate::bucket::Bucket;
use ottla_postgres::Address;
use pool::{Lane, Pool};
use replication::Standby;
use rows::Rows;
use std::io;
use std::sync::Arc;

/// The database of a connection string.
#[derive(Debug)]
pub struct PostgresWal(Arc<Pool>);

impl PostgresWal {
    /// Sends no request. The string and the `PG…` variables have the meaning that libpq gives them. Unless the caller
    /// `may_write`, the primary needs no standby.
    ///
    /// # Errors
    /// The string has the wrong form, a parameter is not supported, or a file that it names cannot be used.
    pub fn new(url: &str, may_write: bool) -> io::Result<PostgresWal> {
        let variable = |name: &str| std::env::var(name).ok().filter(|value| !value.is_empty());
        let address = Address::parse_except(url, &[replication::PARAMETER], &variable)?;
        let standby = if may_write { Standby::of(url, &address)? } else { Standby::Optional };
        Ok(PostgresWal(Arc::new(Pool::new(address, standby))))
    }
}

impl WalStore for PostgresWal {
    fn url(&self) -> &str {
        &self.0.address.url
    }

    fn create(&self, id: u64, owner: &str) -> io::Result<()> {
        let primary = primary::find(&self.0, id, None)?;
        let script = self.0.namespace(id, &primary.schema).create(primary.id, owner);
        self.0.with(Lane::Writes, |connection| connection.script(&script))?.replicated()
    }

    fn owner(&self, id: u64) -> io::Result<Option<String>> {
        let rows = Rows::new(Arc::clone(&self.0), id);
        let server = rows.find_primary()?;
        if rows.exist() { rows.note(server, sql::OWNER) } else { Ok(None) }
    }

    fn open(&self, id: u64) -> Arc<dyn Bucket> {
        Arc::new(DatabaseBucket::new(Rows::new(Arc::clone(&self.0), id)))
    }

    fn remove(&self, id: u64) -> io::Result<()> {
        let script = self.0.namespace(id, &primary::find(&self.0, id, None)?.schema).remove();
        self.0.with(Lane::Writes, |connection| connection.script(&script))?.replicated()
    }
}
