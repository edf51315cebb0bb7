//! The listeners with TLS or SASL. The plaintext listener stays, for the wait for the start and to create ACLs.

use ottla_harness::access::{self, AUTHORIZER, Operation, Pattern, Resource};
use ottla_harness::certificates::Authority;
use ottla_harness::launch::Node;

const USER: &str = "bench";
const PASSWORD: &str = "bench-secret";
const ACL_COUNT: usize = 1000;

/// Adds TLS without authentication of clients. Returns the address for the load program.
pub(super) fn add_tls(node: &mut Node) -> Result<String, String> {
    let authority = Authority::create(&node.data().with_file_name("tls"))?;
    node.set([
        ("ssl.keystore.type", "PEM"),
        ("ssl.keystore.location", &authority.issue("broker.pem", "broker")?),
    ]);
    Ok(format!("tls:{}@127.0.0.1:{}", authority.certificate(), node.listen("SSL", "SSL")?))
}

/// Adds SASL without encryption, for a user with the rights of [`create_acls`]. Returns the address for the load.
pub(super) fn add_sasl(node: &mut Node) -> Result<String, String> {
    node.set([
        ("sasl.enabled.mechanisms", "PLAIN"),
        ("listener.name.sasl_plaintext.plain.sasl.jaas.config", &access::plain_user(USER, PASSWORD)),
        ("authorizer.class.name", AUTHORIZER),
        ("super.users", "User:ANONYMOUS"),
    ]);
    Ok(format!("sasl:{USER}:{PASSWORD}@127.0.0.1:{}", node.listen("SASL_PLAINTEXT", "SASL_PLAINTEXT")?))
}

/// Gives the user the topics of the load. The remaining ACLs are for other users and topics.
pub(super) fn create_acls(node: &Node) -> Result<(), String> {
    let allow = |user: &str, pattern, topic: &str| {
        access::allow(user, Operation::All, Resource::Topic, pattern, topic)
    };
    let others = (1..ACL_COUNT).map(|number| {
        let pattern = if number % 2 == 0 { Pattern::Literal } else { Pattern::Prefixed };
        allow(&format!("user-{number}"), pattern, &format!("topic-{number}"))
    });
    access::create_acls(node.address(), others.chain([allow(USER, Pattern::Prefixed, "load-")]).collect())
}
