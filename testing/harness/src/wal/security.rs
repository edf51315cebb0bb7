//! The password of the database, and TLS.

use super::case::{Case, expect_no_password, expect_refusal, expect_text};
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
pub(super) fn password(case: &mut Case) -> Result<(), String> {
    refuse_password_in_url(case)?;
    let file = case.folder.join("pgpass");
    let escaped = PASSWORD.replace(':', r"\:");
    files::write(&file, format!("# A comment\n*:*:*:other:wrong\n127.0.0.1:*:ottla:ottla:{escaped}\n"))?;
    make_private(&file)?;
    let node = &mut case.deployment.nodes[1];
    node.environment = vec![("PGPASSWORD", format!("{PASSWORD}-wrong"))];
    expect_refusal(node, "password")?;
    node.environment = vec![("PGPASSFILE", file.display().to_string())];
    let mut consoles = Vec::new();
    for node in &mut case.deployment.nodes {
        let address = process::local(node.reserve_port()?);
        node.flags = vec![format!("--http={address}"), "--log=trace".to_owned()];
        consoles.push(Endpoint::new(address, ""));
    }
    case.start()?;
    // The nodes log the errors of their connections.
    case.pair.restart_primary()?;
    case.write_and_verify()?;
    for path in ["/", "/config", "/api/v1/config", "/nodes", "/metrics", "/health"] {
        for console in &consoles {
            expect_no_password(&console.get(path)?.to_string(), path)?;
        }
    }
    expect_no_password(&case.client(&["cluster", "config", "--all"])?, "DescribeConfigs")
}

fn refuse_password_in_url(case: &mut Case) -> Result<(), String> {
    let url = case.pair.url();
    let encoded = PASSWORD.replace(':', "%3A");
    for wal in [url.replace('@', &format!(":{encoded}@")), format!("{url}&password={encoded}")] {
        let mut help = Command::new(&case.binary);
        help.args(["serve", "--help"]).env("OTTLA_WAL", &wal);
        expect_no_password(&process::output(&mut help, LIMIT)?, "the help")?;
        case.deployment.set_wal(Some(&wal));
        expect_refusal(&mut case.deployment.nodes[0], "PGPASSWORD")?;
    }
    case.deployment.set_wal(Some(&url));
    Ok(())
}

/// Default privileges would give other roles access to each new table, and older versions have left such tables.
pub(super) fn grants(case: &mut Case) -> Result<(), String> {
    const REPORTER: &str = r#""daily ""report""""#;
    let expect_private = |case: &Case| {
        let readable = format!(
            r#"SELECT relname FROM {TABLES} AND has_table_privilege('daily "report"', oid, 'SELECT')"#
        );
        let tables = case.pair.primary.sql(&readable)?;
        if tables.is_empty() { Ok(()) } else { Err(format!("another role can read {tables:?}")) }
    };
    case.pair.primary.sql(&format!(
        "CREATE ROLE {REPORTER}; ALTER DEFAULT PRIVILEGES FOR ROLE ottla GRANT SELECT ON TABLES TO {REPORTER}, PUBLIC"
    ))?;
    case.start()?;
    expect_private(case)?;
    if case.deployment.nodes[0].output().contains("revoked the privileges") {
        return Err("a table was readable for a while".to_owned());
    }
    case.stop()?;
    case.pair.primary.sql(&format!("GRANT SELECT ON ALL TABLES IN SCHEMA public TO {REPORTER}"))?;
    case.start()?;
    expect_text(&case.deployment.nodes[0].output(), "revoked the privileges")?;
    expect_private(case)
}

#[derive(Clone, Copy, Debug)]
enum Outcome {
    Plaintext,
    Encryption,
    /// With a part of Ottla's message.
    Refusal(&'static str),
}

/// psql must have the same outcome with each URL.
pub(super) fn sslmode(case: &mut Case) -> Result<(), String> {
    let authority = Authority::create(&case.folder.join("authority"))?;
    let root = format!("sslrootcert={}", authority.certificate());
    let other = format!("sslrootcert={}", Authority::create(&case.folder.join("other"))?.certificate());
    connect(case, "sslmode=prefer", Plaintext)?;
    connect(case, "sslmode=require", Refusal("TLS"))?;
    connect(case, &format!("sslmode=verify-full&{root}"), Refusal("TLS"))?;

    case.pair.offer_tls(authority.issue("server.pem", "localhost")?.as_ref())?;
    connect(case, "sslmode=disable&channel_binding=require", Refusal("channel"))?;
    connect(case, "sslmode=disable", Plaintext)?;
    for parameters in ["", "sslmode=prefer", "sslmode=require", "channel_binding=require"] {
        connect(case, parameters, Encryption)?;
    }
    connect(case, "sslmode=verify-full", Refusal("cert"))?;
    for mode in ["require", "verify-ca", "verify-full"] {
        connect(case, &format!("sslmode={mode}&{root}"), Encryption)?;
        connect(case, &format!("sslmode={mode}&{other}"), Refusal("certificate"))?;
    }

    case.pair.offer_tls(authority.issue_for("server.pem", "db.example", &["db.example"])?.as_ref())?;
    connect(case, &format!("sslmode=verify-ca&{root}"), Encryption)?;
    connect(case, &format!("sslmode=verify-full&{root}"), Refusal("certificate"))?;

    case.pair.require_certificate(authority.certificate().as_ref())?;
    let client = authority.issue("client.pem", "ottla")?;
    make_private(client.as_ref())?;
    connect(case, "sslmode=require", Refusal("certificate"))?;
    connect(case, &format!("sslmode=require&sslcert={client}&sslkey={client}"), Encryption)
}

/// libpq takes no password and no key from a file that other users can read.
pub(super) fn make_private(file: &Path) -> Result<(), String> {
    std::fs::set_permissions(file, PermissionsExt::from_mode(0o600)).map_err(|error| error.to_string())
}

fn connect(case: &mut Case, parameters: &str, expected: Outcome) -> Result<(), String> {
    const SESSIONS: &str = "pg_stat_ssl JOIN pg_stat_activity USING (pid) WHERE usename = 'ottla'";
    let primary = &case.pair.primary;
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
    let node = &mut case.deployment.nodes[0];
    node.wal = Some(url.clone());
    if let Refusal(reason) = expected {
        return expect_refusal(node, reason).map_err(|why| format!("{url}: {why}"));
    }
    node.start().map_err(|why| format!("{url}: {why}"))?;
    compare("Ottla", &primary.sql(&query)?)?;
    case.stop()
}
