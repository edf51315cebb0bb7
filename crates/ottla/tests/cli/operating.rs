//! Quotas, the configuration of groups, log levels, nodes, and ACLs that would match nothing.

use crate::broker_process::BrokerProcess;
use crate::cli::{TestBroker, command, finish, leave_open, run};
use ottla::Broker;
use ottla_core::config::TOPIC_KEYS;
use ottla_pattern::JavaPattern;
use serde_json::{Value, json};
use std::io::{BufRead, BufReader};

fn with_authorizer() -> TestBroker {
    let builder = Broker::in_memory()
        .set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer")
        .set("super.users", "User:ANONYMOUS");
    TestBroker(builder.start().unwrap())
}

fn words(text: &str) -> Vec<String> {
    text.lines().map(|line| line.split_whitespace().collect::<Vec<_>>().join(" ")).collect()
}

#[test]
fn quotas_of_every_kind_of_entity_are_set_listed_and_deleted() {
    let broker = TestBroker::new();
    broker.out("quota set --user alice producer_byte_rate=10MiB request_percentage=12.5", "");
    broker.out("quota set --user alice --default-client-id consumer_byte_rate=2kB/s", "");
    broker.out("quota set --default-user controller_mutation_rate=3", "");
    broker.out("quota set --client-id app producer_byte_rate=500", "");
    broker.out("quota set --ip 10.0.0.7 connection_creation_rate=20", "");
    broker.out("quota set --default-ip connection_creation_rate=100", "");
    let expected = [
        "USER CLIENT-ID IP QUOTA LIMIT",
        "alice <default> - consumer_byte_rate 2000 (1.95 KiB/s)",
        "- app - producer_byte_rate 500",
        "- - <default> connection_creation_rate 100",
        "- - 10.0.0.7 connection_creation_rate 20",
        "<default> - - controller_mutation_rate 3",
        "alice - - producer_byte_rate 10485760 (10.00 MiB/s)",
        "alice - - request_percentage 12.5",
    ];
    assert_eq!(words(&broker.out("quota list", "")), expected);
    assert_eq!(broker.column("quota list --user alice", "limit"), "2000.0 10485760.0 12.5");
    let default = json!([{ "entity": { "user": null }, "quota": "controller_mutation_rate", "limit": 3.0 }]);
    assert_eq!(broker.json("quota list --default-user"), default);

    assert_eq!(broker.column("quota delete --user alice request_percentage", "limit"), "12.5");
    assert_eq!(broker.column("quota delete --user alice", "quota"), "producer_byte_rate");
    assert_eq!(broker.column("quota list --user alice", "quota"), "consumer_byte_rate");
    assert!(broker.err("quota delete --user alice").contains("user \"alice\" has no quota"));
}

#[test]
fn a_quota_that_would_limit_no_client_is_refused() {
    let broker = TestBroker::new();
    for (flags, expected) in [
        ("--user * producer_byte_rate=1", "--default-user for all"),
        ("--client-id app-* producer_byte_rate=1", "is not a wildcard"),
        ("--client-id <default> producer_byte_rate=1", "--default-client-id for all"),
        ("--user User:a producer_byte_rate=1", "\"a\", not \"User:a\""),
        ("--user a producer_bytes_rate=1", "Did you mean \"producer_byte_rate\"?"),
        ("--ip 10.0.0.1 producer_byte_rate=1", "Valid quotas: connection_creation_rate."),
        ("--ip 10.0.0.0/8 connection_creation_rate=1", "is not an IP address"),
        ("--user a request_percentage=1 producer_byte_rate=0", "`ottla quota delete`"),
        ("--user a producer_byte_rate=fast", "such as 1048576 or 10MiB"),
        ("--user a producer_byte_rate=1.5", "whole number"),
    ] {
        let error = broker.err(&format!("quota set {flags}"));
        assert!(error.contains(expected), "{flags}: {error}");
    }
    for wrong in ["set producer_byte_rate=1", "set --user a", "set --ip ::1 --user a x=1", "delete"] {
        assert_eq!(broker.run(&format!("quota {wrong}"), "").status, 2, "{wrong}");
    }
    assert_eq!(broker.json("quota list"), json!([]));
    let literal = broker.json("quota set --client-id app-* producer_byte_rate=1 --literal");
    assert_eq!(literal[0]["entity"], json!({ "client-id": "app-*" }));
}

#[test]
fn a_group_is_configured_also_before_it_exists() {
    let broker = TestBroker::with_digits("t", 1);
    broker.out("group reset readers -t t --to 1 --create", "");
    broker.out("group config readers --set consumer.session.timeout.ms=50s", "");
    let early = broker.run("group config raeders --set share.auto.offset.reset=earliest", "");
    let warning =
        "does not exist. Did you mean \"readers\"? The configuration will apply once the group is created.\n";
    assert!(early.status == 0 && early.err.ends_with(warning), "{early:?}");
    assert_eq!(broker.column("group config readers", "value"), "50000");
    assert_eq!(broker.column("group config readers share.auto.offset.reset", "value"), "latest");
    assert_eq!(broker.column("group config", "group"), "raeders readers");
    assert!(broker.column("group config readers --all", "name").contains("share.isolation.level"));
    for flags in ["--set consumer.sesion.timeout.ms=1", "--delete consumer.sesion.timeout.ms"] {
        let error = broker.err(&format!("group config readers {flags}"));
        assert!(error.contains("Did you mean \"consumer.session.timeout.ms\"?"), "{error}");
    }
    assert!(broker.err("group config readers --set share.isolation.level=x").contains("read_committed"));
    broker.out("group config readers --delete consumer.session.timeout.ms", "");
    assert_eq!(broker.column("group config", "value"), "earliest");
}

#[test]
fn log_levels_change_what_the_broker_logs() {
    let mut broker = BrokerProcess::start(&mut command("", "serve --memory --listen 127.0.0.1:0 --http off"));
    let address = &broker.address().to_string();
    let ok = |line: &str| {
        let ended = run(address, line, "");
        assert_eq!(ended.status, 0, "{line}: {ended:?}");
        ended.out
    };
    ok("cluster log-levels --set warn --set ottla_broker::security::tls=Debug");
    let expected = ["BROKER LOGGER LEVEL", "1 root WARN", "1 ottla_broker::security::tls DEBUG"];
    assert_eq!(words(&ok("cluster log-levels root tls")), expected);
    ok("topic create unlogged");
    ok("cluster log-levels --broker 1 --set root=info --delete ottla_broker::security::tls");
    let levels: Value = serde_json::from_str(&ok("cluster log-levels tls -o json")).unwrap();
    assert_eq!(levels, json!([{ "broker": 1, "logger": "ottla_broker::security::tls", "level": "INFO" }]));
    ok("topic create logged");
    assert!(
        run(address, "cluster log-levels --set otla_web=debug", "")
            .err
            .contains("Did you mean \"ottla_web\"?")
    );
    assert_eq!(run(address, "cluster log-levels --set loud", "").status, 2);
    let log = BufReader::new(broker.child.stderr.take().unwrap()).lines().map(Result::unwrap);
    let first = log.into_iter().find(|line| line.contains("topic created")).unwrap();
    assert!(first.contains("logged") && !first.contains("unlogged"), "{first}");
}

#[test]
fn a_single_broker_is_one_node_that_is_asked_at_its_advertised_address() {
    let broker = TestBroker::new();
    let row = format!("1 broker live 127.0.0.1 {} - -", broker.0.address().port());
    assert_eq!(
        words(&broker.out("cluster nodes", "")),
        ["NODE ROLE STATE HOST PORT ZONE HIGHEST-LEVEL", &row]
    );

    // It accepts connections and closes them.
    let other = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let advertised = other.local_addr().unwrap().to_string();
    std::thread::spawn(move || other.incoming().for_each(drop));
    let broker = TestBroker(Broker::in_memory().advertise(&advertised).start().unwrap());
    let ended = broker.run("cluster nodes", "");
    assert!(ended.out.contains("unreachable") && ended.err.contains(&advertised), "{ended:?}");
}

#[test]
fn an_acl_that_would_match_nothing_is_refused_with_what_to_type() {
    let broker = with_authorizer();
    for (flags, expected) in [
        ("--principal User:a --topic orders-*", "use --topic 'orders-' --prefixed."),
        ("--principal User:a --topic orders-* --literal", "use --topic 'orders-' --prefixed."),
        ("--principal User:a --topic orders-* --prefixed", "use --topic 'orders-' --prefixed."),
        ("--principal User:a --topic * --prefixed", "use --topic '*' without --prefixed."),
        ("--principal User:a --topic t --topic a,b", "Add a separate ACL for each topic."),
        ("--principal User:a --group app-*", "--group 'app-' --prefixed. If this is the exact name"),
        ("--principal User:a --transactional-id tx*", "--transactional-id 'tx' --prefixed."),
        ("--principal User:app-* --topic t", "User:* for all"),
        ("--principal user:a --topic t", "Use User:a."),
        ("--principal User:a --topic t --host ::ffff:10.0.0.1", "Use the IPv4 address 10.0.0.1."),
    ] {
        let error = broker.err(&format!("acl add --operation read {flags}"));
        assert!(error.contains(expected), "{flags}: {error}");
    }
    assert_eq!(broker.json("acl list"), json!([]));
    broker.out("acl add --operation read --principal User:a --topic orders- --prefixed", "");
    let decision = broker.json("acl explain --operation read --principal User:a --topic orders-eu");
    assert_eq!(decision["decision"], "ALLOWED");
    broker.out("acl add --operation read --principal User:a --group app-* --literal", "");
    assert_eq!(broker.column("acl list", "resource_name"), "orders- app-*");
}

#[tokio::test]
async fn a_stored_acl_that_matches_nothing_is_pointed_out_and_removed() {
    use ottla_types::acl::{Acl, Operation, PatternType, Permission, ResourceType};
    let broker = with_authorizer();
    let acl = Acl {
        resource_type: ResourceType::Topic,
        pattern_type: PatternType::Literal,
        resource_name: "orders-*".to_owned(),
        principal: "User:a".to_owned(),
        host: "*".to_owned(),
        operation: Operation::Read,
        permission: Permission::Deny,
    };
    let client = ottla_client::Client::connect(&broker.0.address().to_string()).await.unwrap();
    client.call(ottla_client::Node::Any, ottla_admin::acls::create(&[acl].into())).await.unwrap();
    let listed = broker.run("acl list", "");
    assert!(listed.status == 0 && listed.err.contains("has no effect: the * in the name"), "{listed:?}");
    broker.out("acl remove --principal User:a --deny --operation read --topic orders-*", "");
    assert_eq!(broker.json("acl list"), json!([]));
}

#[test]
fn an_address_may_begin_with_the_name_of_a_listener() {
    let broker = TestBroker::with_digits("t", 1);
    let address = broker.0.address();
    for list in
        [format!("PLAINTEXT://{address}"), format!("internal://{address}/,PLAINTEXT_HOST://{address}")]
    {
        assert!(broker.out(&format!("topic list -b {list}"), "").contains("\nt "), "{list}");
    }
    assert!(broker.err(&format!("topic list -b SASL_PLAINTEXT://{address}")).contains("--sasl-user"));
    assert!(broker.err(&format!("topic list -b http://{address}")).contains("web server"));
    // The command must not fall back to plaintext.
    assert_eq!(broker.run(&format!("topic list --timeout 0 -b SSL://{address}"), "").status, 1);
}

#[test]
fn files_of_windows_editors_give_the_same_passwords_offsets_and_prices() {
    let folder = tempfile::tempdir().unwrap();
    let utf16 = |text: &str| format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    let write = |name: &str, bytes: Vec<u8>| {
        std::fs::write(folder.path().join(name), bytes).unwrap();
        folder.path().join(name).display().to_string()
    };
    let builder = Broker::in_memory()
        .set("listeners", "PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0")
        .set("sasl.enabled.mechanisms", "SCRAM-SHA-512");
    let broker = TestBroker(builder.start().unwrap());
    let listeners = broker.column("cluster config advertised.listeners", "value");
    let with_login = listeners.split(',').nth(1).unwrap();
    broker.out(&format!("user add a --password-file {}", write("a", utf16("sécret\r\n"))), "");
    broker.out("user add b", "\u{feff}sécret\r\n");
    let clean = write("clean", "sécret".into());
    for user in ["a", "b"] {
        let login = format!("topic list --sasl-user {user} --sasl-password-file {clean}");
        let ended = finish(command(with_login, &login).spawn().unwrap(), "");
        assert_eq!(ended.status, 0, "{user}: {ended:?}");
    }

    broker.out("topic create t -p 1", "");
    broker.out("produce t", "1\n2\n");
    let saved = write("offsets", utf16(r#"[{"topic":"t","partition":0,"committed":1}]"#));
    broker.out(&format!("group reset g --create --from-file {saved}"), "");
    assert_eq!(broker.column("group offsets g", "committed"), "1");

    let cost = |file: String| broker.out(&format!("cost --rate 1MB --prices {file}"), "");
    assert_eq!(cost(write("windows", utf16("put = 1.5\r\n"))), cost(write("unix", "put = 1.5\n".into())));
}

/// An ACL hides the transactional id, so that the command sees a transaction without an owner.
#[tokio::test(flavor = "multi_thread")]
async fn a_transaction_without_an_owner_is_ended_with_a_marker() {
    let builder = Broker::in_memory()
        .set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer")
        .set("allow.everyone.if.no.acl.found", "true");
    let broker = TestBroker(builder.start().unwrap());
    broker.out("topic create t", "");
    let _open = leave_open(&broker, "x").await;
    broker.run("acl add --principal User:* --deny --operation all --transactional-id x", "");
    assert_eq!(broker.column("txn find-hanging", "remedy"), "abort");
    broker.out("txn abort -t t -p 0 --start-offset 0", "");
    assert_eq!(broker.column("topic offsets t", "stable"), "2");
}

/// Kafka refuses to create a topic with an unknown key.
#[test]
fn the_guide_keeps_mirror_maker_from_copying_keys_that_kafka_lacks() {
    let guide = include_str!("../../../../docs/guide/exporting.md");
    let block = guide.split("```").find(|block| block.contains("ottla->kafka")).unwrap();
    let properties = ottla_text::parse_properties("the guide", block).unwrap();
    let patterns = properties["ottla->kafka.config.properties.exclude"].replace(", ", "|");
    let excluded = JavaPattern::compile(&patterns).unwrap();
    for key in TOPIC_KEYS.iter().filter(|key| !key.is_of_kafka()) {
        assert_eq!(excluded.matches(key.name), Ok(true), "{}", key.name);
    }
    for name in ["cleanup.policy", "retention.ms", "retention.bytes", "max.message.bytes"] {
        assert_eq!(excluded.matches(name), Ok(false), "{name}");
    }
}
