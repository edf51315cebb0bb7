//! The commands that messages recommend, run by a shell as they are printed.

use crate::cli::{CommandResult, TestBroker, finish, leave_open};
use ottla::Broker;
use std::path::Path;
use std::process::{Command, Stdio};

/// Runs a line with `ottla` on the path, and with a default broker that cannot be reached.
fn shell(line: &str) -> CommandResult {
    let programs = Path::new(env!("CARGO_BIN_EXE_ottla")).parent().unwrap();
    let mut shell = Command::new("/bin/sh");
    shell.args(["-c", line]).env_clear().env("PATH", programs).env("OTTLA_BOOTSTRAP_SERVER", "no:port");
    finish(shell.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap(), "")
}

/// Runs a line, and then the first command that it recommends. Returns the output of that command.
fn follow(line: &str) -> String {
    let first = shell(line);
    let printed = first.out + &first.err;
    let advice = printed.split('`').nth(1).unwrap_or_else(|| panic!("{line}: {printed}"));
    let second = shell(advice);
    assert_eq!(second.status, 0, "{advice}: {second:?}");
    second.out
}

#[tokio::test(flavor = "multi_thread")]
async fn advice_reaches_the_same_cluster_and_quotes_names() {
    let broker = TestBroker::with_digits("t", 3);
    let ottla = |line: &str| format!("ottla {}", line.replace("-b", &format!("-b {}", broker.0.address())));
    assert!(follow(&ottla("topic -b describe unknown")).contains("\nt "));
    assert!(follow(&ottla("txn abort -b -t t -p 0 --start-offset 3")).contains("TXN-START"));

    let _open = leave_open(&broker, "-it's $HOME").await;
    assert!(follow(&ottla("consume t -e -b")).contains("TXN-START"));
    assert!(follow(&ottla("txn find-hanging --older-than 0s -b")).starts_with("fenced -it's $HOME:"));

    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, "t,1,5\n").unwrap();
    assert_eq!(shell(&ottla("group reset 'a;b' -b --create --topic t --to 2")).status, 0);
    follow(&format!("{} --from-file {}", ottla("group reset 'a;b' -b"), file.path().display()));
    let offsets = [0, 1, 2].map(|partition| broker.0.committed_offset("a;b", "t", partition).unwrap());
    assert_eq!(offsets, [None, Some(5), None]);
}

#[test]
fn advice_repeats_the_login_and_the_registry_but_no_password() {
    let jaas = r#"org.apache.kafka.common.security.plain.PlainLoginModule required user_ann="sesame";"#;
    let builder = Broker::in_memory().http("127.0.0.1:0").set("listeners", "SASL_PLAINTEXT://127.0.0.1:0");
    let broker =
        builder.set("sasl.enabled.mechanisms", "PLAIN").set("sasl.jaas.config", jaas).start().unwrap();
    let file = tempfile::Builder::new().prefix("my password").tempfile().unwrap();
    std::fs::write(&file, "sesame").unwrap();
    let (address, console) = (broker.address(), broker.http_address().unwrap());
    let path = file.path().display();
    let flags = format!("-b {address} --sasl-mechanism PLAIN --sasl-user ann --sasl-password-file '{path}'");
    follow(&format!("ottla group describe unknown {flags}"));
    follow(&format!("ottla schema show unknown {flags} --registry http://{console}/registry"));
    let said =
        shell(&format!("ottla schema show unknown --registry http://ann:sesame@{console}/registry")).err;
    assert!(said.contains("http://ann:[hidden]@") && !said.contains("sesame"), "{said}");
}
