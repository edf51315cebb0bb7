//! Announces a transaction of version 1 to replicas, so that its first step need not wait for the log (T-306).

use crate::context::Context;
use ottla_core::transactions::{TransactionCheck, TransactionClaim, TransactionCommand};

/// Call this before a step that may begin a transaction. If the announcement fails, the step waits for the log.
pub(crate) async fn announce_if_first(ctx: &Context, claim: &TransactionClaim) {
    if ctx.announcer.has_audience()
        && claim.check == TransactionCheck::Add
        && ctx.host.settings().early_acks.has_permit(&claim.transactional_id)
    {
        Box::pin(announce(ctx, claim.clone())).await;
    }
}

async fn announce(ctx: &Context, claim: TransactionClaim) -> Option<()> {
    let mut random = [0; 8];
    ctx.randomness.fill(&mut random).ok()?;
    let tag = u64::from_le_bytes(random);
    let announcement = ctx.host.peek(move |shard, _, _| shard.transactions().announcement_for(&claim, tag));
    let announcement = announcement.await.ok()??;
    let is_complete = ctx.announcer.announce(&announcement).await?;
    ctx.host.notify(TransactionCommand::Announced { announcement, is_complete });
    Some(())
}
