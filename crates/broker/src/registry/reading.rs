//! Reads the state of the registry. No result shows what a crash could undo, and long lists are read in pieces.

use super::Registry;
use super::terms::{RegistryCode, RegistryError};
use crate::host::HostError;
use crate::timing::LEADER_TIMEOUT;
use ottla_core::Shard;
use ottla_core::registry::{Piece, Schemas};
use std::sync::Arc;

impl Registry {
    /// Looks at the state after all changes that any node has answered. Returns when what it saw is durable.
    pub(super) async fn read_shard<R: Send + 'static>(
        &self,
        look: impl FnOnce(&Shard) -> R + Send + 'static,
    ) -> Result<R, RegistryError> {
        if !self.is_settled {
            return self.ctx.host.peek(|shard, _, _| look(shard)).await.map_err(|gone| self.gone(gone));
        }
        let read = self.ctx.host.read_catalog(|shard, _| look(shard));
        if !self.ctx.is_replica() {
            return Ok(read.await?);
        }
        let read = tokio::time::timeout(LEADER_TIMEOUT, read).await;
        let read =
            read.map_err(|_| RegistryCode::NoLeader.because("this node cannot reach a leader; try again"));
        read?.map_err(|gone| self.gone(gone))
    }

    /// As [`Registry::read_shard`], for the registry alone.
    pub(super) async fn read<R: Send + 'static>(
        &self,
        look: impl FnOnce(&Schemas) -> R + Send + 'static,
    ) -> Result<R, RegistryError> {
        self.read_shard(|shard| look(shard.registry())).await
    }

    /// Looks at the state of this node at once. A read or a command must follow before a client sees the result.
    pub(super) async fn peek<R: Send + 'static>(
        &self,
        look: impl FnOnce(&Schemas) -> R + Send + 'static,
    ) -> Result<R, RegistryError> {
        self.ctx.host.peek(|shard, _, _| look(shard.registry())).await.map_err(|gone| self.gone(gone))
    }

    /// Waits until all that was peeked at is durable. A replica has nothing else.
    pub(super) async fn settle(&self) -> Result<(), RegistryError> {
        if self.ctx.is_replica() { Ok(()) } else { self.read(|_| ()).await }
    }

    /// Reads a list. `piece` gives the rows after a row.
    pub(super) async fn scan<T: Send + 'static>(
        &self,
        piece: impl Fn(&Schemas, Option<&T>) -> Piece<T> + Send + Sync + 'static,
    ) -> Result<Vec<T>, RegistryError> {
        let piece = Arc::new(piece);
        let first = Arc::clone(&piece);
        let Piece { mut rows, mut last } = self.read(move |schemas| first(schemas, None)).await?;
        if last.is_none() {
            return Ok(rows);
        }
        while let Some(after) = last {
            tokio::task::yield_now().await;
            let piece = Arc::clone(&piece);
            let next = self.peek(move |schemas| piece(schemas, Some(&after))).await?;
            rows.extend(next.rows);
            last = next.last;
        }
        self.settle().await.map(|()| rows)
    }

    pub(super) fn gone(&self, gone: HostError) -> RegistryError {
        if self.ctx.is_replica() {
            RegistryCode::NoLeader
                .because("this node is changing roles in the cluster, or shutting down; try again")
        } else {
            gone.into()
        }
    }
}
