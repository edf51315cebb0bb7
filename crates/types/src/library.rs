//! Client libraries, as they name themselves in ApiVersions.

/// A client library, with all of its language bindings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Library {
    /// Apache Kafka's own client.
    Java,
    /// The C library, and bindings such as confluent-kafka.
    Librdkafka,
    /// It calls itself `kgo`.
    FranzGo,
    /// IBM's client for Go.
    Sarama,
    /// The client in pure Python.
    KafkaPython,
    /// It sends no name, but its default client id contains one.
    Aiokafka,
    /// It sends no name, but its default client id contains one.
    KafkaJs,
    /// Any other.
    Other,
}

/// The major and the minor version of a library.
pub type Version = (u32, u32);

/// The first name that matches counts, because `confluent-kafka-python` is not kafka-python.
const NAMES: [(&str, Library); 8] = [
    ("apache-kafka-java", Library::Java),
    ("rdkafka", Library::Librdkafka),
    ("confluent-kafka", Library::Librdkafka),
    ("kgo", Library::FranzGo),
    ("sarama", Library::Sarama),
    ("kafka-python", Library::KafkaPython),
    ("aiokafka", Library::Aiokafka),
    ("kafkajs", Library::KafkaJs),
];

impl Library {
    /// The library whose name occurs in this text.
    pub fn named_in(text: &str) -> Library {
        NAMES.iter().find(|(name, _)| text.contains(name)).map_or(Library::Other, |(_, library)| *library)
    }

    /// The library behind the software name and version of ApiVersions, and its own version if that is readable.
    pub fn identify(name: &str, version: &str) -> (Library, Option<Version>) {
        // A binding appends librdkafka's version to its own, or is released under the same number.
        if let Some((_, appended)) = version.rsplit_once("rdkafka-") {
            return (Library::Librdkafka, parse_version(appended));
        }
        let library = Library::named_in(name);
        if library == Library::Java && (version.ends_with("-ccs") || version.ends_with("-ce")) {
            return (library, parse_version(version).and_then(kafka_in_confluent_platform));
        }
        (library, parse_version(version))
    }
}

fn parse_version(version: &str) -> Option<Version> {
    let mut numbers = version.trim_start_matches('v').split(['.', '-']).map(str::parse);
    Some((numbers.next()?.ok()?, numbers.next()?.ok()?))
}

/// Confluent's builds of the Java client carry the version of its platform.
fn kafka_in_confluent_platform(platform: Version) -> Option<Version> {
    match platform {
        (..=4, _) => None,
        (5, minor) => Some((2, minor)),
        (6, minor) => Some((2, minor.saturating_add(6))),
        (major, minor) => Some((major - 4, minor)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bindings_and_vendor_builds_have_the_version_of_their_library() {
        for (name, version, expected) in [
            ("librdkafka", "v3.0.0-RC1", (Library::Librdkafka, Some((3, 0)))),
            ("librdkafka", "devel", (Library::Librdkafka, None)),
            ("confluent-kafka-python", "2.16.1-rdkafka-2.6.1", (Library::Librdkafka, Some((2, 6)))),
            ("confluent-kafka-go", "2.12.0", (Library::Librdkafka, Some((2, 12)))),
            ("confluent-kafka-javascript", "1.3.0-librdkafka-2.10.0", (Library::Librdkafka, Some((2, 10)))),
            (
                "karafka",
                "v2.5.0-rdkafka-ruby-v0.21.0-librdkafka-v2.11.0",
                (Library::Librdkafka, Some((2, 11))),
            ),
            ("apache-kafka-java", "4.4.0", (Library::Java, Some((4, 4)))),
            ("apache-kafka-java", "5.4.11-ccs", (Library::Java, Some((2, 4)))),
            ("apache-kafka-java", "6.2.1-ce", (Library::Java, Some((2, 8)))),
            ("apache-kafka-java", "7.9.0-ccs", (Library::Java, Some((3, 9)))),
            ("apache-kafka-java", "8.0.0-ccs", (Library::Java, Some((4, 0)))),
            ("kgo", "v1.20.6", (Library::FranzGo, Some((1, 20)))),
            ("kafka-python", "3.0.12", (Library::KafkaPython, Some((3, 0)))),
            ("my-client", "1", (Library::Other, None)),
        ] {
            assert_eq!(Library::identify(name, version), expected, "{name} {version}");
        }
    }
}
