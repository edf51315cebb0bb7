//! Lets the next leader recall this process as its witness while the node is between two roles (T-308).

use ottla_broker::{ClusterKey, PeerListener, WitnessMemory, serve_recalls};
use std::io;
use std::net::TcpListener;
use tokio::runtime::Runtime;

/// Serves the internal port until it is dropped. It has a runtime of its own, because each role ends the node's.
pub(super) struct RecallResponder(Option<Runtime>);

impl RecallResponder {
    pub(super) fn start(
        key: ClusterKey,
        memory: WitnessMemory,
        socket: &TcpListener,
    ) -> io::Result<RecallResponder> {
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(1)
            .thread_name("ottla-net")
            .enable_all()
            .build()?;
        let (handle, responder) = (runtime.handle().clone(), RecallResponder(Some(runtime)));
        let _entered = handle.enter();
        let mut listener = PeerListener::from(tokio::net::TcpListener::from_std(socket.try_clone()?)?);
        handle.spawn(async move { match serve_recalls(&key, &memory, &mut listener).await {} });
        Ok(responder)
    }
}

impl Drop for RecallResponder {
    fn drop(&mut self) {
        // The caller may be inside another runtime, where it must not wait.
        self.0.take().into_iter().for_each(Runtime::shutdown_background);
    }
}
