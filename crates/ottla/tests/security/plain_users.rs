//! The file with users of PLAIN.

use crate::security::tokens::password;
use crate::security::world::{Client, PLAIN_USERS, wait_until};
use ottla::{Broker, Builder};
use ottla_auth::scram::Mechanism;
use ottla_wire::messages::CreateDelegationTokenRequest;
use std::fs;
use std::path::Path;

/// The hash of the password `secret`, made with the command of docs/guide/sasl.md.
const HASH: &str = "sha256:0123456789abcdef0123456789abcdef:\
                    0bcca54fe4bc681d31dd1922d1cf4e8e3d4548a4bcca8fd33d47cbec06fd41e0";

fn builder(file: &Path) -> Builder {
    Broker::in_memory()
        .set("listeners", "SASL_PLAINTEXT://127.0.0.1:0")
        .set("sasl.enabled.mechanisms", "PLAIN")
        .set("sasl.jaas.config", PLAIN_USERS)
        .set("ottla.sasl.plain.users.location", file.display().to_string())
}

#[test]
fn s_123_the_file_of_users_is_read_again_without_a_restart() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("users");
    let write = |text: &str| {
        fs::write(folder.path().join("next"), text).unwrap();
        fs::rename(folder.path().join("next"), &file).unwrap();
    };
    write(&format!("carol = {HASH}\n"));
    let broker = builder(&file).start().unwrap();
    let logs_in =
        |user, password| Client::plain(broker.address()).log_in_plain(user, password).error_code == 0;
    assert!(logs_in("carol", "secret") && !logs_in("carol", "wrong") && !logs_in("dave", "secret"));
    write("dave = secret\n");
    broker.reload_certificates();
    assert!(logs_in("carol", "secret") && !logs_in("dave", "secret"), "a wrong file changes nothing");
    write(&format!("dave = {HASH}\n"));
    broker.reload_certificates();
    assert!(logs_in("dave", "secret") && !logs_in("carol", "secret"));
    write(&format!("erin = {HASH}\n"));
    wait_until(|| logs_in("erin", "secret"));
    assert!(logs_in("alice", "alice-secret"), "the users of sasl.jaas.config stay");
}

#[test]
fn s_123_the_file_of_users_may_be_saved_on_windows() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("users");
    let text = format!("\u{feff}carol = {HASH}\r\n");
    for bytes in [text.clone().into_bytes(), text.encode_utf16().flat_map(u16::to_le_bytes).collect()] {
        fs::write(&file, bytes).unwrap();
        let broker = builder(&file).start().unwrap();
        assert_eq!(Client::plain(broker.address()).log_in_plain("carol", "secret").error_code, 0);
    }
}

#[test]
fn s_123_the_broker_does_not_start_with_a_missing_or_wrong_file() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("users");
    let error = || builder(&file).start().err().unwrap().to_string();
    assert!(error().contains("ottla.sasl.plain.users.location"), "{}", error());
    fs::write(&file, "\ncarol = hunter2\n").unwrap();
    assert!(error().contains("line 2") && !error().contains("hunter2"), "{}", error());
}

#[test]
fn s_135_a_user_that_was_removed_from_the_file_loses_its_connections_and_its_tokens() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("users");
    fs::write(&file, format!("carol = {HASH}\n")).unwrap();
    let builder = builder(&file).set("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256");
    let broker = builder.set("delegation.token.secret.key", "key").start().unwrap();
    let mut carol = Client::plain(broker.address());
    carol.log_in_plain("carol", "secret");
    let token = carol.call(&CreateDelegationTokenRequest::default(), 3);
    let log_in_with_token = || {
        Client::plain(broker.address())
            .log_in_token(Mechanism::Sha256, &token.token_id, &password(&token))
            .error_code
    };
    assert_eq!(log_in_with_token(), 0);
    fs::write(&file, "").unwrap();
    broker.reload_certificates();
    assert!(carol.try_call(&CreateDelegationTokenRequest::default(), 3).is_err());
    assert_eq!(log_in_with_token(), 58);
}

#[test]
fn s_123_quotes_escapes_and_comments_of_a_line_are_no_part_of_a_password() {
    let options = r#"user_a='pw' /* second */ user_b="x\ry"; // end"#;
    let line = format!("org.apache.kafka.common.security.plain.PlainLoginModule required {options}");
    let broker = builder(Path::new("")).set("sasl.jaas.config", line).start().unwrap();
    let log_in = |(user, password)| Client::plain(broker.address()).log_in_plain(user, password).error_code;
    assert_eq!([("a", "pw"), ("b", "x\ry"), ("a", "'pw'"), ("b", "xry")].map(log_in), [0, 0, 58, 58]);
}
