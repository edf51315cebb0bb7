//! Thousands of clients that never finish their TLS handshake or SASL login (S-31, S-108).

use crate::faults::binary::{Ottla, data};
use crate::faults::peers::descriptors;
use std::io::Write;
use std::net::TcpStream;
use std::process::Command;
use std::time::Duration;

/// Just below the default of `max.connections`.
const CLIENTS: usize = 9_900;

/// Sends these bytes on each of many connections. Then a command must be served, and memory must be within its limit.
fn attack(what: &str, protocol: &str, bytes: &[u8]) {
    let (folder, data) = data();
    let identity = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    std::fs::write(folder.path().join("ca.pem"), identity.cert.pem()).unwrap();
    std::fs::write(folder.path().join("password"), "b").unwrap();
    let settings = [
        format!("listeners={protocol}://127.0.0.1:0"),
        format!("ssl.keystore.key={}", identity.signing_key.serialize_pem()),
        format!("ssl.keystore.certificate.chain={}", identity.cert.pem()),
        "sasl.enabled.mechanisms=PLAIN".to_owned(),
        r#"sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_a="b";"#
            .to_owned(),
    ];
    let arguments = settings.map(|setting| format!("--set={setting}"));
    let ottla = Ottla::start_with(&descriptors(12_000), &data, &arguments).unwrap();
    let connect = |number| {
        // The pauses keep the listener's backlog from overflowing, which would delay a connection for a second.
        std::thread::sleep(Duration::from_millis(if number % 50 == 0 { 5 } else { 0 }));
        let mut stream = TcpStream::connect(&ottla.address).unwrap();
        stream.set_nonblocking(true).unwrap();
        let _ = stream.write(bytes);
        stream
    };
    let _open: Vec<TcpStream> = (0..CLIENTS).map(connect).collect();
    let mut command = Command::new(env!("CARGO_BIN_EXE_ottla"));
    command.args(["topic", "list", "-b", &ottla.address]).current_dir(&folder);
    command.args(["--sasl-mechanism=PLAIN", "--sasl-user=a", "--sasl-password-file=password"]);
    command.args((protocol == "SASL_SSL").then_some("--tls-ca=ca.pem"));
    let attempt = (1..=3).find(|_| command.output().unwrap().status.success());
    println!(
        "{CLIENTS} {what}: {} MiB at most, a client is served at attempt {attempt:?}",
        ottla.peak() >> 20
    );
    assert!(attempt.is_some() && ottla.peak() < 256 << 20, "{}", ottla.said());
}

#[test]
#[ignore = "needs 20000 file descriptors: cargo xtask faults"]
fn unfinished_handshakes_and_logins_stay_within_the_memory_limit() {
    attack("silent connections", "SASL_SSL", &[]);
    attack("handshakes of one byte", "SASL_SSL", &[0x16]);
    // Three records of 16,000 bytes, of a ClientHello that announces 65,000.
    let mut record = vec![0x16, 3, 1, 0x3e, 0x80, 1, 0, 0xfd, 0xe8];
    record.resize(5 + 16_000, 0);
    attack("large half handshakes", "SASL_SSL", &record.repeat(3));
    attack(
        "half frames before the login",
        "SASL_PLAINTEXT",
        &[&500_000_u32.to_be_bytes()[..], &[0; 20_000]].concat(),
    );
}
