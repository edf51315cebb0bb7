//! This build must answer on the data of each fixture as the version that wrote it did.

use crate::broker_process::BrokerProcess;
use crate::compatibility::fixture::{self, Medium, Storage};
use crate::compatibility::program::{HISTORY, Program};
use crate::compatibility::session::Session;
use crate::compatibility::{files, wait_for};
use ottla_core::nodes::BASE_LEVEL;
use serde_json::Value;
use std::collections::BTreeSet;

fn replay(medium: Medium, fixture: &str) {
    replay_on(&Storage::of_fixture(medium, fixture), medium, fixture);
}

/// An empty line of the answers stands for `kill -9` and a new start.
pub(crate) fn replay_on(storage: &Storage, medium: Medium, fixture: &str) {
    let answers = std::fs::read_to_string(medium.file(fixture, "jsonl")).unwrap();
    let lives: Vec<&str> = answers.split("\n\n").collect();
    assert!(lives.len() > 1 && lives.iter().all(|life| !life.is_empty()));
    let mut program = Program::of_this_build();
    program.settings.extend(answers.contains("ottla.undelete.id").then_some(HISTORY));
    for life in lives {
        let server = storage.serve(&program, &[]);
        if matches!(storage, Storage::Bucket(_)) {
            assert!(program.level(&server, &[]) >= BASE_LEVEL.into(), "{fixture}");
        }
        let mut session = Session::log_in(&server);
        for exchange in life.lines().map(|line| serde_json::from_str::<Value>(line).unwrap()) {
            // On a slow machine, a Fetch reaches its time limit and returns only the first batches.
            let attempts = if exchange["api"] == "Fetch" { 5 } else { 1 };
            let differences =
                (0..attempts).map(|_| difference(&exchange["response"], &session.answer(&exchange)));
            if let Some(differences) = differences.collect::<Option<Vec<_>>>() {
                let [api, path, request] = ["api", "path", "request"].map(|name| &exchange[name]);
                panic!("{medium:?} of {fixture}, {api} {path} {request}: {}", differences[0]);
            }
        }
    }
}

/// The path and the values of the first difference.
fn difference(expected: &Value, actual: &Value) -> Option<String> {
    let inner = match (expected, actual) {
        _ if expected == actual => return None,
        (Value::Object(fields), Value::Object(_)) => fields
            .iter()
            .find_map(|(name, field)| Some(format!("/{name}{}", difference(field, &actual[name])?))),
        (Value::Array(old), Value::Array(new)) => (0..old.len().min(new.len()))
            .find_map(|index| Some(format!("/{index}{}", difference(&old[index], &new[index])?))),
        _ => None,
    };
    inner.or_else(|| Some(format!(" was {expected}, but is {actual}")))
}

#[test]
fn every_stored_folder_opens_whole_and_takes_more() {
    fixture::names(Medium::Folder).iter().for_each(|fixture| replay(Medium::Folder, fixture));
}

#[test]
fn every_stored_bucket_opens_whole_and_takes_more() {
    fixture::names(Medium::Bucket).iter().for_each(|fixture| replay(Medium::Bucket, fixture));
}

#[test]
#[ignore = "needs version 0.1.1 as RELEASED_BINARY"]
fn a_node_joins_a_running_cluster_of_the_release_only_after_its_level_is_raised() {
    let storage = Storage::of_fixture(Medium::Bucket, "35e159a4-level-2");
    let (released, program) = (Program::released(), Program::of_this_build());
    let leader = storage.serve(&released, &[]);
    let refusal = program.serve_command(&storage.flags(), &[]).output().unwrap();
    let said = String::from_utf8_lossy(&refusal.stderr);
    assert!(!refusal.status.success() && said.contains("run `ottla cluster level 11`"), "{said}");
    assert_eq!(program.level(&leader, &[]), 2);

    // The fixture's killed nodes count as live for a while.
    let mut session = Session::log_in(&leader);
    wait_for("their departure", || {
        session.call("DescribeCluster", 0, &serde_json::json!({}))["brokers"][1].is_null()
    });
    assert_eq!(program.level(&leader, &["11"]), 11);
    let replica = program.serve(&storage.flags(), &[]);
    assert_eq!(replica.metric("ottla_is_leader"), Some(0.0));
}

#[test]
fn every_stored_backup_is_restored_whole() {
    let mut fixtures = fixture::names(Medium::Folder);
    fixtures.retain(|fixture| fixture::backup_file(fixture).exists());
    assert!(!fixtures.is_empty());
    for fixture in fixtures {
        let backup = Storage::new(Medium::Folder, files::unpack(&fixture::backup_file(&fixture)));
        let restored = Storage::new(Medium::Folder, files::Files::new());
        let program = Program::of_this_build();
        program.output(&["restore", backup.path(), restored.path()]);
        // Otherwise the fixture's open transactions and members would be fenced.
        program.output(&["promote", "--moved", restored.path()]);
        replay_on(&restored, Medium::Folder, &fixture);
    }
}

#[test]
fn stored_acls_keep_the_authorizer_on_although_their_version_did_not_record_it() {
    let storage = Storage::of_fixture(Medium::Folder, "35e159a4");
    let mut command = Program::of_this_build().command();
    command.args(["serve", "--listen=127.0.0.1:0", "--http=off"]).args(storage.flags());
    let log = tempfile::NamedTempFile::new().unwrap();
    assert!(!BrokerProcess::spawn(command.stderr(log.reopen().unwrap())).await_ready());
    let log = std::fs::read_to_string(&log).unwrap();
    assert!(log.contains("ottla.security.off=authentication,authorizer"), "{log}");
}

#[test]
fn a_stored_outbox_keeps_its_position_and_its_ids() {
    let storage = Storage::of_fixture(Medium::Folder, "level-11");
    let server = storage.serve(&Program::of_this_build(), &[]);
    let status = || {
        serde_json::from_str::<Value>(&server.request("GET", "/api/v1/outboxes").1).unwrap()["outboxes"][0]
            .clone()
    };
    wait_for("the relay", || status()["state"] == "unconfigured");
    assert_eq!(status()["position"], "0/153FBB0");
    assert_eq!(status()["can_recover"], true);
    assert!(server.metric(r#"ottla_state_bytes{of="outboxes"}"#).unwrap() > 0.0);
}

#[test]
fn a_stored_working_copy_keeps_holding_its_outbox() {
    let storage = Storage::of_fixture(Medium::Folder, "level-12");
    // The relay of a held outbox never connects.
    let settings = [
        "ottla.outbox.staged.url=postgres://ottla@127.0.0.1:1/shop",
        "ottla.outbox.staged.principal=User:admin",
    ];
    let server = storage.serve(&Program::of_this_build(), &settings);
    let held = || {
        let list: Value = serde_json::from_str(&server.request("GET", "/api/v1/outboxes").1).unwrap();
        let held = list["outboxes"].as_array().unwrap().iter().filter(|outbox| outbox["is_held"] == true);
        Vec::from_iter(held.map(|outbox| outbox["name"].clone()))
    };
    wait_for("the relay", || !held().is_empty());
    assert_eq!(held(), ["staged"]);
}

#[test]
fn a_stored_outbox_keeps_its_settings_its_password_and_its_pause() {
    let storage = Storage::of_fixture(Medium::Folder, "outbox-declarations");
    let server = storage.serve(&Program::of_this_build(), &["password.encoder.secret=fixture"]);
    let status = || {
        serde_json::from_str::<Value>(&server.request("GET", "/api/v1/outboxes").1).unwrap()["outboxes"][0]
            .clone()
    };
    // With a password that cannot be decrypted, it would be stopped.
    wait_for("the relay", || status()["state"] == "paused");
    assert_eq!(
        status()["settings"],
        serde_json::json!({"table": "events", "url": "postgres://ottla@127.0.0.1:1/shop"})
    );
}

#[test]
fn the_fixtures_have_every_kind_of_record_and_file() {
    let mut tags = BTreeSet::new();
    for fixture in fixture::names(Medium::Folder) {
        let folder = files::unpack(&Medium::Folder.file(&fixture, "zip"));
        let bucket = files::unpack(&Medium::Bucket.file(&fixture, "zip"));
        assert!(["segment-", "snapshot-", "run-"].iter().all(|prefix| files::has(&folder, prefix)));
        assert!(["log/", "snap/", "run/", "data/"].iter().all(|prefix| files::has(&bucket, prefix)));
        tags.extend([folder, bucket].iter().flat_map(files::replayed_tags));
    }
    let missing: Vec<_> =
        ottla_disk_format::record::KINDS.iter().filter(|(tag, _)| !tags.contains(tag)).collect();
    assert!(missing.is_empty(), "no fixture has {missing:?}; CONTRIBUTING.md says how to add one");
}
