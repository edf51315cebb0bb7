//! The connection over which a replica gets the numbers of its data objects (C-23, C-24). Each second the replica says
//! which numbers it still needs, and the leader closes the others. When none remains, the leader reserves new ones.
//! The end of the connection closes all of them. A leader with a WAL does the same for its own objects.

use crate::host::Host;
use crate::peers::forwarding::LeaderRoute;
use crate::peers::network::PeerStream;
use crate::peers::requests::{self, PeerRequest, in_time};
use crate::peers::service::PrivateService;
use crate::peers::uploads::Uploads;
use crate::timing::HEARTBEAT;
use ottla_core::nodes::{CloseObjects, ReserveObjects};
use ottla_types::record::NodeAddress;
use std::convert::Infallible;
use std::io;
use std::ops::Range;
use std::sync::Arc;
use tokio::sync::watch;

/// In a request, the numbers that the replica still needs. In a response, new numbers, or none.
#[derive(Clone, Copy, PartialEq, prost::Message)]
struct ObjectNumbers {
    #[prost(uint64, tag = "1")]
    start: u64,
    #[prost(uint64, tag = "2")]
    end: u64,
}

impl From<Range<u64>> for ObjectNumbers {
    fn from(Range { start, end }: Range<u64>) -> ObjectNumbers {
        ObjectNumbers { start, end }
    }
}

/// Closes the numbers of a block when the connection ends.
struct OpenBlock<'a> {
    host: &'a Host,
    end: u64,
}

impl Drop for OpenBlock<'_> {
    fn drop(&mut self) {
        self.host.submit_detached(CloseObjects { remaining: self.end..self.end });
    }
}

/// The leader's side.
pub(super) async fn serve(
    host: &Host,
    mut stream: PeerStream,
    mut request: PeerRequest,
) -> io::Result<Infallible> {
    let mut block = OpenBlock { host, end: 0 };
    loop {
        let remaining = request.decode_private::<ObjectNumbers>()?.start..block.end;
        let mut reserved = 0..0;
        host.submit_detached(CloseObjects { remaining: remaining.clone() });
        if remaining.is_empty() {
            reserved = host.submit(ReserveObjects).await.map_err(io::Error::other)?.unwrap_or(0..0);
            block.end = reserved.end;
        }
        request.respond_private(&mut stream, &ObjectNumbers::from(reserved)).await?;
        request = in_time(PeerRequest::read(&mut stream)).await?;
    }
}

/// Supplies the uploads of the leader until it stops. The end of its leadership closes the remaining numbers.
pub(super) async fn keep_own_numbers(host: Host, uploads: Arc<Uploads>, mut stop: watch::Receiver<bool>) {
    let supply = async {
        let mut open = 0..0;
        loop {
            let remaining = uploads.remaining_numbers();
            if remaining != open {
                open = remaining.clone();
                host.submit_detached(CloseObjects { remaining });
            }
            if open.is_empty()
                && let Ok(Some(block)) = host.submit(ReserveObjects).await
            {
                uploads.set_block(block);
            }
            tokio::time::sleep(HEARTBEAT).await;
        }
    };
    tokio::select! {
        biased;
        _ = stop.wait_for(|stops| *stops) => {}
        () = supply => {}
    }
}

/// Takes the numbers away when the connection ends.
struct BlockInUse<'a>(&'a Uploads);

impl Drop for BlockInUse<'_> {
    fn drop(&mut self) {
        self.0.set_block(0..0);
    }
}

/// The replica's side.
pub(super) async fn keep_numbers(route: &LeaderRoute, leader: &NodeAddress) -> io::Result<Infallible> {
    let mut stream = requests::connect(&route.key, leader).await?;
    let block = BlockInUse(&route.uploads);
    loop {
        let remaining = ObjectNumbers::from(block.0.remaining_numbers());
        let ObjectNumbers { start, end } =
            requests::call_private(&mut stream, PrivateService::Objects, &remaining).await?;
        if start < end {
            block.0.set_block(start..end);
        }
        tokio::time::sleep(HEARTBEAT).await;
    }
}
