//! The stores, keys and certificates of e2e/tls/cases.tsv, with the binary as the broker and as the client.

use crate::broker_process::BrokerProcess;
use crate::security::world::{AUTHORIZER, Client, wait_until};
use ottla::Broker;
use ottla_test_support::tls_cases::{self as cases, Case, properties};
use ottla_wire::messages::ApiVersionsRequest;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{ClientConfig, RootCertStore};
use std::fs::{self, File};
use std::path::Path;
use std::process::Command;
use std::sync::Arc;

pub(crate) const FILES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../e2e/tls/files");

/// Starts the broker of a case. Returns its port, unless it refuses to start.
fn serve(case: &Case, folder: &Path) -> (BrokerProcess, Option<u16>) {
    let access = format!("authorizer.class.name={AUTHORIZER}\nsuper.users=User:CN=client\n");
    let listeners = "listeners=SSL://127.0.0.1:0\nadvertised.listeners=SSL://localhost:0\n";
    fs::write(folder.join("broker.properties"), properties(&case.broker) + &access + listeners).unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_ottla"));
    command.args(["serve", "--memory", "--http", "off", "--config", "broker.properties"]).current_dir(folder);
    let mut broker = BrokerProcess::spawn(command.stderr(File::create(folder.join("log")).unwrap()));
    let port = broker.await_ready().then(|| broker.address().port());
    (broker, port)
}

/// Produces a record and consumes it, or returns what the failing command printed.
fn exchange(case: &Case, folder: &Path, port: u16) -> Result<(), String> {
    fs::write(folder.join("client.properties"), properties(&case.client_at(port))).unwrap();
    fs::write(folder.join("input"), &case.name).unwrap();
    let run = |arguments: &str| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_ottla"));
        command.args(arguments.split(' ')).args(["--command-config", "client.properties"]);
        let output = command.current_dir(folder).output().unwrap();
        let text = |bytes| String::from_utf8(bytes).unwrap();
        if output.status.success() { Ok(text(output.stdout)) } else { Err(text(output.stderr)) }
    };
    run("produce tls --file input")?;
    assert_eq!(run("consume tls --count 1")?.trim(), case.name);
    Ok(())
}

/// How the case differs from the table.
fn difference(case: &Case) -> Option<String> {
    let folder = tempfile::tempdir().unwrap();
    let (_broker, port) = serve(case, folder.path());
    let verdict = port.ok_or_else(String::new).and_then(|port| exchange(case, folder.path(), port));
    let log = || fs::read_to_string(folder.path().join("log")).unwrap();
    let Err(stderr) = verdict else {
        return (!case.ottla).then(|| format!("{}: accepted", case.name));
    };
    if stderr.contains("the peer re")
        || stderr.contains("the peer does not trust")
        || stderr.contains("the peer says")
    {
        wait_until(|| log().contains("the TLS handshake failed"));
    }
    let printed = (stderr + &log()).replace("\\\"", "\"");
    let is_plain = ["Other(", "Error(", "PRIVATE KEY", "-secret"].iter().all(|text| !printed.contains(text));
    (case.ottla || !printed.contains(&case.message) || !is_plain).then(|| format!("{}: {printed}", case.name))
}

fn play(half: usize) {
    let cases = cases::read(&Path::new(FILES).with_file_name("cases.tsv"), Path::new(FILES)).unwrap();
    assert!(cases.len() > 100);
    let differences: Vec<_> = cases.iter().skip(half).step_by(2).filter_map(difference).collect();
    assert!(differences.is_empty(), "{}", differences.join("\n"));
}

#[test]
fn s_23_s_24_s_34_the_even_cases_have_their_verdict_and_their_message() {
    play(0);
}

#[test]
fn s_23_s_24_s_34_the_odd_cases_have_their_verdict_and_their_message() {
    play(1);
}

#[test]
fn s_34_a_certificate_of_version_1_is_useless_without_its_key() {
    let file = |name: &str| format!("{FILES}/{name}");
    let broker = Broker::in_memory()
        .set("listeners", "SSL://127.0.0.1:0")
        .set("ssl.keystore.location", file("broker.pem"))
        .set("ssl.truststore.location", file("ca.crt"))
        .set("ssl.client.auth", "required");
    let broker = broker.start().unwrap();
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    for version in [&rustls::version::TLS12, &rustls::version::TLS13] {
        let is_served = |key: &str| {
            let key = PrivateKeyDer::from_pem_file(file(key)).unwrap();
            let chain = vec![CertificateDer::from_pem_file(file("client-v1.pem")).unwrap()];
            let own = CertifiedKey::new(chain, provider.key_provider.load_private_key(key).unwrap());
            let mut roots = RootCertStore::empty();
            roots.add(CertificateDer::from_pem_file(file("ca.crt")).unwrap()).unwrap();
            let builder = ClientConfig::builder_with_provider(Arc::clone(&provider));
            let builder = builder.with_protocol_versions(&[version]).unwrap().with_root_certificates(roots);
            let config = builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(own)));
            Client::with_config(broker.address(), config).try_call(&ApiVersionsRequest::default(), 0).is_ok()
        };
        assert_eq!(["client-v1.pem", "client.pem"].map(is_served), [true, false], "{version:?}");
    }
}
