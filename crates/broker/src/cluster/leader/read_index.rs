//! Reports to a replica how far the log is durable.

use super::Leader;
use crate::peers::network::PeerStream;
use crate::peers::news::Subscription;
use crate::peers::requests::PeerRequest;
use std::convert::Infallible;
use std::io;
use std::time::Duration;
use tokio::time::timeout;

impl Leader {
    /// Reports the durable end of the log, for as long as requests arrive within `silence`.
    pub(super) async fn serve_fetches(
        &self,
        mut stream: PeerStream,
        mut request: PeerRequest,
        silence: Duration,
    ) -> io::Result<Infallible> {
        let host = &self.context.host;
        let log = &self.context.reader;
        let mut subscription = Subscription::default();
        loop {
            subscription.update(&request.decode()?);
            let Subscription { known, wait, .. } = subscription;
            if wait.is_zero() {
                // This returns only while the lease is held, so no other leader has acknowledged anything (C-16).
                host.confirm_leadership().await.map_err(io::Error::other)?;
            } else {
                let watch =
                    host.peek(|_, _, watchers| watchers.watch_log()).await.map_err(io::Error::other)?;
                if log.durable() <= known {
                    let _ = timeout(wait, watch.advanced()).await;
                }
            }
            request.respond(&mut stream, &subscription.response(log)).await?;
            request = timeout(silence, PeerRequest::read(&mut stream)).await??;
        }
    }
}
