//! The password of the database, and TLS.

use super::deployment::{Deployment, expect_no_password, expect_refusal, expect_text};
use super::requests::LIMIT;
use super::tables::TABLES;
use crate::certificates::Authority;
use crate::launch::postgres::{self, PASSWORD};
use crate::rest::Endpoint;
use crate::{files, process};
use Outcome::{Encryption, Plaintext, Refusal};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;

/// The logs are searched after every case.
pub(super) fn password(deployment: &mut Deployment) -> Result<(), String> {
    refuse_password_in_url(deployment)?;
    let file = deployment.folder.join("pgpass");
    let escaped = PASSWORD.replace(':', r"\:");
    files::write(&file, format!("# A comment\n*:*:*:other:wrong\n127.0.0.1:*:ottla:ottla:{escaped}\n"))?;
    make_private(&file)?;
    let node = &mut deployment.cluster.nodes[1];
    node.environment = vec![("PGPASSWORD", format!("{PASSWORD}-wrong"))];
    expect_refusal(node, "password")?;
    node.environment = vec![("PGPASSFILE", file.display().to_string())];
    let mut consoles = Vec::new();
    for node in &mut deployment.cluster.nodes {
        let address = process::local(node.reserve_port()?);
        node.flags = vec![format!("--http={address}"), "--log=trace".to_owned()];
        consoles.push(Endpoint::new(address, ""));
    }
    deployment.start()?;
    // The nodes log the errors of their connections.
    deployment.pair.restart_primary()?;
    deployment.write_and_verify()?;
    for path in ["/", "/config", "/api/v1/config", "/nodes", "/metrics", "/health"] {
        for console in &consoles {
            expect_no_password(&console.get(path)?.to_string(), path)?;
        }
    }
    expect_no_password(&deployment.client(&["cluster", "config", "--all"])?, "DescribeConfigs")
}

fn refuse_password_in_url(deployment: &mut Deployment) -> Result<(), String> {
    let url = deployment.pair.url();
    let encoded = PASSWORD.replace(':', "%3A");
    for wal in [url.replace('@', &format!(":{encoded}@")), format!("{url}&password={encoded}")] {
        let mut help = Command::new(&deployment.binary);
        help.args(["serve", "--help"]).env("OTTLA_WAL", &wal);
        expect_no_password(&process::output(&mut help, LIMIT)?, "the help")?;
        deployment.cluster.set_wal(Some(&wal));
        expect_refusal(&mut deployment.cluster.nodes[0], "PGPASSWORD")?;
    }
    deployment.cluster.set_wal(Some(&url));
    Ok(())
}

/// Default privileges would give other roles access to each new table, and older versions have left such tables.
pub(super) fn grants(deployment: &mut Deployment) -> Result<(), String> {
    const REPORTER: &str = r#""daily ""report""""#;
    let expect_private = |deployment: &Deployment| {
        let readable = format!(
            r#"SELECT relname FROM {TABLES} AND has_table_privilege('daily "report"', oid, 'SELECT')"#
        );
        let tables = deployment.pair.primary.sql(&readable)?;
        if tables.is_empty() { Ok(()) } else { Err(format!("another role can read {tables:?}")) }
    };
    deployment.pair.primary.sql(&format!(
        "CREATE ROLE {REPORTER}; ALTER DEFAULT PRIVILEGES FOR ROLE ottla GRANT SELECT ON TABLES TO {REPORTER}, PUBLIC"
    ))?;
    deployment.cluster.nodes.truncate(1);
    deployment.start()?;
    expect_private(deployment)?;
    if deployment.cluster.nodes[0].output().contains("revoked the privileges") {
        return Err("a table was readable for a while".to_owned());
    }
    deployment.stop()?;
    deployment.pair.primary.sql(&format!("GRANT SELECT ON ALL TABLES IN SCHEMA public TO {REPORTER}"))?;
    deployment.start()?;
    expect_text(&deployment.cluster.nodes[0].output(), "revoked the privileges")?;
    expect_private(deployment)
}

#[derive(Clone, Copy, Debug)]
enum Outcome {
    Plaintext,
    Encryption,
    /// With a part of Ottla's message.
    Refusal(&'static str),
}

/// psql must have the same outcome with each URL.
pub(super) fn sslmode(deployment: &mut Deployment) -> Result<(), String> {
    let authority = Authority::create(&deployment.folder.join("authority"))?;
    let root = format!("sslrootcert={}", authority.certificate());
    let other = format!("sslrootcert={}", Authority::create(&deployment.folder.join("other"))?.certificate());
    connect(deployment, "sslmode=prefer", Plaintext)?;
    connect(deployment, "sslmode=require", Refusal("TLS"))?;
    connect(deployment, &format!("sslmode=verify-full&{root}"), Refusal("TLS"))?;

    deployment.pair.offer_tls(authority.issue("server.pem", "localhost")?.as_ref())?;
    connect(deployment, "sslmode=disable&channel_binding=require", Refusal("channel"))?;
    connect(deployment, "sslmode=disable", Plaintext)?;
    for parameters in ["", "sslmode=prefer", "sslmode=require", "channel_binding=require"] {
        connect(deployment, parameters, Encryption)?;
    }
    connect(deployment, "sslmode=verify-full", Refusal("cert"))?;
    for mode in ["require", "verify-ca", "verify-full"] {
        connect(deployment, &format!("sslmode={mode}&{root}"), Encryption)?;
        connect(deployment, &format!("sslmode={mode}&{other}"), Refusal("certificate"))?;
    }

    deployment.pair.offer_tls(authority.issue_for("server.pem", "db.example", &["db.example"])?.as_ref())?;
    connect(deployment, &format!("sslmode=verify-ca&{root}"), Encryption)?;
    connect(deployment, &format!("sslmode=verify-full&{root}"), Refusal("certificate"))?;

    deployment.pair.require_certificate(authority.certificate().as_ref())?;
    let client = authority.issue("client.pem", "ottla")?;
    make_private(client.as_ref())?;
    connect(deployment, "sslmode=require", Refusal("certificate"))?;
    connect(deployment, &format!("sslmode=require&sslcert={client}&sslkey={client}"), Encryption)
}

/// libpq takes no password and no key from a file that other users can read.
pub(super) fn make_private(file: &Path) -> Result<(), String> {
    std::fs::set_permissions(file, PermissionsExt::from_mode(0o600)).map_err(|error| error.to_string())
}

fn connect(deployment: &mut Deployment, parameters: &str, expected: Outcome) -> Result<(), String> {
    const SESSIONS: &str = "pg_stat_ssl JOIN pg_stat_activity USING (pid) WHERE usename = 'ottla'";
    let primary = &deployment.pair.primary;
    let url = postgres::url(&[primary.port.number], parameters).trim_end_matches('?').to_owned();
    let query = format!("SELECT DISTINCT ssl FROM {SESSIONS}");
    let compare = |client: &str, rows: &str| match (expected, rows.trim()) {
        (Plaintext, "f") | (Encryption, "t") | (Refusal(_), "") => Ok(()),
        _ => Err(format!("{url}: expected {expected:?}, but the sessions of {client} have ssl={rows:?}")),
    };
    primary.await_true(&format!("SELECT count(*) = 0 FROM {SESSIONS}"))?;
    let mut psql = primary.client("psql")?;
    psql.env("PGPASSWORD", PASSWORD).args(["-XAtc", &query, &url]);
    compare("psql", &process::capture(&mut psql, LIMIT)?.stdout)?;
    let node = &mut deployment.cluster.nodes[0];
    node.wal = Some(url.clone());
    if let Refusal(reason) = expected {
        return expect_refusal(node, reason).map_err(|why| format!("{url}: {why}"));
    }
    node.start().map_err(|why| format!("{url}: {why}"))?;
    compare("Ottla", &primary.sql(&query)?)?;
    deployment.stop()
}
