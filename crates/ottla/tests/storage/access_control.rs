//! Data that was served with authentication or an authorizer is not served without them by accident.

use crate::storage::world::World;

const LOGIN: &str =
    "--set listeners=SASL_PLAINTEXT://127.0.0.1:0 --set sasl.enabled.mechanisms=SCRAM-SHA-512";
const AUTHORIZER: &str =
    "--set authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer";
const CLUSTER: &str = "--bucket s3://events/log";

/// Returns the `--set` flag that a refusal recommends.
fn way_forward(message: &str) -> String {
    let value = message.split_once("--set ").unwrap_or_else(|| panic!("{message}")).1;
    format!("--set {}", value.split_whitespace().next().unwrap())
}

#[test]
fn every_copy_of_secured_data_refuses_a_start_without_the_settings() {
    let world = World::new();
    world.serve(&format!("--data data {LOGIN} {AUTHORIZER}")).stop();
    world.out("backup backup --data data", "");
    world.out("restore backup restored", "");
    world.out("log salvage data --to salvaged", "");
    world.out(&format!("import folder data {CLUSTER}"), "");
    world.out("restore s3://events/log downloaded", "");
    for place in ["--data data", "--data restored", "--data salvaged", "--data downloaded", CLUSTER] {
        for (flags, missing) in [
            ("--log warn", "authentication,authorizer"),
            (LOGIN, "authorizer"),
            (AUTHORIZER, "authentication"),
        ] {
            let message = world.refusal(&format!("{place} {flags}"));
            assert_eq!(way_forward(&message), format!("--set ottla.security.off={missing}"), "{place}");
        }
        world.serve(&format!("{place} {LOGIN} {AUTHORIZER}")).stop();
    }
}

#[test]
fn security_is_turned_off_by_saying_so_once() {
    for place in ["--data data", CLUSTER] {
        let world = World::new();
        world.serve(&format!("{place} {LOGIN} {AUTHORIZER}")).stop();
        let open = format!("{place} --set ottla.cluster.settings.version=2");
        let off = way_forward(&world.refusal(&open));
        world.serve(&format!("{open} {off}")).stop();
        world.serve(&open).stop();

        // Left in a file, the key would undo the protection for good.
        let secured = format!("{place} {LOGIN} {AUTHORIZER} --set ottla.cluster.settings.version=3");
        assert!(world.refusal(&format!("{secured} {off}")).contains("remove it"));
    }
}

#[test]
fn a_new_anonymous_listener_is_refused_unless_it_is_on_loopback() {
    let world = World::new();
    world.serve(&format!("--data data {LOGIN}")).stop();
    let with = |host| {
        format!("--data data {LOGIN} --set listeners=SASL_PLAINTEXT://127.0.0.1:0,PLAINTEXT://{host}:0")
    };
    world.serve(&with("localhost")).stop();
    assert_eq!(way_forward(&world.refusal(&with("0.0.0.0"))), "--set ottla.security.off=authentication");
}

#[test]
fn offline_commands_need_no_security_settings_and_keep_the_stored_ones() {
    let world = World::new();
    world.serve(&format!("--data data {LOGIN}")).stop();
    world.out("user add ann --data data", "secret\n");
    assert!(world.refusal("--data data").contains("requires authentication"));
}

#[test]
fn an_import_that_had_to_log_in_is_not_served_without_authentication() {
    let world = World::new();
    world.out("user add ann --data source", "secret\n");
    std::fs::write(world.path("password"), "secret").unwrap();
    let source = world.serve(&format!("--data source {LOGIN}"));
    let login = "--sasl-mechanism SCRAM-SHA-512 --sasl-user ann --sasl-password-file password";
    let report = world.out(&format!("import kafka {} --data copy --finish {login}", source.address), "");
    assert!(report.contains("start with the source's security settings and: ottla serve"), "{report}");
    assert_eq!(way_forward(&world.refusal("--data copy")), "--set ottla.security.off=authentication");
    world.serve(&format!("--data copy {LOGIN}")).stop();
}
