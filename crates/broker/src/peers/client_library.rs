//! Recognizes the client libraries that need help at a failover, by what they send in ApiVersions.

use ottla_wire::ApiKey;
use std::ops::Range;

/// From this version on, librdkafka stops connecting to a broker that Metadata omits, but continues to wait for it as
/// the coordinator of `send_offsets_to_transaction`.
const FIRST_TO_DROP_BROKERS: (u32, u32) = (2, 10);
/// These versions of librdkafka ignore a new leader of a partition if its epoch is known and has not risen.
const IGNORE_SAME_EPOCH: Range<(u32, u32)> = (2, 4)..(2, 8);

/// The last version of Fetch that KafkaJS knows.
const KAFKAJS_FETCH_VERSION: i16 = 11;

/// The requests that an admin client sends to a group coordinator, except OffsetCommit, which members also send.
const GROUP_ADMINISTRATION: [ApiKey; 5] = [
    ApiKey::DESCRIBE_GROUPS,
    ApiKey::CONSUMER_GROUP_DESCRIBE,
    ApiKey::OFFSET_FETCH,
    ApiKey::DELETE_GROUPS,
    ApiKey::OFFSET_DELETE,
];

/// Whether a replica must forward this request instead of answering NOT_COORDINATOR. librdkafka's admin client does
/// not look for another coordinator after that error, so it would fail from the first change of leader on.
pub(crate) fn needs_forwarding(software: Option<&[String; 2]>, key: ApiKey) -> bool {
    GROUP_ADMINISTRATION.contains(&key)
        && software.is_some_and(|[name, version]| librdkafka_version(name, version).is_some())
}

/// Whether the library would wait without end for a coordinator that Metadata omits.
///
/// Other clients must not see absent brokers: Sarama and franz-go keep a coordinator for as long as Metadata names it.
pub(crate) fn needs_former_leaders(name: &str, version: &str) -> bool {
    // An unknown form of version is more likely a new release than an old one.
    librdkafka_version(name, version)
        .is_some_and(|version| major_and_minor(version).is_none_or(|found| found >= FIRST_TO_DROP_BROKERS))
}

/// Whether the library follows a partition to another node only if Metadata has no leader epochs.
pub(crate) fn needs_no_leader_epochs(name: &str, version: &str) -> bool {
    librdkafka_version(name, version)
        .and_then(major_and_minor)
        .is_some_and(|found| IGNORE_SAME_EPOCH.contains(&found))
}

/// Whether the consumer needs a Fetch error to make it look for a new coordinator. Without one, KafkaJS exhausts its
/// retries on the old coordinator and restarts after a backoff. KafkaJS sends no software name; other clients that
/// match this test only refresh their metadata.
pub(crate) fn needs_fetch_error(software: Option<&[String; 2]>, fetch_version: i16) -> bool {
    software.is_none() && fetch_version == KAFKAJS_FETCH_VERSION
}

/// Whether the library aborts, takes a new epoch and continues if a commit at transaction version 1 fails with
/// UNKNOWN_PRODUCER_ID.
pub(crate) fn recovers_from_lost_steps(software: Option<&[String; 2]>) -> bool {
    let Some([name, version]) = software else { return false };
    match librdkafka_version(name, version) {
        Some(version) => major_and_minor(version) >= Some((2, 0)),
        None => name == "apache-kafka-java" && major_and_minor(version) >= Some((3, 0)),
    }
}

/// Kafka Streams names each thread's producer this way, even if the application sets a client id.
pub(crate) fn is_streams_producer(client_id: &str) -> bool {
    client_id.contains("-StreamThread-") && client_id.ends_with("-producer")
}

/// A binding appends librdkafka's version to its own, or is released under the same number.
fn librdkafka_version<'a>(name: &str, version: &'a str) -> Option<&'a str> {
    let has_same_number = name.contains("rdkafka") || name.starts_with("confluent-kafka");
    version.rsplit_once("rdkafka-").map(|(_, appended)| appended).or(has_same_number.then_some(version))
}

fn major_and_minor(version: &str) -> Option<(u32, u32)> {
    let mut numbers = version.trim_start_matches('v').split(['.', '-']).map(str::parse);
    Some((numbers.next()?.ok()?, numbers.next()?.ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_librdkafka_from_2_4_to_2_7_gets_no_leader_epochs() {
        let versions = ["2.3.0", "2.4.0", "2.6.1", "2.8.0", "2.16.0"];
        assert_eq!(
            versions.map(|version| needs_no_leader_epochs("librdkafka", version)),
            [false, true, true, false, false]
        );
        assert!(!needs_no_leader_epochs("apache-kafka-java", "2.6.1"));
    }

    #[test]
    fn only_recent_librdkafka_and_its_bindings_need_former_leaders() {
        for (name, version, expected) in [
            ("librdkafka", "2.10.0", true),
            ("librdkafka", "2.9.0", false),
            ("librdkafka", "v3.0.0-RC1", true),
            ("librdkafka", "devel", true),
            ("confluent-kafka-python", "2.16.1-rdkafka-2.16.0", true),
            ("confluent-kafka-python", "2.16.1-rdkafka-2.6.1", false),
            ("confluent-kafka-go", "2.12.0", true),
            ("confluent-kafka-dotnet", "2.6.1", false),
            ("confluent-kafka-javascript", "1.3.0-librdkafka-2.10.0", true),
            ("karafka", "v2.5.0-rdkafka-ruby-v0.21.0-librdkafka-v2.11.0", true),
            ("apache-kafka-java", "4.4.0", false),
            ("kgo", "v1.20.6", false),
            ("sarama", "v1.62.0", false),
            ("kafka-python", "3.0.12", false),
        ] {
            assert_eq!(needs_former_leaders(name, version), expected, "{name} {version}");
        }
    }
}
