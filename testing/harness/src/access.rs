//! Users and ACLs for the brokers that xtask starts.

use ottla_client::BlockingConnection;
use ottla_wire::messages::CreateAclsRequest;
use ottla_wire::messages::create_acls_request::AclCreation;
use std::net::SocketAddr;
use std::time::Duration;

/// The value of `authorizer.class.name` that enables ACLs.
pub const AUTHORIZER: &str = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";

/// Resource types, with their numbers in the protocol.
#[derive(Clone, Copy)]
#[expect(missing_docs, reason = "the names are Kafka's")]
pub enum Resource {
    Topic = 2,
    Group = 3,
    Cluster = 4,
    TransactionalId = 5,
}

/// Pattern types, with their numbers in the protocol.
#[derive(Clone, Copy)]
#[expect(missing_docs, reason = "the names are Kafka's")]
pub enum Pattern {
    Literal = 3,
    Prefixed = 4,
}

/// Operations, with their numbers in the protocol.
#[derive(Clone, Copy)]
#[expect(missing_docs, reason = "the names are Kafka's")]
pub enum Operation {
    All = 2,
    Read = 3,
}

/// The value of `sasl.jaas.config` for a broker with one user of PLAIN.
pub fn plain_user(user: &str, password: &str) -> String {
    format!("org.apache.kafka.common.security.plain.PlainLoginModule required user_{user}=\"{password}\";")
}

/// An ACL that allows a user an operation from any host.
pub fn allow(
    user: &str,
    operation: Operation,
    resource: Resource,
    pattern: Pattern,
    name: &str,
) -> AclCreation {
    const ALLOW: i8 = 3;
    AclCreation {
        resource_type: resource as i8,
        resource_name: name.into(),
        resource_pattern_type: pattern as i8,
        principal: format!("User:{user}").as_str().into(),
        host: "*".into(),
        operation: operation as i8,
        permission_type: ALLOW,
        ..Default::default()
    }
}

/// Creates ACLs through the plaintext listener of a broker on which `User:ANONYMOUS` is a super user.
pub fn create_acls(broker: SocketAddr, creations: Vec<AclCreation>) -> Result<(), String> {
    let request = CreateAclsRequest { creations, ..Default::default() };
    let response = BlockingConnection::open(broker, "xtask", Duration::from_secs(30))
        .and_then(|mut connection| connection.call(&request, 3))
        .map_err(|e| format!("CreateAcls: {e}"))?;
    match response.results.iter().find(|result| result.error_code != 0) {
        Some(result) => Err(format!("CreateAcls answered error {}", result.error_code)),
        None => Ok(()),
    }
}
