//! Requests between nodes. They are Kafka's own messages, so the codec and the microscope know them.

use super::network::PeerListener;
use super::network::{ClusterKey, PeerStream};
use super::service::{PrivateService, Service};
use crate::timing::HEARTBEAT;
use crate::timing::PEER_TIMEOUT;
use bytes::{BufMut, Bytes, BytesMut};
use ottla_types::record::{Node, NodeAddress};
use ottla_wire::frame::{self, Frame, RequestHeader};
use ottla_wire::messages::{EnvelopeRequest, EnvelopeResponse};
use ottla_wire::{Message, Reader, Request, Response, Text};
use std::convert::Infallible;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt};
use tokio::sync::{Notify, watch};
use tokio::task::JoinSet;
use tokio::time::sleep;

/// Bytes of the length prefix of a frame.
const PREFIX: usize = 4;
/// The largest frame, in bytes. The largest real ones are jobs, with some tens of bytes for each batch of the tail.
const MAX_FRAME_BYTES: u32 = 512 << 20;
/// The maximum memory to allocate for a frame before its bytes arrive.
const FIRST_BUFFER_BYTES: usize = 1 << 20;

/// The internal address of the leader that the log names.
pub(crate) fn leader_address(nodes: &[Node]) -> Option<NodeAddress> {
    nodes.iter().find_map(|node| node.internal.clone())
}

/// The live nodes that the log names. A `watch` wakes its waiters in a random order. This wakes them in the order in
/// which they began to wait, so that a simulation can be repeated.
#[derive(Clone, Debug)]
pub(crate) struct LiveNodes {
    nodes: watch::Receiver<Vec<Node>>,
    changed: Arc<Notify>,
}

impl LiveNodes {
    /// Also returns the task that wakes the waiters.
    pub(crate) fn new(mut nodes: watch::Receiver<Vec<Node>>) -> (LiveNodes, impl Future<Output = ()>) {
        let live = LiveNodes { nodes: nodes.clone(), changed: Arc::default() };
        let changed = Arc::clone(&live.changed);
        let task = async move {
            while nodes.changed().await.is_ok() {
                changed.notify_waiters();
            }
        };
        (live, task)
    }

    pub(crate) fn borrow(&self) -> watch::Ref<'_, Vec<Node>> {
        self.nodes.borrow()
    }
}

/// Waits until the log names another leader, and returns that as an error.
pub(crate) async fn leader_change(nodes: LiveNodes, leader: &NodeAddress) -> io::Error {
    loop {
        // Create the future before the check, because it receives every notification sent after its creation.
        let changed = nodes.changed.notified();
        if leader_address(&nodes.borrow()).as_ref() != Some(leader) {
            return io::Error::other("another node has taken over");
        }
        changed.await;
    }
}

/// Limits work to [`PEER_TIMEOUT`].
pub(crate) async fn in_time<T>(work: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    tokio::time::timeout(PEER_TIMEOUT, work).await?
}

pub(crate) async fn connect(key: &ClusterKey, address: &NodeAddress) -> io::Result<PeerStream> {
    in_time(key.connect(address)).await
}

/// Reads a frame, with its length prefix.
async fn read_frame(source: &mut (impl AsyncRead + Unpin)) -> io::Result<Bytes> {
    let len = source.read_u32().await?;
    read_frame_of(source, len).await
}

/// As [`read_frame`], when the length prefix has been read.
pub(crate) async fn read_frame_of(source: &mut (impl AsyncRead + Unpin), len: u32) -> io::Result<Bytes> {
    if len > MAX_FRAME_BYTES {
        let why = format!("a node sent a frame of {len} bytes, but the limit is {MAX_FRAME_BYTES}");
        return Err(io::Error::new(io::ErrorKind::InvalidData, why));
    }
    let mut frame = BytesMut::with_capacity(PREFIX + FIRST_BUFFER_BYTES.min(len as usize));
    frame.put_u32(len);
    let mut body = source.take(len.into());
    while body.limit() > 0 {
        if body.read_buf(&mut frame).await? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
    }
    Ok(frame.freeze())
}

async fn write_frame(stream: &mut PeerStream, frame: Frame) -> io::Result<()> {
    stream.write_all(&frame.to_bytes()).await?;
    stream.flush().await
}

/// Sends a request and reads its response.
pub(crate) async fn call<R: Request>(
    stream: &mut PeerStream,
    client_id: Option<&Text>,
    request: &R,
    version: i16,
) -> io::Result<R::Response> {
    call_within(stream, client_id, request, version, PEER_TIMEOUT).await
}

async fn call_within<R: Request>(
    stream: &mut PeerStream,
    client_id: Option<&Text>,
    request: &R,
    version: i16,
    timeout: Duration,
) -> io::Result<R::Response> {
    write_frame(stream, frame::request(0, client_id, request, version).map_err(io::Error::other)?).await?;
    let response = tokio::time::timeout(timeout, read_frame(stream)).await??.slice(PREFIX..);
    let (_, mut body) = frame::read_response_header(&response, R::KEY, version).map_err(io::Error::other)?;
    R::Response::decode(&mut body, version).map_err(io::Error::other)
}

/// Sends a private message in an Envelope whose client id is the name of the service, and reads the response.
pub(crate) async fn call_private<R: prost::Message + Default>(
    stream: &mut PeerStream,
    service: PrivateService,
    message: &impl prost::Message,
) -> io::Result<R> {
    call_private_within(stream, service, message, PEER_TIMEOUT).await
}

/// As [`call_private`], for a response that may take up to `timeout`.
pub(crate) async fn call_private_within<R: prost::Message + Default>(
    stream: &mut PeerStream,
    service: PrivateService,
    message: &impl prost::Message,
    timeout: Duration,
) -> io::Result<R> {
    let request = EnvelopeRequest { request_data: message.encode_to_vec().into(), ..Default::default() };
    let response =
        call_within(stream, Some(&Text::from_static(service.name())), &request, 0, timeout).await?;
    R::decode(response.response_data.unwrap_or_default()).map_err(io::Error::other)
}

/// A request of another node, whose body is not decoded yet.
pub(crate) struct PeerRequest {
    pub(crate) header: RequestHeader,
    body: Reader,
}

impl PeerRequest {
    pub(crate) async fn read(stream: &mut PeerStream) -> io::Result<PeerRequest> {
        let frame = read_frame(stream).await?.slice(PREFIX..);
        let (header, body) = frame::read_request_header(&frame).map_err(io::Error::other)?;
        Ok(PeerRequest { header, body })
    }

    /// The service that this request selects, if it is the first of its connection.
    pub(crate) fn service(&self) -> io::Result<Service> {
        Service::select(self.header.api_key, self.header.client_id.as_deref().unwrap_or_default())
    }

    pub(crate) fn decode<R: Request>(&mut self) -> io::Result<R> {
        if self.header.api_key != R::KEY {
            return Err(io::Error::other(format!("{} was sent instead of {}", self.header.api_key, R::KEY)));
        }
        R::decode(&mut self.body, self.header.api_version).map_err(io::Error::other)
    }

    /// The message of [`call_private`].
    pub(crate) fn decode_private<M: prost::Message + Default>(&mut self) -> io::Result<M> {
        M::decode(self.decode::<EnvelopeRequest>()?.request_data).map_err(io::Error::other)
    }

    pub(crate) async fn respond_private(
        &self,
        stream: &mut PeerStream,
        message: &impl prost::Message,
    ) -> io::Result<()> {
        let response =
            EnvelopeResponse { response_data: Some(message.encode_to_vec().into()), ..Default::default() };
        in_time(self.respond(stream, &response)).await
    }

    pub(crate) async fn respond(&self, stream: &mut PeerStream, response: &impl Response) -> io::Result<()> {
        let frame = frame::response(self.header.correlation_id, response, self.header.api_version);
        write_frame(stream, frame.map_err(io::Error::other)?).await
    }
}

/// Accepts other nodes on behalf of a node that does not lead, and serves the first request of each connection.
pub(crate) async fn serve_each<F: Future<Output = io::Result<()>> + Send>(
    key: &ClusterKey,
    listener: &mut PeerListener,
    serve: impl Fn(PeerStream, PeerRequest) -> F + Clone + Send + 'static,
) -> Infallible {
    const MAX_CONNECTIONS: usize = 64;
    let mut connections = JoinSet::new();
    loop {
        let Ok(socket) = listener.accept().await else {
            // The process may have no file descriptor left.
            sleep(HEARTBEAT).await;
            continue;
        };
        while connections.try_join_next().is_some() {}
        if connections.len() == MAX_CONNECTIONS {
            continue;
        }
        let (key, serve) = (key.clone(), serve.clone());
        connections.spawn(in_time(async move {
            let mut stream = key.accept(socket).await?;
            let request = PeerRequest::read(&mut stream).await?;
            serve(stream, request).await
        }));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_frame_is_read_whole_or_refused() {
        let frame = [&(3_u32 << 20).to_be_bytes()[..], &vec![7; 3 << 20]].concat();
        let mut source = &[&frame[..], b"next"].concat()[..];
        assert!(read_frame(&mut source).await.unwrap() == frame && source == b"next");
        assert_eq!(read_frame(&mut &frame[..100]).await.unwrap_err().kind(), io::ErrorKind::UnexpectedEof);
        assert_eq!(read_frame(&mut &[0xff; 8][..]).await.unwrap_err().kind(), io::ErrorKind::InvalidData);
    }
}
