//! What a connection between two nodes is for. Its first request selects the service:
//!
//! | service | first request | then |
//! | --- | --- | --- |
//! | session | BrokerRegistration | Fetch, with a wait |
//! | read index | Fetch | Fetch, without a wait |
//! | forwarded client | Envelope from `NODE:LISTENER` | the frames of one client |
//! | a [`PrivateService`] | Envelope from the service's name | further such requests, or nothing |
//!
//! docs/internals/bucket.md lists the private messages, and the fields that have another meaning than in Kafka.

use ottla_wire::ApiKey;
use std::io;

/// The service that another node asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Service {
    /// The session of a replica, and news of the durable end of the log.
    Session,
    ReadIndex,
    /// The requests of a replica's client that only the leader can answer.
    ForwardedClient,
    Private(PrivateService),
}

/// A service whose messages are Protocol Buffers inside an Envelope.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PrivateService {
    /// The numbers of a replica's data objects.
    Objects,
    /// Jobs of rewriting and compaction.
    Jobs,
    /// A replica offers to be the witness, and then receives the records that are not durable yet.
    Witness,
    /// A new leader fetches those records from the witness of its predecessor.
    Recall,
    /// One change of the schema registry.
    Registry,
    /// The findings of a replica, and those of the cluster in return.
    Findings,
    /// The reports of two nodes about their health.
    Health,
    /// The checks before a node first joins.
    Vetting,
    /// Announcements that a node is about to stop.
    Stops,
}

impl PrivateService {
    const ALL: [PrivateService; 9] = [
        PrivateService::Objects,
        PrivateService::Jobs,
        PrivateService::Witness,
        PrivateService::Recall,
        PrivateService::Registry,
        PrivateService::Findings,
        PrivateService::Health,
        PrivateService::Vetting,
        PrivateService::Stops,
    ];

    /// The client id of its requests. Running clusters use these names, so they cannot change.
    pub(super) fn name(self) -> &'static str {
        match self {
            PrivateService::Objects => "objects",
            PrivateService::Jobs => "jobs",
            PrivateService::Witness => "witness",
            PrivateService::Recall => "recall",
            PrivateService::Registry => "registry",
            PrivateService::Findings => "findings",
            PrivateService::Health => "health",
            PrivateService::Vetting => "vetting",
            PrivateService::Stops => "stops",
        }
    }
}

impl Service {
    /// The service that a first request selects. It fails for a service that only another version has.
    pub(super) fn select(key: ApiKey, client_id: &str) -> io::Result<Service> {
        let service = match key {
            ApiKey::BROKER_REGISTRATION => Some(Service::Session),
            ApiKey::FETCH => Some(Service::ReadIndex),
            ApiKey::ENVELOPE if client_id.contains(':') => Some(Service::ForwardedClient),
            ApiKey::ENVELOPE => {
                PrivateService::ALL.into_iter().find(|one| one.name() == client_id).map(Service::Private)
            }
            _ => None,
        };
        service.ok_or_else(|| io::Error::other(format!("no service begins with {key} from {client_id:?}")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unknown_service_is_not_taken_for_a_forwarded_client() {
        let select = |client_id| Service::select(ApiKey::ENVELOPE, client_id).ok();
        assert_eq!(select("2:PLAINTEXT"), Some(Service::ForwardedClient));
        assert_eq!(select("jobs"), Some(Service::Private(PrivateService::Jobs)));
        assert_eq!(select("future"), None);
        assert!(Service::select(ApiKey::PRODUCE, "jobs").is_err());
    }
}
