//! Looking up coordinators: FindCoordinator for one key, and for a list of keys since Kafka 3.0.

use crate::batch::{Batch, BatchResults, Destination, Results, only};
use crate::client::{ANY_VERSION, Client};
use crate::cluster::{Coordinator, Node};
use crate::error::{ClientError, check_with};
use crate::versions::ours;
use ottla_wire::Versions;
use ottla_wire::messages::find_coordinator_response::Coordinator as FoundCoordinator;
use ottla_wire::messages::{FindCoordinatorRequest, FindCoordinatorResponse};
use std::collections::BTreeSet;

const MANY_KEYS: i16 = 4;

struct FindCoordinators(Coordinator);

impl Client {
    /// The coordinator of `key`; cached until a retriable error.
    pub async fn coordinator(&self, kind: Coordinator, key: &str) -> Result<Node, ClientError> {
        only(self.coordinators([(kind, key.to_owned())].into()).await)
    }

    pub(crate) async fn coordinators(
        &self,
        keys: BTreeSet<(Coordinator, String)>,
    ) -> Results<(Coordinator, String), Node> {
        let mut nodes = Results::new();
        let mut unknown = Vec::new();
        for key in keys {
            match self.view().coordinators.get(&key) {
                Some(id) => _ = nodes.insert(key, Ok(Node::Id(*id))),
                None => unknown.push(key),
            }
        }
        for kind in [Coordinator::Group, Coordinator::Transaction] {
            let keys = Vec::from_iter(unknown.extract_if(.., |(of, _)| *of == kind).map(|(_, key)| key));
            let found = self.send_keys(&FindCoordinators(kind), Node::Any, &keys).await;
            let mut view = self.view();
            for (key, result) in found {
                if let Ok((id, address)) = &result {
                    view.brokers.insert(*id, address.clone());
                    view.coordinators.insert((kind, key.clone()), *id);
                }
                nodes.insert((kind, key), result.map(|(id, _)| Node::Id(id)));
            }
        }
        nodes
    }
}

impl Batch for FindCoordinators {
    type Key = String;
    /// The id and the address of a broker.
    type Value = (i32, String);
    type Request = FindCoordinatorRequest;

    fn versions(&self) -> Versions {
        Versions::new(1, ours::<FindCoordinatorRequest>(ANY_VERSION).max)
    }

    fn max_keys(&self, version: i16) -> usize {
        if version < MANY_KEYS { 1 } else { 1000 }
    }

    fn destination<'a>(&self, _: &'a String) -> Destination<'a> {
        Destination::Node(Node::Any)
    }

    fn request(&self, keys: &[String], version: i16) -> FindCoordinatorRequest {
        let request = FindCoordinatorRequest { key_type: self.0 as i8, ..Default::default() };
        match version {
            ..MANY_KEYS => FindCoordinatorRequest { key: keys[0].as_str().into(), ..request },
            _ => FindCoordinatorRequest {
                coordinator_keys: keys.iter().map(|key| key.as_str().into()).collect(),
                ..request
            },
        }
    }

    fn results(
        &self,
        keys: &[String],
        response: FindCoordinatorResponse,
        version: i16,
    ) -> Result<BatchResults<Self>, ClientError> {
        let FindCoordinatorResponse {
            error_code, error_message, node_id, host, port, mut coordinators, ..
        } = response;
        if version < MANY_KEYS {
            let key = keys[0].as_str().into();
            coordinators.push(FoundCoordinator {
                key,
                error_code,
                error_message,
                node_id,
                host,
                port,
                ..Default::default()
            });
        }
        let result = |found: FoundCoordinator| {
            let key = found.key.to_string();
            let checked = check_with(
                found.error_code,
                "FindCoordinator",
                || format!("{key:?}"),
                found.error_message.as_deref(),
            );
            (key, checked.map(|()| (found.node_id, format!("{}:{}", found.host, found.port))))
        };
        Ok(coordinators.into_iter().map(result).collect())
    }
}
