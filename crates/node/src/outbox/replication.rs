//! Creates the slot, and streams from it.

use super::connection::{Connection, QUERY_TIMEOUT, classify, text_at, unexpected, value_at, values};
use super::table_read::TableRead;
use ottla_broker::outbox_database::{Call, DatabaseError, Feed, Replication};
use ottla_outbox::sql::{identifier, literal};
use ottla_outbox::{Decoder, Event, Table};
use ottla_postgres::session::ReplicationStream;
use ottla_types::record::Lsn;
use std::time::Duration;
use tokio::sync::watch;

/// From this version on, standbys can keep a copy of a slot.
const FAILOVER_SLOTS_VERSION: u32 = 170_000;
/// The transactions that have written something, the oldest first. A prepared one has no process.
const OPEN_TRANSACTIONS: &str = "\
    SELECT string_agg(name, ', ') FROM ( \
        SELECT concat(transactionid, ' (', coalesce('process ' || pid, 'prepared'), ', user ' || usename, ')') AS name \
        FROM pg_locks LEFT JOIN pg_stat_activity USING (pid) \
        WHERE locktype = 'transactionid' AND granted ORDER BY age(transactionid) DESC LIMIT 3) AS oldest";

impl Replication for Connection {
    fn create_slot(
        mut self: Box<Self>,
        table: Table,
        patience: Duration,
    ) -> Call<'static, (Lsn, Box<dyn Feed>)> {
        Box::pin(async move {
            self.all(&format!("SET lock_timeout = {}", patience.as_millis())).await?;
            self.all("BEGIN READ ONLY ISOLATION LEVEL REPEATABLE READ").await?;
            let failover = if self.server.version >= FAILOVER_SLOTS_VERSION { ", FAILOVER true" } else { "" };
            let command = format!(
                "CREATE_REPLICATION_SLOT {} LOGICAL pgoutput (SNAPSHOT 'use'{failover})",
                identifier(&self.config.slot)
            );
            // The server waits for the open transactions twice.
            let start =
                match self.session.query(&command, 2 * patience + QUERY_TIMEOUT).await.map_err(classify) {
                    Err(DatabaseError::Busy(_)) => {
                        self.all("ROLLBACK").await?;
                        let open = self.one(OPEN_TRANSACTIONS).await?;
                        let why = format!(
                            "the slot cannot be created until these transactions end: {}",
                            text_at(&open, 0)
                        );
                        return Err(DatabaseError::Busy(why));
                    }
                    rows => value_at(&values(rows?.first().ok_or_else(unexpected)?)?, 1)?,
                };
            let feed: Box<dyn Feed> = Box::new(TableRead::start(*self, table, start).await?);
            Ok((start, feed))
        })
    }

    fn stream(
        mut self: Box<Self>,
        table: Table,
        confirmed: watch::Receiver<u64>,
    ) -> Call<'static, Box<dyn Feed>> {
        Box::pin(async move {
            self.all("SET lock_timeout = 0").await?;
            // The slot may have been adopted, or may be older than the server's version.
            if self.server.version >= FAILOVER_SLOTS_VERSION {
                self.all(&format!(
                    "ALTER_REPLICATION_SLOT {} (FAILOVER true)",
                    identifier(&self.config.slot)
                ))
                .await?;
            }
            let Connection { session, config, .. } = *self;
            let command = format!(
                "START_REPLICATION SLOT {} LOGICAL 0/0 (proto_version '1', messages 'true', publication_names {})",
                identifier(&config.slot),
                literal(&identifier(&config.publication))
            );
            let stream = session.replicate(&command, confirmed).await.map_err(classify)?;
            let feed: Box<dyn Feed> =
                Box::new(SlotFeed { stream, decoder: Decoder::new(config, table), is_drained: false });
            Ok(feed)
        })
    }
}

struct SlotFeed {
    stream: ReplicationStream,
    decoder: Decoder,
    /// False at first, because messages may have arrived together with the response to START_REPLICATION.
    is_drained: bool,
}

impl Feed for SlotFeed {
    fn receive(&mut self) -> Call<'_, Vec<Event>> {
        Box::pin(async {
            if self.is_drained {
                self.stream.fill().await.map_err(classify)?;
            }
            let mut events = Vec::new();
            while let Some(message) = self.stream.buffered().map_err(classify)? {
                self.decoder
                    .decode(&message.data, message.is_truncated, &mut events)
                    .map_err(|error| DatabaseError::Setup(error.to_string()))?;
            }
            self.is_drained = true;
            Ok(events)
        })
    }

    fn received(&self) -> Option<Lsn> {
        Some(Lsn(self.stream.received()))
    }
}
