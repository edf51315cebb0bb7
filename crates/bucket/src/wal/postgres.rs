//! A WAL in PostgreSQL. Every request is one transaction that relies on no state of its session, so that it also works
//! through a pooler.

mod address;
mod connection;
mod error;
mod password;
mod pool;
mod primary;
mod rows;
mod sql;
mod status;
mod tls;

use super::WalStore;
use super::database_bucket::DatabaseBucket;
use crate::bucket::Bucket;
use address::Address;
use pool::{Lane, Pool};
use rows::Rows;
use sql::Namespace;
use std::io;
use std::sync::Arc;

/// The database of a `postgres://` URL.
#[derive(Debug)]
pub struct PostgresWal(Arc<Pool>);

impl PostgresWal {
    /// Sends no request. The URL and the `PG…` variables have the meaning that libpq gives them.
    ///
    /// # Errors
    /// The URL has the wrong form, or a file that it names cannot be used.
    pub fn new(url: &str) -> io::Result<PostgresWal> {
        let variable = |name: &str| std::env::var(name).ok().filter(|value| !value.is_empty());
        Ok(PostgresWal(Arc::new(Pool::new(Address::parse(url, &variable)?))))
    }
}

impl WalStore for PostgresWal {
    fn url(&self) -> &str {
        &self.0.address.url
    }

    fn create(&self, id: u64, owner: &str) -> io::Result<()> {
        let namespace = Namespace(id);
        let server = primary::find(&self.0, namespace)?;
        self.0
            .with(Lane::Writes, |connection| connection.script(&namespace.create(server, owner)))?
            .replicated()
    }

    fn owner(&self, id: u64) -> io::Result<Option<String>> {
        let namespace = Namespace(id);
        let server = primary::find(&self.0, namespace)?;
        Rows::new(Arc::clone(&self.0), namespace).note(server, sql::OWNER)
    }

    fn open(&self, id: u64) -> Arc<dyn Bucket> {
        Arc::new(DatabaseBucket::new(Rows::new(Arc::clone(&self.0), Namespace(id))))
    }

    fn remove(&self, id: u64) -> io::Result<()> {
        let namespace = Namespace(id);
        primary::find(&self.0, namespace)?;
        self.0.with(Lane::Writes, |connection| connection.script(&namespace.remove()))?.replicated()
    }
}
