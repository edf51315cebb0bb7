//! Where the data is kept: no setting is accepted without effect, and the first user can be made in every place.

use crate::storage::world::{World, finish};

const SCRAM_ONLY: &str =
    "--set listeners=SASL_PLAINTEXT://127.0.0.1:0 --set sasl.enabled.mechanisms=SCRAM-SHA-256";

/// `ottla config` reports a bad configuration as its result, and the other commands as wrong usage.
fn refusal_status(line: &str) -> i32 {
    if line.starts_with("config") { 1 } else { 2 }
}

#[test]
fn a_url_is_refused_wherever_a_path_is_expected() {
    let world = World::new();
    std::fs::write(world.path("a.toml"), "data = 's3://events/s'").unwrap();
    std::fs::write(world.path("a.properties"), "log.dir=file:/var/lib/kafka").unwrap();
    for line in [
        "user add admin --data s3://events/s",
        "serve --data s3://events/s",
        "serve --set log.dirs=s3://events/s",
        "serve --config a.toml",
        "serve --config a.properties",
        "serve --memory --audit-log s3://events/audit",
        "serve --memory --set ssl.keystore.location=file:///key.pem",
        "config --set log.dirs=s3://events/s",
        "backup s3://events/copy",
        "restore s3://events/s s3://events/copy",
        "log verify s3://events/s",
        "log salvage data --to s3://events/s",
    ] {
        let message = world.err(line, refusal_status(line));
        assert!(message.contains("a URL, not a path"), "{line}: {message}");
    }
    for variable in ["OTTLA_DATA", "KAFKA_LOG_DIRS"] {
        let outcome = finish(world.command("serve").env(variable, "s3://events/s").spawn().unwrap(), "");
        assert!(outcome.status == Some(2) && outcome.err.contains("a URL, not a path"), "{outcome:?}");
    }
    assert_eq!(world.path("").read_dir().unwrap().count(), 2, "only the two configuration files");
    let embedded = ottla::Broker::on_folder("s3://events/s").start().unwrap_err();
    assert!(embedded.to_string().contains("a URL, not a path"));
}

#[test]
fn two_places_for_the_data_are_refused_from_every_source() {
    let world = World::new();
    std::fs::write(world.path("a.toml"), "[broker]\nlog.dirs = './ottla-data'").unwrap();
    std::fs::write(world.path("both.toml"), "data = 'data'\nmemory = true").unwrap();
    for (line, remedy) in [
        ("serve --bucket s3://events/s --set log.dirs=data", "add --archive"),
        ("serve --bucket s3://events/s --data ./ottla-data", "add --archive"),
        ("serve --bucket s3://events/s --config a.toml", "add --archive"),
        ("config --bucket s3://events/s --set log.dir=data", "add --archive"),
        ("user list --bucket s3://events/s --data data", "add --archive"),
        ("config --archive", "requires --bucket"),
        ("serve --memory --set log.dirs=data", "cannot be used with"),
        ("serve --config both.toml", "cannot be used with"),
    ] {
        let message = world.err(line, refusal_status(line));
        assert!(message.contains(remedy), "{line}: {message}");
    }
    assert!(world.store.objects().is_empty());
}

#[test]
fn the_command_in_the_warning_makes_the_first_user_in_every_place() {
    for place in ["--data data", "--bucket s3://events/s", "--data data --archive --bucket s3://events/s"] {
        let world = World::new();
        std::fs::write(world.path("password"), "secret\n").unwrap();
        // A password for another mechanism does not help.
        world.out(&format!("user add other {place}"), "secret\n");
        let log = world.serve(&format!("{place} {SCRAM_ONLY}")).stop();
        let (_, advice) = log.split_once("no client can log in").unwrap();
        let command = advice.split('`').nth(1).unwrap().replace("ottla user add NAME", "user add admin");
        world.out(&command, "secret\n");
        let broker = world.serve(&format!("{place} {SCRAM_ONLY}"));
        let login = "--sasl-mechanism SCRAM-SHA-256 --sasl-user admin --sasl-password-file password";
        assert!(world.out(&format!("user list -b {} {login}", broker.address), "").contains("other"));
        assert!(!broker.stop().contains("no client can log in"));
    }
}

#[test]
fn a_bucket_with_a_running_node_is_refused() {
    let world = World::new();
    let node = world.serve("--bucket s3://events/s");
    assert!(world.err("user add admin --bucket s3://events/s", 1).contains("use --bootstrap-server"));
    assert!(!world.out(&format!("user list -b {}", node.address), "").contains("admin"));
}

#[test]
fn adding_a_user_does_not_apply_the_default_retention() {
    let world = World::new();
    let flags = "--data data --set log.retention.ms=-1";
    let broker = world.serve(flags);
    world.out(&format!("produce t -i json -b {}", broker.address), r#"{"value":"old","timestamp":1000}"#);
    broker.stop();
    world.out("user add admin --data data", "secret\n");
    let broker = world.serve(flags);
    assert_eq!(world.out(&format!("consume t --exit-at-end -b {}", broker.address), ""), "old\n");
}
