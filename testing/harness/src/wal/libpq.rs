//! Compares how Ottla and psql read connection strings, `PG…` variables and default files. The rows are in libpq.txt.

use super::case::{Case, expect_no_password, expect_text};
use super::requests::LIMIT;
use super::security::make_private;
use crate::certificates::Authority;
use crate::launch::ottla::{BUCKET, use_store};
use crate::launch::postgres::PASSWORD;
use crate::process::{Output, ReservedPort};
use crate::{files, process};
use std::process::Command;

const ROWS: &str = include_str!("libpq.txt");

const LOGIN_RULES: &str = "hostssl all certified 127.0.0.1/32 cert
host all clear 127.0.0.1/32 password
host all,replication all 127.0.0.1/32 scram-sha-256
local all all scram-sha-256
";

pub(super) fn compare(case: &mut Case) -> Result<(), String> {
    case.start()?;
    case.stop()?;
    let closed = ReservedPort::new()?;
    let mut table = ROWS.replace("$B", "host=127.0.0.1 port=$PORT user=ottla");
    for (name, value) in prepare(case)?.into_iter().chain([("$CLOSED", closed.number.to_string())]) {
        table = table.replace(name, &value);
    }
    let rows = table.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
    let failures =
        Vec::from_iter(rows.filter_map(|row| Some(format!("\n{row}: {}", check(case, row).err()?))));
    if failures.is_empty() { Ok(()) } else { Err(failures.concat()) }
}

/// Configures the primary, writes the files, and returns the values of the table's placeholders.
fn prepare(case: &mut Case) -> Result<[(&'static str, String); 9], String> {
    let folder = &case.folder;
    let pair = &mut case.pair;
    let authority = Authority::create(&folder.join("authority"))?;
    let client = authority.issue("client.pem", "certified")?;
    make_private(client.as_ref())?;
    for role in ["\"me@corp.example\"", "certified", "clear"] {
        pair.primary.sql(&format!("CREATE ROLE {role} LOGIN PASSWORD '{PASSWORD}' IN ROLE ottla"))?;
    }
    pair.offer_tls(authority.issue("server.pem", "localhost")?.as_ref())?;
    pair.set_login_rules(LOGIN_RULES, authority.certificate().as_ref())?;
    let sockets = pair.primary.sql("SHOW data_directory")?;
    pair.primary.set("unix_socket_directories", &sockets)?;
    pair.primary.set("log_connections", "on")?;
    pair.restart_primary()?;
    pair.start_standby()?;

    let port = pair.primary.port.number;
    let services = folder.join("pg_service.conf");
    let passwords = folder.join("pgpass");
    let server = format!("host=127.0.0.1\nport={port}\nuser=ottla");
    files::write(
        &services,
        format!("[revoking]\n{server}\nsslcrl=any\n[shop]\n{server}\napplication_name=of-service\n"),
    )?;
    files::write(
        &passwords,
        format!("*:*:*:other:wrong\n*:{port}:ottla:ottla:{}\n", PASSWORD.replace(':', r"\:")),
    )?;
    make_private(&passwords)?;
    Ok([
        ("$PORT", port.to_string()),
        ("$STANDBY", pair.standby.port.number.to_string()),
        ("$SOCKETS", sockets),
        ("$CA", authority.certificate()),
        ("$OTHER", Authority::create(&folder.join("other"))?.certificate()),
        ("$CLIENT", client),
        ("$SERVICES", services.display().to_string()),
        ("$PASSWORDS", passwords.display().to_string()),
        ("$FOLDER", folder.display().to_string()),
    ])
}

fn check(case: &Case, row: &str) -> Result<(), String> {
    let [string, environment, outcome] = Vec::from_iter(row.split('|').map(str::trim))[..] else {
        return Err("a row has three columns".to_owned());
    };
    let (kind, text) = outcome.split_once(' ').unwrap_or((outcome, ""));
    let mut ottla = Command::new(&case.binary);
    ottla.env_clear().args(["user", "list", "--bucket", BUCKET, "--wal", string]);
    use_store(&mut ottla, case.deployment.store_port());
    let (output, logins) = attempt(case, ottla, environment)?;
    expect_no_password(&output.stderr, "the message")?;
    let mut psql = case.pair.primary.client("psql")?;
    psql.env_clear().args(["-Xwc", "SELECT 1", string]);
    match kind {
        "login" | "plain" => {
            expect_login("Ottla", (output, logins), text)?;
            expect_login("psql", attempt(case, psql, environment)?, text)
        }
        "fails" if has_succeeded(&attempt(case, psql, environment)?.0) => Err("psql logs in".to_owned()),
        "refused" if !logins.is_empty() => Err(format!("Ottla has connected: {logins:?}")),
        "fails" | "refused" if has_succeeded(&output) => Err("Ottla logs in".to_owned()),
        "fails" | "refused" => expect_text(&output.stderr, text),
        _ => Err("unknown outcome".to_owned()),
    }
}

fn has_succeeded(output: &Output) -> bool {
    output.status.is_some_and(|status| status.success())
}

/// Without a text, the logins must have no TLS.
fn expect_login(client: &str, (output, logins): (Output, Vec<String>), text: &str) -> Result<(), String> {
    let is_expected =
        |line: &String| if text.is_empty() { !line.contains("SSL") } else { line.contains(text) };
    if has_succeeded(&output) && !logins.is_empty() && logins.iter().all(is_expected) {
        return Ok(());
    }
    Err(format!("{client} has the logins {logins:?}, and says {:?}", output.stderr))
}

/// Runs a client with a new home folder. Also returns the primary's log lines for its logins.
fn attempt(case: &Case, mut client: Command, environment: &str) -> Result<(Output, Vec<String>), String> {
    let home = case.folder.join("home");
    files::remove_folder(&home)?;
    client.env("HOME", &home).env("PGPASSWORD", PASSWORD);
    for (name, value) in environment.split(' ').filter_map(|item| item.split_once('=')) {
        if let Some(path) = name.strip_prefix("~/") {
            files::write(&home.join(path), files::read(value.as_ref())?)?;
            make_private(&home.join(path))?;
        } else {
            client.env(name, value);
        }
    }
    let log = &case.pair.primary.log;
    let before = files::read(log)?.len();
    let output = process::capture(&mut client, LIMIT)?;
    let after = files::read(log)?;
    let is_login = |line: &&str| line.contains("connection authorized") && !line.contains("user=postgres");
    Ok((output, after[before..].lines().filter(is_login).map(str::to_owned).collect()))
}
