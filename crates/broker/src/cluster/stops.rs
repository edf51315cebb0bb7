//! The leader tells its replicas which nodes are about to stop, and when it hands over the log (decision 73).
//!
//! Each replica keeps a request waiting at the leader, which responds when it has a new announcement. The replica acts
//! on it, and confirms that with its next request.

use crate::host::Host;
use crate::peers::forwarding::LeaderRoute;
use crate::peers::network::PeerStream;
use crate::peers::requests::{self, PeerRequest, call_private, in_time};
use crate::peers::service::PrivateService;
use crate::timing::{ANNOUNCEMENT_WAIT, STOP_STEP_TIMEOUT};
use ottla_sync::Mutex;
use ottla_types::record::NodeAddress;
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::io;
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::timeout;

#[derive(Clone, PartialEq, prost::Message)]
struct StopsRequest {
    /// The number of the last announcement that the replica has acted on.
    #[prost(uint64, optional, tag = "1")]
    confirmed: Option<u64>,
    /// The replica's id if it is about to stop. The response then comes when the other replicas know.
    #[prost(int32, optional, tag = "2")]
    stopping: Option<i32>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct Announcement {
    #[prost(uint64, tag = "1")]
    number: u64,
    /// The ids of the nodes that are about to stop.
    #[prost(int32, repeated, tag = "2")]
    stopping: Vec<i32>,
    #[prost(bool, tag = "3")]
    is_handing_over: bool,
}

/// The leader's side.
#[derive(Debug, Default)]
pub(super) struct StopAnnouncer {
    state: Mutex<AnnouncerState>,
    changed: Notify,
}

#[derive(Debug, Default)]
struct AnnouncerState {
    number: u64,
    is_handing_over: bool,
    /// What each replica has confirmed, by the number of its connection.
    confirmed: BTreeMap<u64, Option<u64>>,
}

impl StopAnnouncer {
    /// Returns when no node sends clients to node `id` any more.
    pub(super) async fn announce_stop(&self, host: &Host, id: i32) {
        host.cluster().shares.add_stopping(id);
        self.announce().await;
    }

    /// Returns when the replicas have no forwarded write in flight, and hold back further ones.
    pub(super) async fn announce_handover(&self) {
        self.state.lock().is_handing_over = true;
        self.announce().await;
    }

    async fn announce(&self) {
        self.update(|state| state.number += 1);
        let number = Some(self.state.lock().number);
        self.wait_until(STOP_STEP_TIMEOUT, |state| state.confirmed.values().all(|one| *one >= number)).await;
    }

    pub(super) async fn serve(
        &self,
        host: &Host,
        stream: PeerStream,
        request: PeerRequest,
        connection: u64,
    ) -> io::Result<Infallible> {
        let outcome = self.respond_to_all(host, stream, request, connection).await;
        self.update(|state| _ = state.confirmed.remove(&connection));
        outcome
    }

    async fn respond_to_all(
        &self,
        host: &Host,
        mut stream: PeerStream,
        mut request: PeerRequest,
        connection: u64,
    ) -> io::Result<Infallible> {
        loop {
            let StopsRequest { confirmed, stopping } = request.decode_private()?;
            if let Some(id) = stopping {
                self.announce_stop(host, id).await;
            } else {
                self.update(|state| _ = state.confirmed.insert(connection, confirmed));
                self.wait_until(ANNOUNCEMENT_WAIT, |state| Some(state.number) != confirmed).await;
            }
            request.respond_private(&mut stream, &self.current(host)).await?;
            request = in_time(PeerRequest::read(&mut stream)).await?;
        }
    }

    fn current(&self, host: &Host) -> Announcement {
        // The number is read first, so that a replica never confirms more than it has been told.
        let AnnouncerState { number, is_handing_over, .. } = *self.state.lock();
        Announcement { number, is_handing_over, stopping: host.cluster().shares.stopping() }
    }

    fn update(&self, change: impl FnOnce(&mut AnnouncerState)) {
        change(&mut self.state.lock());
        self.changed.notify_waiters();
    }

    async fn wait_until(&self, limit: Duration, holds: impl Fn(&AnnouncerState) -> bool) {
        let waiting = async {
            loop {
                // Created before the check, so that it misses no notification.
                let changed = self.changed.notified();
                if holds(&self.state.lock()) {
                    return;
                }
                changed.await;
            }
        };
        timeout(limit, waiting).await.unwrap_or_default();
    }
}

/// On a replica: acts on the leader's announcements until the connection ends.
pub(super) async fn follow(host: &Host, route: &LeaderRoute, leader: &NodeAddress) -> io::Result<Infallible> {
    let mut stream = requests::connect(&route.key, leader).await?;
    let mut request = StopsRequest::default();
    loop {
        let announcement: Announcement = call_private(&mut stream, PrivateService::Stops, &request).await?;
        host.cluster().shares.set_stopping(&announcement.stopping);
        if announcement.is_handing_over {
            route.hold.begin(leader).await;
        } else {
            route.hold.release();
        }
        request.confirmed = Some(announcement.number);
    }
}

/// On a replica: has the leader announce that this node is about to stop.
pub(super) async fn report_stop(host: &Host, route: &LeaderRoute, id: i32) -> io::Result<()> {
    let leader = requests::leader_address(&route.nodes.borrow()).ok_or(io::ErrorKind::NotConnected)?;
    let call = async {
        let mut stream = requests::connect(&route.key, &leader).await?;
        let request = StopsRequest { stopping: Some(id), ..StopsRequest::default() };
        call_private(&mut stream, PrivateService::Stops, &request).await
    };
    let announcement: Announcement = timeout(STOP_STEP_TIMEOUT * 3 / 2, call).await??;
    host.cluster().shares.set_stopping(&announcement.stopping);
    Ok(())
}
