//! Ottla against the answers of Apache Kafka 4.4.0 that were kept; Java is not needed.
#![expect(
    clippy::unwrap_used,
    reason = "helpers of tests; clippy.toml lets tests unwrap, but not their helpers"
)]

use ottla_client::BlockingConnection;
use ottla_conformance::peer::Peer;
use ottla_conformance::player::{Manners, Player};
use ottla_conformance::suite::{ALLOW_EVERYONE, SETTINGS, Suite, secured, secured_settings, served, summary};
use ottla_wire::messages::InitProducerIdRequest;
use ottla_wire::{ApiInfo, Versions};
use std::path::{Path, PathBuf};
use std::time::Duration;

fn root() -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../..")
}

/// The settings of the brokers.
#[derive(Clone, Copy, PartialEq)]
enum Mode {
    Open,
    Secured,
    AllowEveryone,
}

/// A broker on a folder, as DescribeLogDirs shows the volume of it.
fn broker(folder: &Path, mode: Mode) -> ottla::Broker {
    let owned = |(name, value): (&str, &str)| (name.to_owned(), value.to_owned());
    let mut settings = SETTINGS.map(owned).to_vec();
    if mode != Mode::Open {
        settings = secured_settings();
        settings.push(owned(("listeners", "PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0")));
    }
    settings.extend((mode == Mode::AllowEveryone).then(|| owned(ALLOW_EVERYONE)));
    let builder = ottla::Broker::on_folder(folder).set("ottla.clamp.replication.factor", "false");
    settings.iter().fold(builder, |builder, (name, value)| builder.set(name, value)).start().unwrap()
}

/// Plays the scripts that `select` leaves to Ottla, and compares the answers with the stored ones of Kafka.
fn compare(mode: Mode, select: impl FnOnce(&mut Suite)) -> Suite {
    let data = tempfile::tempdir().unwrap();
    let broker = broker(data.path(), mode);
    // Refusals carry the producer id 0, which the comparison would confuse with a script's own first producer.
    let mut connection = BlockingConnection::open(broker.address(), "test", Duration::from_secs(60)).unwrap();
    connection.call(&InitProducerIdRequest { transactional_id: None, ..Default::default() }, 0).unwrap();
    let peer = || match broker.addresses().get(1) {
        None => Peer::new(broker.address()),
        Some((_, sasl)) => Peer::new(broker.address()).with_secured(secured(*sasl)),
    };
    let told = peer().served().unwrap();
    let served = |api: &ApiInfo| served(&told, api);
    let folder = if mode == Mode::Open { "e2e/conformance" } else { "e2e/conformance/secured" };
    let mut suite = Suite::read(&root().join(folder), &served).unwrap();
    select(&mut suite);
    let mut player = Player::new(peer(), Manners::default(), &suite.rules, &served);
    let mut findings = Vec::new();
    let mut pairs = 0;
    for (file, scripts) in &suite.files {
        let ours = scripts.iter().flat_map(|script| player.play(script).unwrap()).collect::<Vec<_>>();
        let mut kafkas = suite.kept(file).unwrap();
        kafkas.retain(|exchange| scripts.iter().any(|script| exchange.is_of(&script.name)));
        findings.append(&mut suite.compare(&kafkas, &ours).unwrap());
        pairs += ours.len();
    }
    assert!(findings.is_empty() && pairs > 0, "{} of {pairs} pairs:\n{}", findings.len(), summary(&findings));
    drop(player);
    suite
}

/// Compares one script, on a broker of its own.
fn script(mode: Mode, name: &str) {
    compare(mode, |suite| suite.retain(&[name]));
}

#[test]
fn g_01_g_03_every_answer_is_kafkas_or_listed() {
    assert_eq!(compare(Mode::Open, |_| ()).differences.unused(), [""; 0], "listed, but not found");
}

#[test]
fn s_300_g_06_s_140_s_221_s_380_t_270_every_answer_to_a_client_with_some_rights_is_kafkas_or_listed() {
    assert_eq!(compare(Mode::Secured, |_| ()).differences.unused(), [""; 0], "listed, but not found");
}

#[test]
fn s_300_s_203_the_same_where_resources_without_acls_are_open() {
    compare(Mode::AllowEveryone, Suite::allow_everyone);
}

#[test]
fn s_307_s_312_s_322_s_383_a_client_without_rights_is_denied_topic_by_topic() {
    script(Mode::Secured, "none");
}

#[test]
fn s_100_s_101_requests_before_a_login() {
    script(Mode::Secured, "not-logged-in");
}

#[test]
fn s_105_requests_during_a_login() {
    script(Mode::Secured, "during-login");
}

#[test]
fn s_106_s_122_answers_of_plain() {
    script(Mode::Secured, "plain");
}

#[test]
fn s_141_s_142_s_144_scram_credentials() {
    script(Mode::Secured, "users");
}

#[test]
fn s_201_s_212_acl_apis() {
    script(Mode::Secured, "acls");
}

#[test]
fn s_210_acl_apis_without_an_authorizer() {
    script(Mode::Open, "security-off");
}

#[test]
fn q_10_q_12_values_of_quotas() {
    script(Mode::Open, "quota-values");
}

#[test]
fn q_11_entities_of_quotas() {
    script(Mode::Open, "quota-entities");
}

#[test]
fn q_14_filters_of_quotas() {
    script(Mode::Open, "quota-filters");
}

#[test]
fn a_01_elections() {
    script(Mode::Open, "elect");
}

#[test]
fn a_02_a_03_reassignments() {
    script(Mode::Open, "reassign");
}

#[test]
fn a_04_moves_between_log_dirs() {
    script(Mode::Open, "log-dirs-alter");
}

#[test]
fn a_05_log_dirs() {
    script(Mode::Open, "log-dirs");
}

#[test]
fn a_06_quorum() {
    script(Mode::Open, "quorum");
}

#[test]
fn a_07_features() {
    script(Mode::Open, "features");
}

#[test]
fn a_08_a_09_brokers_and_voters() {
    script(Mode::Open, "voters");
}

#[test]
fn a_10_cluster() {
    script(Mode::Open, "cluster");
}

#[test]
fn a_12_config_resources() {
    script(Mode::Open, "config-resources");
}

#[test]
fn a_20_described_configs() {
    script(Mode::Open, "describe-configs");
}

#[test]
fn a_22_a_26_a_27_altered_configs() {
    script(Mode::Open, "incremental-configs");
}

#[test]
fn a_23_loggers() {
    script(Mode::Open, "loggers");
}

#[test]
fn a_25_subscriptions_to_client_metrics() {
    script(Mode::Open, "client-metrics");
}

#[test]
fn a_61_a_62_a_63_telemetry() {
    script(Mode::Open, "telemetry");
}

#[test]
fn a_24_g_11_g_12_g_14_g_15_group_configs() {
    script(Mode::Open, "group-configs");
}

#[test]
fn g_20_g_21_g_40_g_55_arguments_of_heartbeats() {
    script(Mode::Open, "consumer-arguments");
}

#[test]
fn g_24_g_28_g_30_g_41_g_46_g_47_g_51_g_90_g_91_g_92_g_94_a_rebalance() {
    script(Mode::Open, "consumer-rebalance");
}

#[test]
fn g_44_g_49_the_assignment_interval() {
    script(Mode::Open, "consumer-interval");
}

#[test]
fn g_25_g_29_g_74_static_members() {
    script(Mode::Open, "consumer-static");
}

#[test]
fn g_42_g_95_topics_that_change() {
    script(Mode::Open, "consumer-topics");
}

#[test]
fn g_56_regular_expressions() {
    script(Mode::Open, "consumer-regex");
}

#[test]
fn g_80_g_81_g_82_g_83_g_85_offsets_with_member_epochs() {
    script(Mode::Open, "consumer-offsets");
}

#[test]
fn g_70_g_71_g_72_g_73_g_75_migration_in_both_directions() {
    script(Mode::Open, "consumer-migration");
}

#[test]
fn g_05_g_22_an_empty_group_changes_its_type() {
    script(Mode::Open, "consumer-empty-groups");
}

#[test]
fn g_04_g_93_g_100_arguments_of_share_heartbeats() {
    script(Mode::Open, "share-arguments");
}

#[test]
fn g_101_g_102_members_of_a_share_group() {
    script(Mode::Open, "share-members");
}

#[test]
fn g_110_g_111_g_113_share_sessions() {
    script(Mode::Open, "share-sessions");
}

#[test]
fn g_02_g_115_both_versions_of_share_fetch() {
    script(Mode::Open, "share-versions");
}

#[test]
fn g_117_g_118_g_119_g_120_g_121_acknowledgements() {
    script(Mode::Open, "share-acknowledgements");
}

#[test]
fn g_116_g_123_g_125_g_126_limits_of_deliveries() {
    script(Mode::Open, "share-limits");
}

#[test]
fn g_129_share_groups_that_read_committed_records() {
    script(Mode::Open, "share-transactions");
}

#[test]
fn g_140_g_141_g_142_offsets_of_share_groups() {
    script(Mode::Open, "share-offsets");
}

#[test]
fn g_128_a_share_group_starts_by_duration() {
    script(Mode::Open, "share-duration");
}

#[test]
fn g_147_g_148_dead_letters() {
    script(Mode::Open, "share-dead-letters");
}

#[test]
fn g_150_g_162_arguments_of_streams_heartbeats() {
    script(Mode::Open, "streams-arguments");
}

#[test]
fn g_152_g_163_topologies_and_other_protocols() {
    script(Mode::Open, "streams-refusals");
}

#[test]
fn g_154_g_155_g_157_g_165_internal_topics() {
    script(Mode::Open, "streams-topics");
}

#[test]
fn g_153_g_159_standby_tasks() {
    script(Mode::Open, "streams-standby");
}

#[test]
fn g_161_endpoints() {
    script(Mode::Open, "streams-endpoints");
}

#[test]
fn g_151_static_stream_threads() {
    script(Mode::Open, "streams-static");
}

#[test]
fn g_156_delays_of_assignments() {
    script(Mode::Open, "streams-delays");
}

#[test]
fn every_broker_key_of_kafka_works_as_there_or_the_difference_is_listed() {
    use ottla_conformance::settings::{Answers, cases};
    let read = |path: &str| std::fs::read_to_string(root().join(path)).unwrap();
    let cases = cases(&read("crates/core/src/config/kafka_keys.tsv"), &read("e2e/settings/changes.tsv"));
    let ours = Answers::of_broker(&cases, |settings| {
        let builder = settings
            .iter()
            .fold(ottla::Broker::in_memory(), |builder, (name, value)| builder.set(name, value));
        let broker = builder.start().map_err(|error| error.to_string())?;
        let address = broker.address();
        Ok((broker, address))
    });
    let kafka = Answers::parse(&read("e2e/settings/kafka.tsv"));
    let result = ours.unwrap().check(&kafka, &read("e2e/settings/differences.tsv"));
    assert!(result.is_ok(), "{}", result.unwrap_err());
}

#[test]
fn the_page_is_made_of_the_list() {
    let suite = Suite::read(&root().join("e2e/conformance"), &|_| Versions::NONE).unwrap();
    for (path, expected) in suite.differences.pages() {
        let page = std::fs::read_to_string(root().join(path)).unwrap();
        assert!(page == expected, "{path} is outdated; run `cargo xtask conformance --page`");
    }
}
