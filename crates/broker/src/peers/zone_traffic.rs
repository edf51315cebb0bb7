//! Counts the bytes that a replica exchanges with a leader in another zone, before encryption.

use crate::host::Host;
use ottla_types::record::{Node, NodeAddress};
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// The meter of a node that knows its zone.
#[derive(Clone, Debug)]
pub(crate) struct ZoneMeter {
    pub(crate) host: Host,
    pub(crate) zone: String,
}

impl ZoneMeter {
    /// Whether this is the address of the leader, and the leader names another zone.
    pub(super) fn crosses_zones(&self, address: &NodeAddress) -> bool {
        let is_elsewhere = |node: &Node| node.zone.as_ref().is_some_and(|zone| *zone != self.zone);
        self.host
            .cluster()
            .nodes()
            .borrow()
            .iter()
            .any(|node| node.internal.as_ref() == Some(address) && is_elsewhere(node))
    }

    pub(super) fn count<S>(&self, stream: S) -> CountedStream<S> {
        CountedStream { stream, host: self.host.clone() }
    }
}

pub(super) struct CountedStream<S> {
    stream: S,
    host: Host,
}

impl<S: AsyncRead + Unpin> AsyncRead for CountedStream<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        let poll = Pin::new(&mut self.stream).poll_read(cx, buffer);
        self.host.metrics().cross_zone.from_leader.add((buffer.filled().len() - before) as u64);
        poll
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for CountedStream<S> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let poll = Pin::new(&mut self.stream).poll_write(cx, bytes);
        if let Poll::Ready(Ok(written)) = poll {
            self.host.metrics().cross_zone.to_leader.add(written as u64);
        }
        poll
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}
