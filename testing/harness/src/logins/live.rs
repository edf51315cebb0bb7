//! Starts Apache Kafka and Ottla with the same JAAS line, JAAS file and key set, and logs in on both.

use crate::launch::{Node, Program};
use crate::{files, process};
use ottla_wire::messages::{Request, SaslAuthenticateRequest, SaslHandshakeRequest};
use ottla_wire::{Message, frame};
use std::error::Error;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::time::Duration;

const PLAIN: &str = "org.apache.kafka.common.security.plain.PlainLoginModule";
const OAUTH: &str = "org.apache.kafka.common.security.oauthbearer.OAuthBearer";
const LINE_OPTIONS: &str =
    r#"REQUIRED user_a='pw' /* c */ user_b="x\ry" user_c=old user_c=new "user_d@e"=f; // end"#;
/// The user, the password, and whether it logs in, on the listener LINE.
const LINE_LOGINS: [(&str, &str, bool); 7] = [
    ("a", "pw", true),
    ("a", "'pw'", false),
    ("b", "x\ry", true),
    ("b", "xry", false),
    ("c", "new", true),
    ("c", "old", false),
    ("d@e", "f", true),
];
/// The same on the listener FILE.
const FILE_LOGINS: [(&str, &str, bool); 5] = [
    ("a", "from-property", true),
    ("a", "second", false),
    ("b", "x\ty", true),
    ("common", "pw", false),
    ("client", "pw", false),
];
/// Rows of tokens.tsv.
const TOKENS: [&str; 12] = [
    "good",
    "claim.iat=NOW+3000",
    "claim.iat",
    "claim.scope=null",
    "claim.scope=\"\"",
    "claim.nbf=null",
    "claim.exp=NOW-60",
    "claim.aud=[\"account\",\"kafka\"]",
    "claim.aud=\"Kafka\"",
    "alg=RS256 & key=rsa",
    "key=stranger & header.kid=\"ec\"",
    "alg=none",
];

struct Login {
    title: String,
    port: u16,
    mechanism: &'static str,
    message: String,
    succeeds: bool,
}

/// `tables` is the folder with tokens that have just been signed.
pub(super) fn compare(tables: &Path, ottla: Program) -> Result<(), String> {
    let keys = format!("file:{}", tables.join("token_keys.json").display());
    let jaas_file = tables.join("jaas.conf");
    files::write(&jaas_file, jaas_text())?;
    let java_options = format!(
        "-Djava.security.auth.login.config={} -Dsecret=from-property -Dorg.apache.kafka.sasl.oauthbearer.allowed.urls={keys}",
        jaas_file.display()
    );
    for (program, variable) in [(ottla, "KAFKA_OPTS"), (Program::Kafka, "JDK_JAVA_OPTIONS")] {
        let mut node = Node::new(program, files::fresh_folder("logins/broker")?)?;
        let line_port = node.listen("LINE", "SASL_PLAINTEXT")?;
        let file_port = node.listen("FILE", "SASL_PLAINTEXT")?;
        configure(&mut node, &keys);
        node.environment.push((variable, java_options.clone()));
        node.start()?;
        check(&node.program.title(), &logins(tables, line_port, file_port)?)?;
    }
    Ok(())
}

fn jaas_text() -> String {
    format!(
        "// users\nKafkaServer {{ {PLAIN} required user_common=pw; }};\n\
         file.KafkaServer {{\n  {PLAIN} required user_a=\"${{secret}}\";\n  \
         /* more */ {PLAIN} optional user_a=second user_b=\"x\\ty\";\n}};\n\
         KafkaClient {{ {PLAIN} required user_client=pw; }};\nClient {{}};\n"
    )
}

fn configure(node: &mut Node, keys: &str) {
    node.set([
        ("sasl.enabled.mechanisms", "PLAIN"),
        ("listener.name.line.sasl.enabled.mechanisms", "PLAIN,OAUTHBEARER"),
        ("listener.name.line.plain.sasl.jaas.config", &format!("{PLAIN} {LINE_OPTIONS}")),
        ("listener.name.line.oauthbearer.sasl.jaas.config", &format!("{OAUTH}LoginModule required;")),
        (
            "listener.name.line.oauthbearer.sasl.server.callback.handler.class",
            &format!("{OAUTH}ValidatorCallbackHandler"),
        ),
        ("sasl.oauthbearer.jwks.endpoint.url", keys),
        ("sasl.oauthbearer.expected.issuer", "idp"),
        ("sasl.oauthbearer.expected.audience", "kafka,second"),
        // Ottla does not admit every client of a provider unless it is told to. Kafka ignores this key.
        ("ottla.sasl.oauthbearer.required.claim", "iss=idp"),
    ]);
}

fn logins(tables: &Path, line_port: u16, file_port: u16) -> Result<Vec<Login>, String> {
    let mut logins = Vec::new();
    for (listener, port, cases) in [("LINE", line_port, &LINE_LOGINS[..]), ("FILE", file_port, &FILE_LOGINS)]
    {
        logins.extend(cases.iter().map(|&(user, password, succeeds)| Login {
            title: format!("{user:?} with {password:?} on {listener}"),
            port,
            mechanism: "PLAIN",
            message: format!("\0{user}\0{password}"),
            succeeds,
        }));
    }
    let table = files::read(&tables.join("tokens.tsv"))?;
    for case in TOKENS {
        let mut rows = table.lines().map(|line| line.split('\t').collect::<Vec<_>>());
        let row = rows.find(|row| row[0] == case).ok_or_else(|| format!("tokens.tsv has no row {case}"))?;
        logins.push(Login {
            title: format!("the token {case}"),
            port: line_port,
            mechanism: "OAUTHBEARER",
            message: format!("n,,\x01auth=Bearer {}\x01\x01", row[3]),
            succeeds: row[1] != "refused",
        });
    }
    Ok(logins)
}

fn check(broker: &str, logins: &[Login]) -> Result<(), String> {
    for login in logins {
        let succeeds = log_in(login).map_err(|error| format!("{broker}, {}: {error}", login.title))?;
        if succeeds != login.succeeds {
            return Err(format!("{broker} {} {}", if succeeds { "accepts" } else { "refuses" }, login.title));
        }
    }
    let accepted = logins.iter().filter(|login| login.succeeds).count();
    println!("{broker} accepts {accepted} logins and refuses {}, as expected", logins.len() - accepted);
    Ok(())
}

/// A refused token gets a challenge in place of an error.
fn log_in(login: &Login) -> Result<bool, Box<dyn Error>> {
    let mut stream = TcpStream::connect(process::local(login.port))?;
    stream.set_read_timeout(Some(Duration::from_secs(60)))?;
    call(&mut stream, &SaslHandshakeRequest { mechanism: login.mechanism.into(), ..Default::default() })?;
    let request = SaslAuthenticateRequest { auth_bytes: login.message.clone().into(), ..Default::default() };
    let response = call(&mut stream, &request)?;
    Ok(response.error_code == 0 && response.auth_bytes.is_empty())
}

fn call<R: Request>(stream: &mut TcpStream, request: &R) -> Result<R::Response, Box<dyn Error>> {
    const VERSION: i16 = 1;
    stream.write_all(&frame::request(1, Some(&"xtask".into()), request, VERSION)?.to_bytes())?;
    let mut length = [0; 4];
    stream.read_exact(&mut length)?;
    let mut response = Vec::new();
    stream.take(u32::from_be_bytes(length).into()).read_to_end(&mut response)?;
    let (_, mut body) = frame::read_response_header(&response.into(), R::KEY, VERSION)?;
    Ok(R::Response::decode(&mut body, VERSION)?)
}
