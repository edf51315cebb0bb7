//! The program that writes a fixture; CONTRIBUTING.md has its command.
//!
//! The brokers that write have their clock in the next century. So no transaction, token or offset of a fixture expires
//! when a test opens it. Every broker ends by `kill -9`.

use crate::compatibility::files::{self, Files};
use crate::compatibility::fixture::{self, Medium, Storage};
use crate::compatibility::program::{HISTORY, Program, Server};
use crate::compatibility::script::Player;
use crate::compatibility::session::Session;
use crate::compatibility::{here, wait_for};
use ottla_core::nodes::BASE_LEVEL;
use ottla_disk_format::{Geometry, Identity};
use serde_json::{Value, json};
use std::path::Path;
use tempfile::TempPath;

const HOUR: u64 = 3600;
const CENTURY: u64 = 100 * 365 * 24 * HOUR;
/// The section `bulk` has more batches than half of this, which starts a rewrite.
const SHORT_TAIL: &str = "ottla.tail.max.batches=16";

#[test]
#[ignore = "writes a fixture"]
fn write_fixture() {
    let name = create_fixture();
    let library = compile_future_clock();
    for medium in [Medium::Folder, Medium::Bucket] {
        let storage = Storage::new(medium, initial_files(medium));
        let mut players = [Player::new("a"), Player::new("b")];
        write(&storage, &library, &mut players);
        files::pack(&storage.files(), &medium.file(&name, "zip"));
        let later: &[&str] = match medium {
            Medium::Folder => &["read schemas", "continue schemas"],
            Medium::Bucket => &["read schemas", "continue schemas", "continue permits"],
        };
        let answers = record(&Storage::of_fixture(medium, &name), &mut players, later);
        std::fs::write(medium.file(&name, "jsonl"), answers).unwrap();
    }
    if std::env::var_os("RELEASED_BINARY").is_some() {
        let folder = Storage::of_fixture(Medium::Folder, &name);
        let backup = Storage::new(Medium::Folder, Files::new());
        Program::released().output(&["backup", backup.path(), "--data", folder.path()]);
        files::pack(&backup.files(), &fixture::backup_file(&name));
    }
}

/// Returns its name.
fn create_fixture() -> String {
    let name = std::env::var("FIXTURE").unwrap();
    // This fails for an existing fixture, which is never written again.
    std::fs::create_dir(here("fixtures").join(&name)).unwrap();
    name
}

fn compile_future_clock() -> TempPath {
    let library = tempfile::NamedTempFile::new().unwrap().into_temp_path();
    let mut compiler = std::process::Command::new("cc");
    compiler.args(["-shared", "-fPIC", "-o"]).arg(&library).arg(here("future.c"));
    assert!(compiler.status().unwrap().success());
    library
}

fn ahead(library: &Path, seconds: u64) -> Program {
    let mut program = Program::released();
    program.environment = vec![("LD_PRELOAD", library.into()), ("SECONDS_AHEAD", seconds.to_string().into())];
    program
}

/// A folder gets the smallest segments, as it does on a small disk, because only whole segments are adopted.
fn initial_files(medium: Medium) -> Files {
    let identity = Identity { log_id: 1, shard: 0, geometry: Geometry::new(4 << 20).unwrap() };
    let file = ("identity".to_owned(), identity.encode().to_vec());
    (medium == Medium::Folder).then_some(file).into_iter().collect()
}

/// The first player's state ends up in the snapshot, and the second one's in the log after it.
fn write(storage: &Storage, library: &Path, [first, second]: &mut [Player; 2]) {
    let ahead = |seconds| ahead(library, seconds);
    // An import would give a bucket the highest level at once.
    if let Storage::Folder(folder) = storage {
        write_import(folder.path(), &ahead(CENTURY));
        if highest_level(&ahead(0)).parse::<i16>().unwrap() >= 12 {
            write_section(storage, &ahead(CENTURY), first, "rewinds");
            write_held_outbox(storage, &ahead(CENTURY));
        }
    }
    let server = storage.serve(&ahead(CENTURY), &[&format!("ottla.cluster.level.max={BASE_LEVEL}")]);
    first.play("idle", &mut Session::log_in(&server), None);
    drop(server);

    let mut program = ahead(CENTURY + 4 * HOUR);
    write_runs(storage, &program, first);
    write_state(storage, &program, first, &BASE_LEVEL.to_string());
    if matches!(storage, Storage::Folder(_)) {
        write_section(storage, &program, first, "contracts");
        write_section(storage, &program, first, "schemas");
        program.settings.push(HISTORY);
        write_section(storage, &program, first, "deletions");
    }
    write_snapshot(storage, &program, first);

    if matches!(storage, Storage::Folder(_)) {
        write_expiry(storage, &program);
    }
    write_runs(storage, &program, second);
    write_state(storage, &program, second, &highest_level(&program));
    write_section(storage, &program, second, "contracts");
    write_section(storage, &program, second, "schemas");
    if matches!(storage, Storage::Folder(_)) {
        write_section(storage, &program, second, "deletions");
        write_outbox(storage, &program);
    } else {
        write_permit(storage, &program, second);
    }
}

/// Only a folder has this, because a cluster would refuse a node with other settings.
fn write_expiry(storage: &Storage, program: &Program) {
    let expiry = ["producer.id.expiration.ms=7200000", "transactional.id.expiration.ms=7200000"];
    let server = storage.serve(program, &expiry);
    let mut session = Session::log_in(&server);
    wait_for("the expiry of the idle producer", || {
        let producers = json!({"topics": [{"name": "idle", "partitionIndexes": [0]}]});
        let producers = session.call("DescribeProducers", 0, &producers);
        let ids = session.call("DescribeTransactions", 0, &json!({"transactionalIds": ["idle"]}));
        producers.pointer("/topics/0/partitions/0/activeProducers/0").is_none()
            && ids["transactionStates"][0]["errorCode"] != 0
    });
}

/// Only a folder has an outbox, because a cluster would refuse the nodes that lack its settings.
fn write_outbox(storage: &Storage, program: &Program) {
    stream_outbox(storage, program, "shop", &["delete=true"]);
}

/// This comes before the players' state, because the start that holds an outbox also fences the clients.
fn write_held_outbox(storage: &Storage, program: &Program) {
    let server = stream_outbox(storage, program, "staged", &["publication=ottla_shop", "topic=staged"]);
    let configs = [json!({"name": "action", "value": r#""pause""#})];
    let pause = json!({"resources": [{"resourceType": 112, "resourceName": "staged", "configs": configs}]});
    let response = Session::log_in(&server).call("IncrementalAlterConfigs", 1, &pause);
    assert_eq!(response["responses"][0]["errorCode"], 0, "{response}");
    drop(server);
    write_created_outbox(storage, program);
    std::fs::write(Path::new(storage.path()).join("copied"), "").unwrap();
    drop(storage.serve(program, &[]));
}

/// It never starts, because no server listens at its address.
fn write_created_outbox(storage: &Storage, program: &Program) {
    let server = storage.serve(program, &["password.encoder.secret=fixture"]);
    let settings = [
        ("action", r#""create""#),
        ("ottla.outbox.created.url", "postgres://ottla@127.0.0.1:1/shop"),
        ("ottla.outbox.created.password", "hunter2"),
        ("ottla.outbox.created.table", "events"),
    ];
    let configs = settings.map(|(name, value)| json!({"name": name, "value": value}));
    let create = json!({"resources": [{"resourceType": 112, "resourceName": "created", "configs": configs}]});
    let response = Session::log_in(&server).call("IncrementalAlterConfigs", 1, &create);
    assert_eq!(response["responses"][0]["errorCode"], 0, "{response}");
}

fn stream_outbox(storage: &Storage, program: &Program, name: &str, settings: &[&str]) -> Server {
    let Ok(url) = std::env::var("OUTBOX_URL") else {
        panic!("CONTRIBUTING.md has the command that starts the database")
    };
    let url = format!("url={url}");
    let settings = [&[&url, "principal=User:admin"], settings].concat();
    let settings = Vec::from_iter(settings.iter().map(|setting| format!("ottla.outbox.{name}.{setting}")));
    let server = storage.serve(program, &Vec::from_iter(settings.iter().map(String::as_str)));
    wait_for("the outbox", || {
        server.metric(&format!(r#"ottla_outbox_state{{outbox="{name}",state="streaming"}}"#)) == Some(1.0)
    });
    server
}

/// A permit needs a witness, so only a bucket has one.
fn write_permit(storage: &Storage, program: &Program, player: &mut Player) {
    let pattern = ["ottla.transactions.early.ack.pattern=.*-early"];
    let server = storage.serve(program, &pattern);
    let _witness = program.serve(&storage.flags(), &pattern);
    wait_for("a witness", || server.metric("ottla_early_ack_witness") != Some(-1.0));
    player.play("permits", &mut Session::log_in(&server), None);
    // The leader must not notice the end of its witness.
    drop(server);
}

fn write_snapshot(storage: &Storage, program: &Program, player: &mut Player) {
    let older = newest_snapshot(storage);
    let server = storage.serve(program, &["ottla.snapshot.bytes=1048576"]);
    player.play("once", &mut Session::log_in(&server), None);
    wait_for("a snapshot", || newest_snapshot(storage) > older);
}

fn newest_snapshot(storage: &Storage) -> Option<String> {
    storage.files().into_keys().rfind(|name| name.starts_with("snap") && !name.ends_with(".tmp"))
}

/// The log begins as the copy of an empty cluster.
fn write_import(folder: &Path, program: &Program) {
    let source = ottla::Broker::in_memory().start().unwrap();
    program.output(&[
        "import",
        "kafka",
        &source.bootstrap(),
        "--finish",
        &format!("--data={}", folder.display()),
    ]);
}

fn write_section(storage: &Storage, program: &Program, player: &mut Player, section: &str) {
    let server = storage.serve(program, &[]);
    player.play(section, &mut Session::log_in(&server), None);
}

fn write_runs(storage: &Storage, program: &Program, player: &mut Player) {
    if matches!(storage, Storage::Folder(_)) {
        let server = storage.serve(program, &["ottla.tail.max.bytes=12582912", "ottla.erase.delay.ms=-1"]);
        let before = server.metric("ottla_adopted_bytes");
        player.play("adopt", &mut Session::log_in(&server), None);
        wait_for("the adoption", || server.metric("ottla_adopted_bytes") > before);
        drop(server);
        // The erasure after a start punches out the originals of the small batches.
        let has_holes =
            || storage.files().iter().any(|(name, list)| name.starts_with("holes-") && !list.is_empty());
        if !has_holes() {
            let _server = storage.serve(program, &["ottla.erase.delay.ms=0"]);
            wait_for("a sweep", has_holes);
        }
        write_split_part(storage, program, player);
    }
    let server = storage.serve(program, &[SHORT_TAIL]);
    player.play("bulk", &mut Session::log_in(&server), None);
    wait_for("the rewrite", || server.metric("ottla_tail_batches").is_some_and(|batches| batches <= 8.0));
}

/// Leaves a part that has lost its first segment, and an index that was rebuilt.
fn write_split_part(storage: &Storage, program: &Program, player: &mut Player) {
    let settings = ["ottla.tail.max.bytes=12582912", "ottla.erase.delay.ms=0"];
    let server = storage.serve(program, &settings);
    let reclaimed = || server.metric(r#"ottla_maintenance_written_bytes_total{kind="reclaim"}"#);
    let mut session = Session::log_in(&server);
    let before = server.metric("ottla_adopted_bytes").unwrap();
    player.play("split", &mut session, None);
    wait_for("the adoption", || server.metric("ottla_adopted_bytes") > Some(before + 8e6));
    player.play("evacuate", &mut session, None);
    wait_for("an evacuation", || reclaimed() > Some(0.0));
    wait_for("its end", || server.metric(r#"ottla_maintenance_running_jobs{kind="reclaim"}"#) == Some(0.0));
    drop(server);
    let indexes = storage.files().into_keys().filter(|name| name.starts_with("index-"));
    let index = Path::new(storage.path()).join(indexes.max().unwrap());
    std::fs::remove_file(&index).unwrap();
    let _server = storage.serve(program, &[]);
    wait_for("the new index", || index.exists());
}

/// On a bucket, a replica takes the records and writes them to data objects.
fn write_state(storage: &Storage, program: &Program, player: &mut Player, level: &str) {
    let server = storage.serve(program, &[]);
    let mut session = Session::log_in(&server);
    let replica: Option<Server> = matches!(storage, Storage::Bucket(_)).then(|| {
        // A killed replica counts as live for a while, and its level is unknown to this leader.
        wait_for("the departure of earlier nodes", || {
            session.call("DescribeCluster", 0, &json!({}))["brokers"][1].is_null()
        });
        program.level(&server, &[level]);
        program.serve(&storage.flags(), &[])
    });
    let mut producer = replica.as_ref().map(Session::log_in);
    player.play("state", &mut session, producer.as_mut());
}

fn highest_level(program: &Program) -> String {
    let keys: Value =
        serde_json::from_str(&program.output(&["config", "ottla.cluster.level.max", "--json"])).unwrap();
    keys[0]["default"].as_str().unwrap().to_owned()
}

/// What the writing version answers on its own data, at the true time. `later` has the sections that not every
/// player has prepared.
fn record(storage: &Storage, players: &mut [Player; 2], later: &[&str]) -> String {
    let first: &[&str] = match storage {
        Storage::Folder(_) => &["read adopted", "read", "continue", "undelete"],
        Storage::Bucket(_) => &["read", "continue"],
    };
    // The first player has written neither schemas nor permits to a bucket.
    let without_schemas = usize::from(matches!(storage, Storage::Bucket(_)));
    let lives = [(first, later), (&["read again"], &["read schemas"])];
    let mut program = Program::released();
    program.settings.extend(matches!(storage, Storage::Folder(_)).then_some(HISTORY));
    let lives = lives.map(|(sections, schema_sections)| {
        let server = storage.serve(&program, &[]);
        let mut session = Session::log_in(&server);
        let mut lines = Vec::new();
        for section in sections {
            lines.extend(players.iter_mut().flat_map(|player| player.play(section, &mut session, None)));
        }
        for section in schema_sections {
            let players = players.iter_mut().skip(without_schemas);
            lines.extend(players.flat_map(|player| player.play(section, &mut session, None)));
        }
        lines.iter().map(Value::to_string).collect::<Vec<_>>().join("\n")
    });
    lives.join("\n\n") + "\n"
}
