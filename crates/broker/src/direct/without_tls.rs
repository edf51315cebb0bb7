//! Takes the place of the console's TLS in a build without the feature `tls`.

use super::settings::ConsoleSettings;
use crate::context::Context;
use crate::peers::network::PeerStream;
use std::io;
use std::sync::Arc;
use tokio::net::TcpStream;

/// Has no values, because no listener has TLS.
#[derive(Debug)]
pub enum ConsoleTls {}

impl ConsoleTls {
    /// Always none.
    pub fn new(_: &Arc<Context>, _: &ConsoleSettings) -> Option<ConsoleTls> {
        None
    }

    /// # Errors
    /// None: it cannot be called.
    pub async fn accept(&self, _: TcpStream) -> io::Result<(PeerStream, Option<String>)> {
        match *self {}
    }
}
