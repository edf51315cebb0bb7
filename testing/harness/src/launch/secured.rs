//! An Ottla whose clients connect over TLS and authenticate: its certificates, user, ACLs and settings, and the
//! environment of the client programs. It has no super user, so a client works only if it gets the right principal.

use crate::access::{self, AUTHORIZER, Operation, Pattern, Resource};
use crate::certificates::Authority;
use ottla_wire::messages::create_acls_request::AclCreation;
use std::io::Write;
use std::path::Path;
use std::process::{Command, Stdio};

const USER: &str = "e2e";
const PASSWORD: &str = "e2e-secret";

/// How clients authenticate.
#[derive(Clone, Copy)]
pub(crate) enum Credential {
    /// SASL_SSL with SCRAM-SHA-512 or PLAIN.
    Password,
    /// SSL with a client certificate (mTLS).
    Certificate,
}

/// The ports of a secured broker on 127.0.0.1.
#[derive(Clone, Copy)]
pub(crate) struct Ports {
    /// The plaintext listener, which only the runner uses.
    pub(crate) plain: u16,
    /// The listener with TLS.
    pub(crate) tls: u16,
    /// The port at which clients reach the listener with TLS.
    pub(crate) advertised: u16,
}

/// The configuration of a secured broker and of its clients.
pub(crate) struct Secured {
    /// The name of the broker in results.
    pub(crate) title: &'static str,
    /// The environment of a client program (e2e/README.md).
    pub(crate) environment: Vec<(&'static str, String)>,
    settings: Vec<String>,
}

impl Secured {
    /// Makes the certificates next to the folder `data`, and the user in it.
    pub(crate) fn create(
        binary: &Path,
        data: &Path,
        credential: Credential,
        ports: Ports,
    ) -> Result<Secured, String> {
        let authority = Authority::create(&data.with_extension("tls"))?;
        let mut environment = vec![("E2E_CA", authority.certificate())];
        let mut settings = vec![
            format!("ssl.keystore.location={}", authority.issue("broker.pem", "broker")?),
            format!("authorizer.class.name={AUTHORIZER}"),
        ];
        let (title, protocol) = match credential {
            Credential::Password => {
                add_user(binary, data)?;
                environment.extend([("E2E_USER", USER.to_owned()), ("E2E_PASSWORD", PASSWORD.to_owned())]);
                let users = access::plain_user(USER, PASSWORD);
                settings.push("sasl.enabled.mechanisms=SCRAM-SHA-512,PLAIN".to_owned());
                settings.push(format!("listener.name.sasl_ssl.plain.sasl.jaas.config={users}"));
                ("Ottla over SASL_SSL", "SASL_SSL")
            }
            Credential::Certificate => {
                environment.push(("E2E_KEYSTORE", authority.issue("client.pem", USER)?));
                settings.push(format!("ssl.truststore.location={}", authority.certificate()));
                settings.push("ssl.client.auth=required".to_owned());
                settings.push("ssl.principal.mapping.rules=RULE:^CN=(.*)$/$1/".to_owned());
                ("Ottla over mTLS", "SSL")
            }
        };
        let Ports { plain, tls, advertised } = ports;
        settings.push(format!("listeners=PLAINTEXT://127.0.0.1:{plain},{protocol}://127.0.0.1:{tls}"));
        settings.push(format!("advertised.listeners={protocol}://127.0.0.1:{advertised}"));
        Ok(Secured { title, environment, settings })
    }

    /// The arguments to add to `ottla serve`.
    pub(crate) fn arguments(&self) -> impl Iterator<Item = &str> {
        self.settings.iter().flat_map(|setting| ["--set", setting])
    }
}

/// The clients' user may do everything. The runner, which is anonymous, may only read topics.
pub(crate) fn acls() -> Vec<AclCreation> {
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
