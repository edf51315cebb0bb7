//! What happens at the switch and after it: changed behaviour, retention, and a repeated `--finish`.

use super::Move;
use crate::storage::world::{World, wait_until};
use ottla_wire::messages::DescribeConfigsRequest;
use serde_json::json;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

const HOUR: Duration = Duration::from_secs(3600);

/// A line for `produce --input json`.
fn record_at(time: SystemTime, value: &str) -> String {
    let timestamp = time.duration_since(UNIX_EPOCH).unwrap().as_millis() as u64;
    format!("{}\n", json!({"value": value, "timestamp": timestamp}))
}

#[test]
fn a_second_finish_compares_the_copy_with_the_source() {
    let step = Move::new("--memory", "--data copy");
    step.on_source("produce t", "0\n1\n");
    step.on_source("consume t --count 1 --group readers", "");
    step.import("--finish");
    let report = step.import("--finish --verify all");
    assert_eq!((&report["verified"], &report["advanced_groups"]), (&json!("all"), &json!([])));
    assert_eq!(report["changed_groups"], json!([]));
    step.on_source("produce t", "forgotten\n");
    for flags in ["--finish", "--finish --force --verify all"] {
        step.refuses(flags, "the source has received records that the copy lacks, in t.");
    }
    // The ends are equal again, and the records are not.
    let copy = step.world.serve(step.place);
    step.on(&copy, "produce t", "new\n");
    copy.stop();
    step.refuses("--finish", "it has a different batch at offset 2. A client has kept using the source.");
    assert_eq!(step.on(&step.world.serve(step.place), "consume t -e", ""), "0\n1\nnew\n");
}

#[test]
fn a_second_finish_copies_the_offsets_that_groups_have_committed_on_the_source() {
    for place in ["--data copy", "--bucket s3://events/copy"] {
        let step = Move::new("--memory", place);
        step.on_source("produce t", "0\n1\n2\n3\n");
        for group in ["ahead", "rewound", "still"] {
            step.on_source(&format!("consume t --count 1 --group {group}"), "");
        }
        step.import("--finish");
        step.on_source("consume t --count 1 --group ahead", "");
        step.on_source("consume t --count 2 --group new", "");
        step.on_source("group reset rewound --topic t --to 0", "");
        let second = step.import("--finish");
        step.on_source("consume t --count 1 --group ahead", "");
        let third = step.import("--finish");
        let copy = step.world.serve(place);
        let next = |group| step.on(&copy, &format!("consume t --count 1 --group {group}"), "");
        assert_eq!(["ahead", "new", "rewound", "still"].map(next), ["3\n", "2\n", "0\n", "1\n"]);
        assert_eq!(second["updated_groups"], json!(["ahead", "new", "rewound"]));
        assert_eq!(third["updated_groups"], json!(["ahead"]));
    }
}

#[test]
fn a_second_finish_never_moves_a_group_that_has_run_on_the_copy() {
    let step = Move::new("--memory", "--data copy");
    step.on_source("produce t", "0\n1\n2\n3\n");
    step.on_source("consume t --count 1 --group readers", "");
    let copy = step.finish();
    step.on(&copy, "consume t --count 1 --group readers", "");
    copy.stop();
    assert_eq!(step.import("--finish")["changed_groups"], json!(["readers"]));
    step.on_source("consume t -e --group readers", "");
    step.refuses("--finish", r#"differ in the offsets of group "readers""#);
    assert_eq!(step.import("--finish --force")["advanced_groups"], json!(["readers"]));
    assert_eq!(step.on(&step.world.serve(step.place), "consume t -e --group readers", ""), "2\n3\n");
}

#[test]
fn a_second_finish_names_every_other_change_and_accepts_its_repetition_on_the_copy() {
    const RIGHTS: &str = "--set authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer \
                          --set super.users=User:ANONYMOUS";
    const CHANGES: [(&str, &str); 9] = [
        ("topic alter t --partitions 2", r#"the partitions of topic "t""#),
        ("topic alter t --config retention.ms=-1", r#"retention.ms of topic "t""#),
        ("topic delete-records t --partition 0 --before 1", r#"the deleted records of topic "t""#),
        ("acl remove --principal User:former --producer --topic t", "User:former"),
        ("acl add --principal User:new --producer --topic t", "User:new"),
        ("quota set --user new producer_byte_rate=1000", "producer_byte_rate of "),
        ("group config g --set share.auto.offset.reset=earliest", r#"reset of group "g""#),
        ("cluster config --set log.retention.ms=-1", "log.retention.ms of the cluster"),
        ("user add alice", ""),
    ];
    let step = Move::new(&format!("--memory {RIGHTS}"), "--data copy");
    step.on_source("produce t", "0\n1\n");
    step.on_source("acl add --principal User:former --producer --topic t", "");
    step.import("--finish");
    for (change, _) in CHANGES {
        step.on_source(change, "secret\n");
    }
    let refusal = step.world.err(&step.line("--finish"), 1);
    for (change, difference) in CHANGES {
        assert!(refusal.contains(difference), "{change}: {refusal}");
    }
    assert_eq!(step.import("--finish --force")["users_without_password"], json!(["alice"]));

    let copy = step.world.serve(&format!("--data copy {RIGHTS}"));
    for (change, _) in CHANGES {
        step.on(&copy, change, "secret\n");
    }
    copy.stop();
    assert_eq!(step.import("--finish")["users_without_password"], json!([]));
}

#[test]
fn a_second_finish_notices_created_topics_and_keeps_deleted_ones() {
    let step = Move::new("--memory", "--data copy");
    step.on_source("produce t", "0\n");
    step.import("--finish");
    step.on_source("topic delete t", "");
    assert_eq!(step.import("--finish")["only_in_copy"], json!([r#"topic "t""#]));
    step.on_source("topic create t", "");
    step.on_source("topic create empty", "");
    step.refuses("--finish", r#"differ in topic "empty", the id of topic "t""#);
    assert_eq!(step.on(&step.world.serve(step.place), "consume t -e", ""), "0\n");
}

#[test]
fn a_second_finish_accepts_a_copy_that_has_been_served() {
    let step = Move::new("--memory", "--data copy");
    step.on_source("produce t", "0\n1\n");
    let copy = step.finish();
    step.on(&copy, "produce t", "2\n");
    step.on(&copy, "topic delete-records t --before 1", "");
    step.on(&copy, "produce new", "0\n");
    copy.stop();
    assert_eq!(step.import("--finish --verify all")["verified"], "all");
    let copy = step.world.serve(step.place);
    assert_eq!(
        ["t", "new"].map(|topic| step.on(&copy, &format!("consume {topic} -e"), "")),
        ["1\n2\n", "0\n"]
    );
}

#[test]
fn retention_spares_the_imported_records_that_a_group_has_yet_to_read() {
    // As with Kafka, the source still has records that are past their retention.
    let step = Move::new("--memory --set log.retention.check.interval.ms=86400000", "--data copy");
    for topic in ["t", "without-group"] {
        for (days, value) in [(8, "read"), (8, "unread"), (3, "young")] {
            let record = record_at(SystemTime::now() - days * 24 * HOUR, value);
            step.on_source(&format!("produce {topic} --input json"), &record.repeat(2));
        }
    }
    step.on_source("consume t --count 3 --group slow", "");
    let text = step.text("--dry-run");
    assert!(text.contains("which remain for another retention.ms, in: t, without-group\n"), "{text}");
    assert_eq!(step.import("--finish")["expired_topics"], json!(["t", "without-group"]));
    let flags = "--data copy --set log.retention.check.interval.ms=50 --set ottla.retention.grace.ms=0";
    let copy = step.world.serve(flags);
    let values = |copy, topic: &str| step.on(copy, &format!("consume {topic} -e"), "");
    wait_until("retention has run", || values(&copy, "without-group") == "young\nyoung\n");
    assert_eq!(values(&copy, "t"), "unread\nyoung\nyoung\n");
    assert_eq!(step.on(&copy, "consume t -e --group slow", ""), "unread\nyoung\nyoung\n");
    wait_until("what the group has read is deleted", || values(&copy, "t") == "young\nyoung\n");
}

#[test]
fn settings_of_the_brokers_are_carried_over_or_named() {
    let (step, relay) =
        Move::relayed("--memory --set offsets.retention.minutes=129600 --set num.partitions=4");
    // Before Kafka 3.6 one key limits timestamps, and by default it accepts all.
    relay.edit(|_: &DescribeConfigsRequest, response| {
        for configs in response.results.iter_mut().map(|result| &mut result.configs) {
            configs.retain(|entry| !entry.name.ends_with("timestamp.after.max.ms"));
            for entry in configs {
                entry.name = entry.name.replace("timestamp.before", "timestamp.difference").as_str().into();
            }
        }
    });
    step.on_source("produce t", "0\n");
    let unlimited = format!("message.timestamp.after.max.ms={}", i64::MAX);
    let text = step.text("--dry-run");
    for line in [
        format!("set on the topics, because the source's brokers have different defaults: {unlimited}"),
        "stored with the copy, and used unless the broker sets them: offsets.retention.minutes=129600"
            .to_owned(),
        format!(
            "will change unless you pass `ottla serve` these values from the source's brokers: log.{unlimited}, num.partitions=4"
        ),
    ] {
        assert!(text.lines().any(|printed| printed == line), "{line}\n{text}");
    }
    let copy = step.finish();
    step.on(&copy, "produce t --input json", &record_at(SystemTime::now() + 2 * HOUR, "ahead"));
    let minutes = step.on(&copy, "cluster config offsets.retention.minutes", "");
    assert!(minutes.contains("129600"), "{minutes}");
}

#[test]
fn topics_that_are_created_after_the_switch_keep_as_much_as_on_the_source() {
    let keeps_more = "--set log.retention.hours=-1 --set log.cleaner.delete.retention.ms=999000000";
    let step = Move::new(&format!("--memory {keeps_more} --set log.retention.bytes=1000000"), "--data copy");
    let report = step.import("--finish");
    assert_eq!(
        report["stored_settings"],
        json!({"log.retention.ms": "-1", "log.cleaner.delete.retention.ms": "999000000"})
    );
    assert_eq!(report["other_settings"], json!({"log.retention.bytes": "1000000"}));

    let copy = step.world.serve("--data copy --set log.retention.check.interval.ms=50");
    step.on(&copy, "topic create short -c retention.ms=1000", "");
    let old = record_at(SystemTime::now() - 30 * 24 * HOUR, "old");
    for topic in ["new", "short"] {
        step.on(&copy, &format!("produce {topic} --input json"), &old);
    }
    wait_until("retention has run", || step.on(&copy, "consume short -e", "").is_empty());
    assert_eq!(step.on(&copy, "consume new -e", ""), "old\n");
}

#[test]
fn stray_keys_of_server_properties_are_all_named_in_plain_text() {
    let world = World::new();
    std::fs::write(world.path("server.properties"), "first.stray=1\nsecond.stray=2\n").unwrap();
    for (command, status) in [("config", 1), ("serve --memory", 2)] {
        let message = world.err(&format!("{command} --config server.properties"), status);
        assert!(message.contains("'first.stray'") && message.contains("'second.stray'"), "{message}");
        assert!(!message.contains(r"\n"), "{message}");
    }
}

#[test]
fn a_message_limit_that_no_broker_can_honour_is_reported() {
    let step = Move::new("--memory", "--data copy");
    step.on_source("topic create large -c max.message.bytes=52428800", "");
    step.on_source("topic create usual -c max.message.bytes=10485760", "");
    for flags in ["--dry-run", "--finish"] {
        assert_eq!(step.import(flags)["oversized_topics"], json!(["large"]), "{flags}");
    }
}
