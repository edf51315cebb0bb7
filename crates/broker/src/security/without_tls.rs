//! Takes the place of the modules of TLS and OAUTHBEARER in a build without the feature `tls`.
//!
//! A listener that needs them is refused at start. The types have no values, so no connection can reach their methods.

const MISSING: &str = "TLS and OAUTHBEARER need the cargo feature `tls`";

pub(crate) mod tls {
    use crate::security::protocol::SecurityProtocol;
    use ottla_core::config::Settings;
    use std::collections::BTreeMap;

    /// A listener has TLS, and this build has not.
    #[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
    #[error("listener {listener}: {}", super::MISSING)]
    pub struct TlsError {
        listener: String,
    }

    #[derive(Debug)]
    pub(crate) enum Tls {}

    pub(crate) type TlsStores = std::convert::Infallible;

    impl Tls {
        pub(crate) fn load(_: &Settings, listener: &str, _: SecurityProtocol) -> Result<Tls, TlsError> {
            Err(TlsError { listener: listener.to_owned() })
        }

        pub(crate) fn expiry(&self) -> Option<i64> {
            match *self {}
        }

        pub(crate) fn has_store_key(&self, _: &str) -> bool {
            match *self {}
        }

        pub(crate) fn prepare(
            &self,
            _: &Settings,
            _: &BTreeMap<String, String>,
        ) -> Result<TlsStores, TlsError> {
            match *self {}
        }

        pub(crate) fn install(&self, _: TlsStores) {
            match *self {}
        }

        pub(crate) fn reload(&self, _: bool) {
            match *self {}
        }
    }
}

pub(crate) mod handshake {
    use super::tls::Tls;
    use std::io;
    use std::sync::Arc;

    pub(crate) type TlsHandshakes = Arc<Tls>;

    #[derive(Debug)]
    pub(crate) enum HandshakeThread {}

    impl HandshakeThread {
        pub(crate) fn start() -> io::Result<HandshakeThread> {
            Err(io::Error::other(super::MISSING))
        }

        pub(crate) fn handshakes(&self, _: Arc<Tls>) -> TlsHandshakes {
            match *self {}
        }
    }
}

pub(crate) mod password_encoder {
    pub(crate) fn encode(_: &ottla_core::config::Settings, _: &str, _: &str) -> Result<String, String> {
        Err(super::MISSING.to_owned())
    }
}

pub(crate) mod oauth {
    #[derive(Debug)]
    pub(crate) enum TokenJudge {}

    pub(crate) struct Claims {
        pub(crate) subject: String,
        pub(crate) expires: f64,
    }

    impl TokenJudge {
        pub(crate) fn of(_: &ottla_core::config::Settings, _: &str, _: bool) -> Result<TokenJudge, String> {
            Err(super::MISSING.to_owned())
        }

        pub(crate) fn judge(&self, _: &str, _: f64) -> Result<Claims, String> {
            match *self {}
        }
    }
}

pub(crate) mod peer_tls {
    use std::io;
    use tokio::net::TcpStream;

    /// The key with which the nodes of a cluster authenticate each other.
    #[derive(Clone, Debug)]
    pub(crate) struct TlsKey(std::convert::Infallible);

    impl TlsKey {
        /// # Errors
        /// The build lacks the feature `tls`.
        pub(crate) fn new(_: &[u8; 32]) -> io::Result<TlsKey> {
            Err(io::Error::other("a cluster needs the cargo feature `tls`"))
        }

        pub(crate) fn digest(&self, _: &str) -> String {
            match self.0 {}
        }

        pub(crate) async fn connect(&self, _: TcpStream) -> io::Result<TcpStream> {
            match self.0 {}
        }

        pub(crate) async fn accept(&self, _: TcpStream) -> io::Result<TcpStream> {
            match self.0 {}
        }
    }
}
