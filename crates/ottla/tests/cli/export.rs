//! `ottla export kafka`, with a second Ottla as the destination. The ecosystem check `export-kafka` uses Apache Kafka.

use crate::cli::registry::{ORDER, World};
use crate::cli::{CommandResult, leave_open_on};
use serde_json::json;

fn export(source: &World, destination: &World, flags: &str) -> CommandResult {
    let to = format!("{} --to-registry {}", destination.broker.address(), destination.registry);
    source.run(format!("export kafka {to} {flags}").trim_end(), "")
}

fn succeeds(ended: &CommandResult) {
    assert_eq!(ended.status, 0, "{ended:?}");
}

fn fails(ended: &CommandResult, message: &str) {
    assert!(ended.status == 1 && ended.err.contains(message), "{ended:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn each_group_continues_with_the_record_that_it_would_have_read() {
    let [source, destination] = [World::new(), World::new()];
    source.out("topic create t --config retention.ms=-1 --config ottla.write.path=auto", "");
    source.out("produce t --transactional-id x -k key -H from=here", "a\nb\n");
    succeeds(&export(&source, &destination, ""));
    let mut open = leave_open_on(&source.broker, "open").await;
    fails(&export(&source, &destination, "--finish"), "transactions are open in \"t\"");
    open.abort().await.unwrap();
    source.out("produce t", "c\nd\n");
    let end = source.json("topic offsets t")[0]["latest"].as_i64().unwrap();
    for offset in 0..=end {
        source.out(&format!("group reset at-{offset} -t t --to {offset} --create"), "");
    }
    succeeds(&export(&source, &destination, "--finish"));

    assert_eq!(destination.json("topic offsets t")[0]["latest"], 4);
    let everything = "consume t -e -f %k=%s[%h]@%T;";
    assert_eq!(destination.out(everything, ""), source.out(everything, ""));
    assert_eq!(destination.json("topic describe t")[0]["configs"]["retention.ms"], "-1");
    for offset in 0..=end {
        let rest = format!("consume t -e -g at-{offset}");
        assert_eq!(destination.out(&rest, ""), source.out(&rest, ""), "from offset {offset}");
    }
    fails(&export(&source, &destination, ""), "already finished");
}

#[test]
fn schemas_keep_their_ids_even_if_they_were_deleted() {
    let [source, destination] = [World::new(), World::new()];
    source.out("topic create t", "");
    source.out("schema register old-value --type avro", "\"string\"");
    source.out("schema register t-value", ORDER);
    source.out("produce t --schema old-value", "\"early\"");
    source.out("produce t --schema t-value", r#"{"id":1}"#);
    source.out("schema delete old-value", "");
    fails(&source.run(&format!("export kafka {}", destination.broker.address()), ""), "--to-registry");
    succeeds(&export(&source, &destination, ""));
    succeeds(&export(&source, &destination, "--finish"));
    assert_eq!(destination.json("schema list"), source.json("schema list"));
    assert_eq!(destination.out("consume t -e --decode", ""), "\"early\"\n{\"id\":1}\n");
    destination
        .out("schema register t-value", &ORDER.replace("}]", r#"},{"name":"n","type":"int","default":0}]"#));
}

#[test]
fn a_destination_with_other_records_is_refused() {
    let [source, destination] = [World::with_order(), World::new()];
    fails(&export(&source, &source, ""), "the same cluster");
    destination.out("topic create t", "");
    destination.out("produce t", "theirs\n");
    fails(&export(&source, &destination, ""), "has records that this export has not written");
    destination.out("topic delete t", "");
    succeeds(&export(&source, &destination, ""));
    destination.out("produce t", "theirs\n");
    fails(&export(&source, &destination, "--finish"), "another producer has written to it");
    destination.out("topic delete t", "");
    succeeds(&export(&source, &destination, "--finish"));
    assert_eq!(destination.out("consume t -e --decode", ""), "{\"id\":1}\n");
}

#[test]
fn protected_records_are_not_copied_to_an_open_cluster() {
    let [source, open, destination] = [World::with_authorizer(), World::new(), World::with_authorizer()];
    source.out("topic create t", "");
    source.out("acl add --principal User:billing --consumer --topic t --group billing", "");
    fails(&export(&source, &open, ""), "no authorizer");
    assert_eq!(open.json("topic list"), json!([]));
    succeeds(&export(&source, &destination, "--finish"));
    assert_eq!(destination.json("acl list"), source.json("acl list"));
}
