//! An Ottla whose clients connect over TLS and authenticate: its certificates, user, ACLs and settings, and the
//! environment of the client programs. It has no super user, so a client works only if it gets the right principal.

use super::{Node, Program};
use crate::access::{self, AUTHORIZER, Operation, Pattern, Resource};
use crate::certificates::Authority;
use crate::process;
use ottla_wire::messages::create_acls_request::AclCreation;
use std::io::Write;
use std::net::SocketAddr;
use std::path::Path;
use std::process::{Command, Stdio};

pub(crate) const USER: &str = "e2e";
pub(crate) const PASSWORD: &str = "e2e-secret";

/// How clients authenticate.
#[derive(Clone, Copy)]
pub(crate) enum Credential {
    /// SASL_SSL with SCRAM-SHA-512 or PLAIN.
    Password,
    /// SSL with a client certificate (mTLS).
    Certificate,
}

/// What clients need to know of a secured broker.
pub(crate) struct Secured {
    /// The name of the broker in results.
    pub(crate) title: &'static str,
    /// The listener with TLS. Only the runner uses the plaintext listener.
    pub(crate) address: SocketAddr,
    /// The environment of a client program (e2e/README.md).
    pub(crate) environment: Vec<(&'static str, String)>,
}

/// Adds the listener with TLS to a node of Ottla. The node runs once with a super user, who creates the ACLs.
pub(crate) fn secure(node: &mut Node, credential: Credential) -> Result<Secured, String> {
    let Program::Ottla(binary) = &node.program else { return Err("only Ottla can be secured".to_owned()) };
    let authority = Authority::create(&node.folder)?;
    let mut environment = vec![("E2E_CA", authority.certificate())];
    let (title, protocol) = match credential {
        Credential::Password => {
            add_user(binary, &node.data())?;
            environment.extend([("E2E_USER", USER.to_owned()), ("E2E_PASSWORD", PASSWORD.to_owned())]);
            node.set([
                ("sasl.enabled.mechanisms", "SCRAM-SHA-512,PLAIN"),
                ("listener.name.sasl_ssl.plain.sasl.jaas.config", &access::plain_user(USER, PASSWORD)),
            ]);
            ("Ottla over SASL_SSL", "SASL_SSL")
        }
        Credential::Certificate => {
            environment.push(("E2E_KEYSTORE", authority.issue("client.pem", USER)?));
            node.set([
                ("ssl.client.auth", "required"),
                ("ssl.truststore.location", &authority.certificate()),
                ("ssl.principal.mapping.rules", "RULE:^CN=(.*)$/$1/"),
            ]);
            ("Ottla over mTLS", "SSL")
        }
    };
    let address = process::local(node.listen(protocol, protocol)?);
    node.set([
        ("authorizer.class.name", AUTHORIZER),
        ("ssl.keystore.location", &authority.issue("broker.pem", "broker")?),
    ]);
    node.set([("super.users", "User:ANONYMOUS")]);
    node.start()?;
    access::create_acls(node.address(), acls())?;
    node.stop();
    node.settings.retain(|(name, _)| name != "super.users");
    Ok(Secured { title, address, environment })
}

/// The clients' user may do everything. The runner, which is anonymous, may only read topics.
fn acls() -> Vec<AclCreation> {
    let allow_all = |resource, name| access::allow(USER, Operation::All, resource, Pattern::Literal, name);
    vec![
        allow_all(Resource::Topic, "*"),
        allow_all(Resource::Group, "*"),
        allow_all(Resource::TransactionalId, "*"),
        allow_all(Resource::Cluster, "kafka-cluster"),
        access::allow("ANONYMOUS", Operation::Read, Resource::Topic, Pattern::Literal, "*"),
    ]
}

fn add_user(binary: &Path, data: &Path) -> Result<(), String> {
    let mut command = Command::new(binary);
    command.args(["user", "add", USER, "--data"]).arg(data);
    let failed = |error: std::io::Error| format!("cannot add a user: {error}");
    let mut child = command.stdin(Stdio::piped()).stdout(Stdio::null()).spawn().map_err(failed)?;
    if let Some(mut input) = child.stdin.take() {
        input.write_all(format!("{PASSWORD}\n").as_bytes()).map_err(failed)?;
    }
    let status = child.wait().map_err(failed)?;
    if status.success() { Ok(()) } else { Err(format!("ottla user add ended with {status}")) }
}
