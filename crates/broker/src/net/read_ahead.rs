//! A socket beneath TLS that reads ahead. rustls asks for about 4 KiB at a time, and each read is a system call.
//!
//! A connection has a buffer only while it holds unread bytes. All connections share [`BUFFERS`] buffers; a connection
//! that gets none reads directly.

use super::reset::Reset;
use super::takeover::Relocation;
use bytes::{Buf, BytesMut};
use std::io::{self, IoSlice};
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

pub(super) const BUFFERS: usize = 64;
const BUFFER_BYTES: usize = 64 << 10;

pub(super) struct ReadAheadSocket {
    socket: TcpStream,
    reset: Reset,
    relocation: Relocation,
    buffers: Arc<Semaphore>,
    unread: Option<(BytesMut, OwnedSemaphorePermit)>,
}

impl ReadAheadSocket {
    pub(super) fn new(
        socket: TcpStream,
        reset: Reset,
        relocation: Relocation,
        buffers: Arc<Semaphore>,
    ) -> ReadAheadSocket {
        ReadAheadSocket { socket, reset, relocation, buffers, unread: None }
    }

    fn relocate(&mut self) -> io::Result<()> {
        self.relocation.apply(&mut self.socket)
    }
}

impl Drop for ReadAheadSocket {
    fn drop(&mut self) {
        self.reset.prepare_close(&self.socket);
    }
}

impl AsyncRead for ReadAheadSocket {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        into: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let (mut bytes, permit) = match self.unread.take() {
            Some(unread) => unread,
            None => {
                self.relocate()?;
                ready!(self.socket.poll_read_ready(cx))?;
                let Ok(permit) = Arc::clone(&self.buffers).try_acquire_owned() else {
                    return Pin::new(&mut self.socket).poll_read(cx, into);
                };
                let mut bytes = BytesMut::with_capacity(BUFFER_BYTES);
                ready!(pin!(self.socket.read_buf(&mut bytes)).poll(cx))?;
                (bytes, permit)
            }
        };
        let count = bytes.len().min(into.remaining());
        into.put_slice(&bytes[..count]);
        bytes.advance(count);
        self.unread = (!bytes.is_empty()).then_some((bytes, permit));
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for ReadAheadSocket {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.relocate()?;
        Pin::new(&mut self.socket).poll_write(cx, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.relocate()?;
        Pin::new(&mut self.socket).poll_write_vectored(cx, slices)
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_shutdown(cx)
    }
}
