//! The connection over which a replica hears of the transactions that begin (T-306, T-307).
//!
//! The replica's first request carries the announcements it has received so far. Each response brings new ones, and the
//! next request confirms them. A node has one such connection at a time, and none while it is the leader. So once it
//! has told a new leader what it knows, it never confirms anything to a deposed one.

use crate::context::Context;
use crate::host::Host;
use crate::peers::announcer::{LastAnnouncements, MAX_QUEUED};
use crate::peers::network::{ClusterKey, PeerStream};
use crate::peers::requests::{self, PeerRequest, in_time};
use crate::peers::service::PrivateService;
use ottla_core::transactions::{Announcement, TransactionCommand};
use ottla_sync::Mutex;
use ottla_types::record::NodeAddress;
use std::convert::Infallible;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

/// How long the leader holds a request while it has nothing to announce.
const IDLE_WAIT: Duration = Duration::from_secs(2);

#[derive(Clone, PartialEq, prost::Message)]
struct Batch {
    #[prost(message, repeated, tag = "1")]
    entries: Vec<Entry>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct Entry {
    #[prost(string, tag = "1")]
    transactional_id: String,
    #[prost(fixed64, optional, tag = "2")]
    previous: Option<u64>,
    #[prost(fixed64, tag = "3")]
    tag: u64,
}

impl Batch {
    fn new(announcements: impl IntoIterator<Item = Announcement>) -> Batch {
        let entry =
            |Announcement { transactional_id, previous, tag }| Entry { transactional_id, previous, tag };
        Batch { entries: announcements.into_iter().map(entry).collect() }
    }

    fn announcements(self) -> impl Iterator<Item = Announcement> {
        let announcement =
            |Entry { transactional_id, previous, tag }| Announcement { transactional_id, previous, tag };
        self.entries.into_iter().map(announcement)
    }

    fn recall_to(self, host: &Host) {
        self.announcements().for_each(|announcement| host.notify(TransactionCommand::Recalled(announcement)));
    }
}

/// The announcements that a node has received as a replica. They are kept across role changes until the process exits.
#[derive(Clone, Debug, Default)]
pub struct HeardAnnouncements(Arc<Mutex<LastAnnouncements>>);

impl HeardAnnouncements {
    fn all(&self) -> Batch {
        Batch::new(self.0.lock().iter().cloned())
    }

    /// Passes the announcements to this node's own host after it becomes the leader.
    pub(super) fn recall_to(&self, host: &Host) {
        self.all().recall_to(host);
    }

    /// The replica's side.
    pub(super) async fn listen(&self, key: &ClusterKey, leader: &NodeAddress) -> io::Result<Infallible> {
        let mut stream = requests::connect(key, leader).await?;
        let mut recalled = self.all();
        loop {
            let news: Batch = requests::call_private(
                &mut stream,
                PrivateService::Announcements,
                &std::mem::take(&mut recalled),
            )
            .await?;
            let mut heard = self.0.lock();
            for announcement in news.announcements() {
                heard.insert(announcement);
            }
        }
    }
}

/// The leader's side.
pub(super) async fn serve(
    context: &Context,
    mut stream: PeerStream,
    mut request: PeerRequest,
) -> io::Result<Infallible> {
    request.decode_private::<Batch>()?.recall_to(&context.host);
    let mut queue = context.announcer.subscribe();
    loop {
        let mut deliveries = Vec::new();
        if timeout(IDLE_WAIT, queue.recv_many(&mut deliveries, MAX_QUEUED)).await == Ok(0) {
            return Err(io::Error::other("the replica has not confirmed an announcement in time"));
        }
        let (announcements, confirmations): (Vec<_>, Vec<_>) = deliveries.into_iter().unzip();
        request.respond_private(&mut stream, &Batch::new(announcements)).await?;
        request = in_time(PeerRequest::read(&mut stream)).await?;
        for confirmation in confirmations {
            // The step may have stopped waiting.
            let _ = confirmation.send(());
        }
    }
}
