//! The test drivers of `cargo xtask`, one module each, and the launcher that starts their brokers.
//! It must not know how the broker works inside: it drives binaries, clients and files.

pub mod access;
pub mod certificates;
mod client_faults;
mod compaction;
mod conformance;
pub mod e2e;
mod early_acks;
mod eos;
mod failover;
mod false_alarms;
mod false_alarms_command;
mod faults;
pub mod files;
mod frameworks;
mod import;
mod install;
pub mod launch;
mod logins;
mod machine;
mod monitoring;
mod network;
mod pages;
mod planted;
pub mod process;
mod program;
pub mod raw;
mod recoveries;
mod registry;
pub mod rest;
mod rolling;
mod settings;
mod sim;
mod soak;
mod streams;
mod takeovers;
pub mod throttled_volume;
mod tls;
mod tools;
mod torn;
mod wal;
mod workload;

/// A test driver with its options.
#[derive(clap::Subcommand)]
pub enum Driver {
    /// Run Apache Kafka 4.4.0 as one node on 127.0.0.1, fetched from Maven, until interrupted.
    Kafka(launch::command_line::NodeOptions),
    /// Become one node of Ottla or of Apache Kafka: the launcher for programs in other languages.
    Launch(launch::command_line::Options),
    /// Install stock clients or Apache Kafka below target/, for scripts in other languages.
    Install(install::Options),
    /// Run stock clients against Ottla or Apache Kafka and print who can do what.
    E2e(e2e::Options),
    /// Provoke known faults of stock clients on Ottla and on Apache Kafka.
    ClientFaults(client_faults::Options),
    /// Administer a secured Ottla or Apache Kafka with Kafka's command line tools.
    Tools(tools::Options),
    /// Play the same requests to Apache Kafka and to Ottla and compare every field of every answer.
    Conformance(conformance::Options),
    /// Give each of Kafka's broker keys to Apache Kafka and to Ottla and compare what works.
    Settings(settings::Options),
    /// Check the verdicts on JAAS text, tokens and patterns with Apache Kafka, and log in on both brokers.
    Logins(logins::Options),
    /// Compact the same data in Apache Kafka and in Ottla and compare the remaining records.
    Compaction(compaction::Options),
    /// Import from Apache Kafka, compare the copy with its source, and let applications continue on it.
    Import(import::Options),
    /// Look at the reference and the broker's pages in a real browser.
    Pages(pages::Options),
    /// Prove exactly-once under `kill -9` of the broker and of the workers.
    Eos(eos::Options),
    /// Kill one node or all of them while acknowledged steps are not durable, under stock clients.
    EarlyAcks(early_acks::Options),
    /// Take Spring Kafka, Quarkus and other frameworks through crashes and pauses, with early acknowledgements.
    Frameworks(frameworks::Options),
    /// Restore earlier copies in every possible way, while stock clients keep running.
    Recoveries(recoveries::Options),
    /// Search broker logs for warnings about applications, or prove that the search finds a real one.
    #[command(subcommand)]
    FalseAlarms(false_alarms_command::Action),
    /// Measure how long stock clients pause when nodes fail, and compare long pauses with Apache Kafka.
    Failover(failover::Options),
    /// Add, restart and retire nodes under stock clients, with and without a rack.
    Rolling(rolling::Options),
    /// Drop packets and change clocks in network namespaces, and judge stock clients while the fault lasts.
    Network(network::Options),
    /// Fail the leader of a cluster behind HAProxy, and judge the pauses of stock clients.
    OneAddress(network::one_address::Options),
    /// Check what takeovers and restarts cost clients, also on an old cluster.
    #[command(subcommand)]
    Takeovers(takeovers::Check),
    /// Cause lasting failures under Prometheus, and check the shipped alerts and dashboard.
    Monitoring(monitoring::Options),
    /// Let PostgreSQL fail, and configure it wrongly, under a cluster with `--wal`.
    Wal(wal::Options),
    /// Show whether librdkafka's abort without a flush tears the next transaction, on Apache Kafka and on Ottla.
    Torn(torn::Options),
    /// Play stores, keys and certificates of keytool and OpenSSL to Apache Kafka and to Ottla.
    Tls(tls::Options),
    /// Let system calls, disks and peers fail under the release build.
    Faults(faults::Options),
    /// Prove a Kafka Streams application exactly-once under `kill -9` of the broker and of its instances.
    Streams(streams::Options),
    /// Run stock serializers against the schema registry under `kill -9`, or compare it with Apicurio.
    Registry(registry::Options),
    /// Simulate the whole broker on virtual clock, network and disk, seed by seed.
    Sim(sim::Options),
    /// Run a mixed workload until merges, retention and compaction have repeated, and verify every record.
    Soak(soak::Options),
}

/// Runs a driver. The error says which check has failed.
pub fn run(driver: Driver) -> Result<(), String> {
    match driver {
        Driver::Kafka(options) => launch::command_line::run_kafka(options),
        Driver::Launch(options) => launch::command_line::exec(options),
        Driver::Install(options) => install::run(&options),
        Driver::E2e(options) => e2e::run(&options),
        Driver::ClientFaults(options) => client_faults::run(&options),
        Driver::Tools(options) => tools::run(&options),
        Driver::Conformance(options) => conformance::run(&options),
        Driver::Settings(options) => settings::run(&options),
        Driver::Logins(options) => logins::run(&options),
        Driver::Compaction(options) => compaction::run(&options),
        Driver::Import(options) => import::run(&options),
        Driver::Pages(options) => pages::run(&options),
        Driver::Eos(options) => eos::run(&options),
        Driver::Recoveries(options) => recoveries::run(&options),
        Driver::EarlyAcks(options) => early_acks::run(&options),
        Driver::Frameworks(options) => frameworks::run(&options),
        Driver::FalseAlarms(action) => false_alarms_command::run(&action),
        Driver::Failover(options) => failover::run(&options),
        Driver::Rolling(options) => rolling::run(&options),
        Driver::Network(options) => network::run(&options),
        Driver::OneAddress(options) => network::one_address::run(&options),
        Driver::Takeovers(check) => takeovers::run(&check),
        Driver::Monitoring(options) => monitoring::run(&options),
        Driver::Wal(options) => wal::run(&options),
        Driver::Torn(options) => torn::run(&options),
        Driver::Tls(options) => tls::run(&options),
        Driver::Faults(options) => faults::run(&options),
        Driver::Streams(options) => streams::run(&options),
        Driver::Registry(options) => registry::run(&options),
        Driver::Sim(options) => sim::run(&options),
        Driver::Soak(options) => soak::run(&options),
    }
}
