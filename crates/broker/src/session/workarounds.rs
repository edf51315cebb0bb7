//! The one table of what the broker does differently for certain clients. docs/guide/clients.md lists it for users.

use ottla_types::library::{Library, Version};

/// Characters that are kept of the name and of the version of a client library.
const MAX_SOFTWARE_CHARS: usize = 100;

/// What a client has said of itself in ApiVersions.
#[derive(Debug)]
pub(super) struct ClientLibrary {
    /// The name and the version, as sent.
    pub(super) software: [String; 2],
    library: Library,
    version: Option<Version>,
}

impl ClientLibrary {
    pub(super) fn parse(name: &str, version: &str) -> ClientLibrary {
        let software: [String; 2] =
            [name, version].map(|text| text.chars().take(MAX_SOFTWARE_CHARS).collect());
        let (library, version) = Library::identify(&software[0], &software[1]);
        ClientLibrary { software, library, version }
    }
}

/// A behavior that only some clients get.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Workaround {
    /// A replica forwards the administration of groups instead of answering NOT_COORDINATOR. librdkafka's admin client
    /// does not look for another coordinator after that error.
    ForwardGroupAdministration,
    /// Metadata keeps a leader that has left. librdkafka stops connecting to a broker that Metadata omits, but
    /// continues to wait for it as the coordinator of `send_offsets_to_transaction`. Other clients must not see absent
    /// brokers: Sarama and franz-go keep a coordinator for as long as Metadata names it.
    ListFormerLeaders,
    /// The connection is closed if no offsets follow AddOffsetsToTxn. That ends the same wait where the list does not
    /// help, because librdkafka looks for its coordinator again when a connection changes its state.
    CloseIfOffsetsAreLate,
    /// A leader that has resigned resets the connection instead of completing the handshake. librdkafka would take it
    /// for a usable broker, and it retries a Metadata request only where it first sent it. A new consumer that has run
    /// out of retries waits five minutes to join its group.
    ResetHandshakeWhenResigned,
    /// A node that is about to stop refuses records, so that the producer connects to another node first. librdkafka
    /// counts a broker as down until it needs it again, and would report all brokers down during a rolling restart.
    /// kcat exits on that error.
    RefuseRecordsBeforeStop,
    /// Metadata has no leader epochs. The library ignores a new leader of a partition if its epoch is known and has not
    /// risen.
    HideLeaderEpochs,
    /// One Fetch fails after a takeover, which makes the consumer look for a new coordinator. KafkaJS otherwise
    /// exhausts its retries on the old one and restarts after a backoff. Other clients without a name only refresh
    /// their metadata.
    FailFetchAfterTakeover,
    /// The client gets early acknowledgements at transaction version 1, because it aborts, takes a new epoch and
    /// continues after a refused commit (T-300).
    EarlyAcksAtVersion1,
    /// The same at transaction version 2.
    EarlyAcksAtVersion2,
    /// A refused commit is reported as PRODUCER_FENCED. Kafka Streams shuts down after an abortable error in a commit,
    /// but replaces a producer that is fenced.
    FenceRefusedCommit,
    /// A refused commit is reported as INVALID_PRODUCER_ID_MAPPING. Java 3 recovers from UNKNOWN_PRODUCER_ID too, but
    /// its Javadoc tells applications to exit after that exception.
    RefuseAsUnmappedProducer,
    /// The first step of a transaction waits for the log at transaction version 1, so that a commit is never in doubt.
    /// That would fence the producer, after which Spring Kafka drops the rest of its poll without rewinding.
    DurableFirstStep,
    /// A commit without offsets does not bar the id from permits. Kafka Streams can repeat any transaction.
    KeepPermitWithoutOffsets,
    /// The id need not match the pattern. Kafka Streams recovers from a refused commit by itself.
    EarlyAcksByDefault,
}

impl Workaround {
    /// `client` is none if the client has not named its library.
    pub(super) fn applies_to(self, client: Option<&ClientLibrary>, client_id: &str) -> bool {
        use Library::{FranzGo, Java, Librdkafka};
        let library = client.map(|client| client.library);
        let version = client.and_then(|client| client.version);
        let is = |wanted: Library| library == Some(wanted);
        let is_from = |wanted: Library, first: Version| is(wanted) && version >= Some(first);
        // Kafka Streams names each thread's producer this way, even if the application sets a client id.
        let is_streams = || client_id.contains("-StreamThread-") && client_id.ends_with("-producer");
        match self {
            Workaround::ForwardGroupAdministration
            | Workaround::ResetHandshakeWhenResigned
            | Workaround::RefuseRecordsBeforeStop => is(Librdkafka),
            // An unknown form of version is more likely a new release than an old one.
            Workaround::ListFormerLeaders | Workaround::CloseIfOffsetsAreLate => {
                is(Librdkafka) && version.is_none_or(|version| version >= (2, 10))
            }
            Workaround::HideLeaderEpochs => is_from(Librdkafka, (2, 4)) && !is_from(Librdkafka, (2, 8)),
            Workaround::FailFetchAfterTakeover => client.is_none(),
            Workaround::EarlyAcksAtVersion1 => is_from(Librdkafka, (2, 0)) || is_from(Java, (3, 0)),
            Workaround::EarlyAcksAtVersion2 => is(Java) || is(FranzGo),
            Workaround::FenceRefusedCommit
            | Workaround::KeepPermitWithoutOffsets
            | Workaround::EarlyAcksByDefault => is_streams(),
            Workaround::RefuseAsUnmappedProducer => is(Java) && !is_from(Java, (4, 0)),
            Workaround::DurableFirstStep => is(Java) && !is_streams(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const JAVA: &str = "apache-kafka-java";

    /// The versions of a library to which the workaround applies.
    fn among(workaround: Workaround, name: &str, versions: &[&'static str]) -> Vec<&'static str> {
        let applies =
            |version: &&str| workaround.applies_to(Some(&ClientLibrary::parse(name, version)), "app");
        versions.iter().copied().filter(applies).collect()
    }

    #[test]
    fn only_librdkafka_from_2_4_to_2_7_gets_no_leader_epochs() {
        let versions = ["2.3.0", "2.4.0", "2.6.1", "2.8.0", "2.16.0", "devel"];
        assert_eq!(among(Workaround::HideLeaderEpochs, "librdkafka", &versions), ["2.4.0", "2.6.1"]);
        assert!(among(Workaround::HideLeaderEpochs, JAVA, &versions).is_empty());
    }

    #[test]
    fn only_recent_librdkafka_needs_former_leaders() {
        let versions = ["2.9.0", "2.10.0", "devel"];
        assert_eq!(among(Workaround::ListFormerLeaders, "librdkafka", &versions), ["2.10.0", "devel"]);
        for name in [JAVA, "kgo", "sarama", "kafka-python"] {
            assert!(among(Workaround::ListFormerLeaders, name, &versions).is_empty(), "{name}");
        }
    }

    #[test]
    fn t_300_only_libraries_that_are_known_to_recover_get_early_acknowledgements() {
        let versions = ["2.8.2", "3.0.2", "6.2.1-ccs", "7.0.0-ccs", "unknown"];
        assert_eq!(among(Workaround::EarlyAcksAtVersion1, JAVA, &versions), ["3.0.2", "7.0.0-ccs"]);
        assert_eq!(among(Workaround::EarlyAcksAtVersion2, "kgo", &["v1.20.6"]), ["v1.20.6"]);
        assert!(among(Workaround::EarlyAcksAtVersion2, "sarama", &["v1.62.0"]).is_empty());
        assert!(!Workaround::EarlyAcksAtVersion2.applies_to(None, "app"));
    }
}
