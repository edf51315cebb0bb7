//! Where an administrative request goes: to a cluster, or to the node in this process.

use crate::failure::Failure;
use ottla_broker::{LocalUser, answer_locally};
use ottla_client::{Client, Node};
use ottla_wire::Request;

/// Takes the requests that any broker can answer.
pub(crate) trait Channel {
    /// Sends the request in the newest version. The caller checks the error codes in the response.
    async fn send<R: Request>(&self, request: R) -> Result<R::Response, Failure>;
}

impl Channel for Client {
    async fn send<R: Request>(&self, request: R) -> Result<R::Response, Failure> {
        Ok(self.call(Node::Any, request).await?)
    }
}

impl Channel for LocalUser {
    async fn send<R: Request>(&self, request: R) -> Result<R::Response, Failure> {
        let version = R::KEY.info().map_or(0, |info| info.stable_versions().max);
        answer_locally(self, request, version)
            .await
            .map_err(|error| Failure::new(format!("{}: {error}", R::KEY)))
    }
}
