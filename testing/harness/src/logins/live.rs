//! Starts Apache Kafka and Ottla with the same JAAS line, JAAS file and key set, and logs in on both.

use crate::e2e::broker;
use crate::launch::kafka;
use crate::process::{self, free_port};
use ottla_wire::messages::{Request, SaslAuthenticateRequest, SaslHandshakeRequest};
use ottla_wire::{Message, frame};
use std::error::Error;
use std::fs;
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
pub(super) fn compare(tables: &Path, binary: &Path) -> Result<(), String> {
    let port = free_port()?;
    let line_port = free_port()?;
    let file_port = free_port()?;
    let keys = format!("file:{}", tables.join("token_keys.json").display());
    let jaas_file = tables.join("jaas.conf");
    fs::write(&jaas_file, jaas_text()).map_err(|e| format!("cannot write {}: {e}", jaas_file.display()))?;
    let java_options = format!(
        "-Djava.security.auth.login.config={} -Dsecret=from-property -Dorg.apache.kafka.sasl.oauthbearer.allowed.urls={keys}",
        jaas_file.display()
    );
    let logins = logins(tables, line_port, file_port)?;
    let listeners =
        format!("PLAINTEXT://127.0.0.1:{port},LINE://127.0.0.1:{line_port},FILE://127.0.0.1:{file_port}");
    let settings = settings(&listeners, &keys);

    let folder = kafka::fresh_folder("logins")?;
    fs::create_dir_all(&folder).map_err(|e| format!("cannot make {}: {e}", folder.display()))?;
    let log = folder.join("ottla.log");
    let mut ottla = broker::ottla(binary, port, port, &folder.join("ottla"), &log)?;
    ottla
        .args(settings.iter().map(|(name, value)| format!("--set={name}={value}")))
        .env("KAFKA_OPTS", &java_options);
    let ottla = broker::wait_until_ready(ottla, port, &log)?;
    check("Ottla", &logins)?;
    ottla.kill();

    let controller = process::local(free_port()?);
    let escaped = settings.into_iter().map(|(name, value)| (name, value.replace('\\', r"\\")));
    let of_kafka = [
        ("listeners".to_owned(), format!("{listeners},CONTROLLER://{controller}")),
        ("controller.quorum.voters".to_owned(), format!("1@{controller}")),
    ];
    let settings = escaped.chain(of_kafka).collect();
    let options = kafka::Options { port, advertised: port, listeners: Vec::new(), folder, settings };
    let mut command = kafka::prepare(&options)?;
    command.env("JDK_JAVA_OPTIONS", java_options);
    let _node = kafka::start_prepared(command, &options)?;
    check("Apache Kafka", &logins)
}

fn jaas_text() -> String {
    format!(
        "// users\nKafkaServer {{ {PLAIN} required user_common=pw; }};\n\
         file.KafkaServer {{\n  {PLAIN} required user_a=\"${{secret}}\";\n  \
         /* more */ {PLAIN} optional user_a=second user_b=\"x\\ty\";\n}};\n\
         KafkaClient {{ {PLAIN} required user_client=pw; }};\nClient {{}};\n"
    )
}

fn settings(listeners: &str, keys: &str) -> Vec<(String, String)> {
    let protocols = "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,LINE:SASL_PLAINTEXT,FILE:SASL_PLAINTEXT";
    let settings = [
        ("listeners", listeners),
        ("advertised.listeners", listeners),
        ("listener.security.protocol.map", protocols),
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
    ];
    settings.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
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
    let table =
        fs::read_to_string(tables.join("tokens.tsv")).map_err(|e| format!("cannot read tokens.tsv: {e}"))?;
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
