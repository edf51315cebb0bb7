//! The listeners with TLS or SASL that `bench data --tls` measures. Each broker also has a plaintext listener, on which
//! xtask waits for its start and creates ACLs.

use crate::access::{self, AUTHORIZER, Operation, Pattern, Resource};
use crate::certificates::Authority;
use crate::process;
use std::path::Path;

const USER: &str = "bench";
const PASSWORD: &str = "bench-secret";
/// The number of ACLs of the broker with SASL.
pub(super) const ACL_COUNT: usize = 1000;

/// A listener and the broker settings that it needs.
pub(super) struct Listener {
    pub(super) protocol: &'static str,
    pub(super) port: u16,
    /// The address for the load program, with the prefix that selects TLS or SASL.
    pub(super) address: String,
    pub(super) settings: Vec<(&'static str, String)>,
}

impl Listener {
    /// TLS without authentication of clients. The certificates are written to the folder.
    pub(super) fn tls(folder: &Path) -> Result<Listener, String> {
        let (authority, port) = (Authority::create(folder)?, process::free_port()?);
        let settings = vec![
            ("ssl.keystore.type", "PEM".to_owned()),
            ("ssl.keystore.location", authority.issue("broker.pem", "broker")?),
        ];
        let address = format!("tls:{}@127.0.0.1:{port}", authority.certificate());
        Ok(Listener { protocol: "SSL", port, address, settings })
    }

    /// SASL without encryption, for a user who has only the rights of [`create_acls`].
    pub(super) fn sasl() -> Result<Listener, String> {
        let port = process::free_port()?;
        let settings = vec![
            ("sasl.enabled.mechanisms", "PLAIN".to_owned()),
            ("listener.name.sasl_plaintext.plain.sasl.jaas.config", access::plain_user(USER, PASSWORD)),
            ("authorizer.class.name", AUTHORIZER.to_owned()),
            ("super.users", "User:ANONYMOUS".to_owned()),
        ];
        let address = format!("sasl:{USER}:{PASSWORD}@127.0.0.1:{port}");
        Ok(Listener { protocol: "SASL_PLAINTEXT", port, address, settings })
    }

    /// The arguments to add to `ottla serve`.
    pub(super) fn ottla_arguments(&self, plain_port: u16) -> Vec<String> {
        let Listener { protocol, port, settings, .. } = self;
        let listeners =
            ("listeners", format!("PLAINTEXT://127.0.0.1:{plain_port},{protocol}://127.0.0.1:{port}"));
        settings.iter().chain([&listeners]).map(|(name, value)| format!("--set={name}={value}")).collect()
    }
}

/// Gives the user the topics of the load. The remaining ACLs are for other users and topics.
pub(super) fn create_acls(plain_port: u16) -> Result<(), String> {
    let allow = |user: &str, pattern, topic: &str| {
        access::allow(user, Operation::All, Resource::Topic, pattern, topic)
    };
    let others = (1..ACL_COUNT).map(|number| {
        let pattern = if number % 2 == 0 { Pattern::Literal } else { Pattern::Prefixed };
        allow(&format!("user-{number}"), pattern, &format!("topic-{number}"))
    });
    access::create_acls(plain_port, others.chain([allow(USER, Pattern::Prefixed, "load-")]).collect())
}
