//! A node that is about to stop sends its consumers to other nodes (decision 73).

use super::zones;
use crate::context::Context;
use crate::fetch::reading::PartitionRead;
use crate::fetch::redirects::{DrainStep, Routing};
use crate::host::HostError;
use crate::session::Session;
use tokio::time::Instant;

/// Decides for each read whether this node still serves it.
pub(super) async fn route(
    ctx: &Context,
    session: &Session,
    rack: &str,
    reads: &[PartitionRead],
) -> Result<Vec<Routing>, HostError> {
    let may_have_been_redirected =
        !rack.is_empty() && ctx.given_settings.rack().is_some() && ctx.given_settings.redirects_consumers();
    let step = session.redirects.lock().drain(Instant::now());
    Ok(match step {
        DrainStep::Warn => vec![Routing::Refresh; reads.len()],
        DrainStep::Redirect if may_have_been_redirected => {
            let leaders = zones::candidates(ctx, &ctx.brokers(session), reads, |placement, partition| {
                Some(placement.leader(partition)).filter(|id| ![-1, ctx.node_id].contains(id))
            })
            .await?;
            leaders
                .iter()
                .map(|leader| leader.map_or(Routing::Serve, |one| Routing::Redirect(one.node)))
                .collect()
        }
        DrainStep::Redirect | DrainStep::Serve => vec![Routing::Serve; reads.len()],
    })
}
