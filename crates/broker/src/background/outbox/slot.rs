//! Changes the slot after the relay has streamed from it.

use crate::outbox_database::{Call, DatabaseError, Queries};
use std::time::Duration;
use tokio::time::sleep;

/// The server takes a moment to notice that our own connection has left the slot.
const SLOT_RELEASE_PAUSES_MS: [u64; 4] = [20, 100, 500, 2000];

pub(super) async fn drop_slot(queries: &mut dyn Queries) -> Result<(), DatabaseError> {
    when_slot_is_free(queries, |queries| queries.drop_slot()).await
}

pub(super) async fn when_slot_is_free(
    queries: &mut dyn Queries,
    call: impl for<'a> Fn(&'a mut dyn Queries) -> Call<'a, ()>,
) -> Result<(), DatabaseError> {
    for pause in SLOT_RELEASE_PAUSES_MS {
        match call(queries).await {
            Err(DatabaseError::Busy(_)) => sleep(Duration::from_millis(pause)).await,
            outcome => return outcome,
        }
    }
    call(queries).await
}
