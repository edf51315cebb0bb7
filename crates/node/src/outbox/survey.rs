//! Looks at the servers in the URL that the relay is not connected to.

use super::connection::{Connection, text_at, unexpected, value_at};
use super::queries::IS_OURS;
use ottla_broker::outbox_database::{Call, DatabaseError, OtherServer, OtherServers};
use ottla_outbox::sql::literal;
use ottla_outbox::{OutboxConfig, ServerHistory};
use ottla_postgres::Address;
use ottla_postgres::session::SessionOptions;
use ottla_types::record::Lsn;
use std::sync::Arc;

pub(super) struct Survey {
    pub(super) address: Arc<Address>,
    pub(super) config: Arc<OutboxConfig>,
    /// Those of the primary.
    pub(super) options: SessionOptions,
    pub(super) history: ServerHistory,
}

impl OtherServers for Survey {
    fn survey(&self) -> Call<'_, Vec<OtherServer>> {
        Box::pin(async {
            let mut servers = Vec::new();
            for server in (0..self.address.servers.len()).filter(|server| *server != self.options.server) {
                // A server that is down is no concern of the relay.
                servers.extend(self.inspect(server).await.ok());
            }
            Ok(servers)
        })
    }
}

impl Survey {
    async fn inspect(&self, server: usize) -> Result<OtherServer, DatabaseError> {
        let options = SessionOptions { server, ..self.options };
        let mut connection = Connection::open(&self.address, options, &self.config).await?;
        // The name of a WAL file begins with its timeline. The column `synced` exists from version 17 on.
        let query = format!(
            "SELECT CASE WHEN pg_is_in_recovery() THEN '0' ELSE left(pg_walfile_name(pg_current_wal_lsn()), 8) END, \
                 confirmed_flush_lsn, pg_last_wal_replay_lsn() - restart_lsn \
             FROM (SELECT) AS server LEFT JOIN pg_replication_slots s ON slot_name = {} AND {IS_OURS} \
                 AND pg_is_in_recovery() AND to_jsonb(s) ->> 'synced' IS DISTINCT FROM 'true'",
            literal(&self.config.slot)
        );
        let row = connection.one(&query).await?;
        let timeline = u32::from_str_radix(text_at(&row, 0), 16).map_err(|_| unexpected())?;
        // Tools such as Patroni keep a copy of the slot on each standby, but they also advance it.
        let promotion = self.history.forks.values().max();
        let is_stale = value_at::<Lsn>(&row, 1).is_ok_and(|confirmed| Some(&confirmed) <= promotion);
        Ok(OtherServer {
            name: self.address.servers[server].to_string(),
            is_later_primary: timeline > self.history.timeline,
            stale_slot_bytes: value_at(&row, 2).ok().filter(|_| is_stale),
        })
    }
}
