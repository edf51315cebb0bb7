//! `ottla doctor`, and the same findings in the fixture, on the pages and in the metrics.

use crate::cli::{TestBroker, leave_open};
use ottla::{Broker, FindingCode};
use serde_json::Value;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

/// Also returns the flag that names its console.
fn broker_with_console() -> (TestBroker, String) {
    let broker = Broker::in_memory().http("127.0.0.1:0").start().unwrap();
    let http = format!("--http={}", broker.http_address().unwrap());
    (TestBroker(broker), http)
}

fn page(world: &TestBroker, path: &str) -> String {
    let request =
        ureq::get(format!("http://{}{path}", world.0.http_address().unwrap())).config().proxy(None).build();
    request.call().unwrap().body_mut().read_to_string().unwrap()
}

#[test]
fn the_mistake_of_the_demo_is_a_warning_everywhere_until_it_expires() {
    let (world, http) = broker_with_console();
    assert!(world.out(&format!("doctor {http}"), "").starts_with("No committed transactions were checked"));
    world.out("demo --keep", "");
    let clean = world.out(&format!("doctor {http} --strict"), "");
    assert!(
        clean.contains(" of 1 group from ") && clean.ends_with("No findings in the last hour.\n"),
        "{clean}"
    );
    world.0.assert_no_findings();

    let demo = world.out(&format!("demo --mistake --keep {http}"), "");
    assert!(demo.contains("warning: auto-commit") && demo.contains("enable.auto.commit=false"), "{demo}");
    let result = world.run(&format!("doctor {http} -o json"), "");
    assert_eq!((result.status, result.err.as_str()), (1, "ottla: found 1 warning and 0 notes.\n"));
    let finding = &serde_json::from_str::<Value>(&result.out).unwrap()["findings"][0];
    assert_eq!(
        (finding["code"].as_str(), finding["severity"].as_str()),
        (Some("auto-commit"), Some("warning"))
    );
    assert_eq!(finding["offsets"], serde_json::json!({ "first": 2, "last": 2 }));

    let name = finding["group"].as_str().unwrap();
    for (flags, status) in
        [(&*format!("--group {name} --since -5m"), 1), ("--group other", 0), ("--since 2099-01-01", 0)]
    {
        assert_eq!(world.run(&format!("doctor {http} {flags}"), "").status, status, "{flags}");
    }
    assert!(world.out(&format!("txn describe {name} {http}"), "").contains("aborted"));
    for path in [
        "/".to_owned(),
        "/findings".to_owned(),
        format!("/group?id={name}"),
        format!("/transaction?id={name}"),
    ] {
        assert!(page(&world, &path).contains("Offsets are committed outside transactions"), "{path}");
    }
    assert!(page(&world, "/metrics").contains("ottla_findings{code=\"auto-commit\",severity=\"warning\"} 1"));
    let panic = catch_unwind(AssertUnwindSafe(|| world.0.assert_no_warnings())).unwrap_err();
    assert!(panic.downcast_ref::<String>().unwrap().contains("offset 2 of"));

    world.0.advance_clock(Duration::from_secs(3600)).unwrap();
    assert!(world.out(&format!("doctor {http} --strict"), "").ends_with("No findings in the last hour.\n"));
}

#[test]
fn a_test_keeps_the_findings_from_before_a_restart_or_a_jump_of_the_clock() {
    let (mut world, http) = broker_with_console();
    let codes = |world: &TestBroker| Vec::from_iter(world.0.findings().unwrap().iter().map(|one| one.code));
    world.out(&format!("demo --mistake --keep {http}"), "");
    world.0.restart().unwrap();
    assert_eq!(codes(&world), [FindingCode::AutoCommit]);
    world.out(&format!("demo --mistake --keep {http}"), "");
    for seconds in [1, 3600] {
        world.0.advance_clock(Duration::from_secs(seconds)).unwrap();
        assert_eq!(codes(&world), [FindingCode::AutoCommit; 2]);
    }
}

#[test]
fn a_finding_can_be_silenced_while_the_broker_runs() {
    let (world, http) = broker_with_console();
    world.out(&format!("demo --mistake --keep {http}"), "");
    let refusal = world.err("cluster config --set ottla.findings.silence=autocommit");
    assert!(refusal.contains("auto-commit, offset-off-by-one"), "{refusal}");
    world.out("cluster config --set ottla.findings.silence=auto-commit:other", "");
    assert_eq!(world.0.findings().unwrap().len(), 1);
    world.out("cluster config --set ottla.findings.silence=auto-commit:demo-*", "");
    world.0.assert_no_findings();
}

#[tokio::test]
async fn a_timeout_is_named_as_the_cause_of_an_abort_and_of_the_refusal_after_it() {
    let (world, _) = broker_with_console();
    world.out("topic create t", "");
    let mut producer = leave_open(&world, "slow").await;
    world.0.advance_clock(Duration::from_secs(1000)).unwrap();
    world.0.assert_no_findings();
    assert!(page(&world, "/transaction?id=slow").contains("open for longer than transaction.timeout.ms"));
    producer.commit().await.unwrap_err();
    let codes: Vec<_> = world.0.findings().unwrap().iter().map(|finding| finding.code).collect();
    assert_eq!(codes, [FindingCode::TransactionTimeout]);
}

#[test]
fn findings_that_cannot_be_read_are_not_mistaken_for_a_result() {
    let world = TestBroker::new();
    for line in ["doctor".to_owned(), format!("doctor --http={}", world.0.address())] {
        let result = world.run(&line, "");
        assert!(result.status == 2 && result.out.is_empty() && result.err.contains("--http"), "{result:?}");
    }
}
