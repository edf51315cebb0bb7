//! A replica sends each change to the leader, over a connection of its own. If the outcome is unknown, it sends the
//! change again, to whichever node leads then: no change has a second effect.

use super::Registry;
use super::messages::{Change, ChangeRequest, ChangeResponse};
use super::terms::{RegistryCode, RegistryError};
use crate::peers::forwarding::{LeaderRoute, RECONNECT_PAUSE};
use crate::peers::network::PeerStream;
use crate::peers::requests::{self, PeerRequest};
use crate::peers::service::PrivateService;
use crate::timing::LEADER_TIMEOUT;
use std::io;
use std::time::Duration;
use tokio::io::AsyncReadExt;
use tokio::time::{Instant, sleep};

/// How long the leader may take for a change. It covers the time limit of comparisons.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(30);

/// What a forwarded change has led to.
pub(super) struct ForwardOutcome {
    pub(super) response: Result<ChangeResponse, RegistryError>,
    /// An earlier attempt may have reached a leader.
    pub(super) is_repeated: bool,
}

/// One attempt. `is_sent` becomes true once the leader may have the request.
async fn send(
    route: &LeaderRoute,
    request: &ChangeRequest,
    is_sent: &mut bool,
) -> io::Result<ChangeResponse> {
    let leader = requests::leader_address(&route.nodes.borrow());
    let leader = leader.ok_or_else(|| io::Error::other("the log does not name a leader"))?;
    let call = async {
        let mut stream = requests::connect(&route.key, &leader).await?;
        *is_sent = true;
        requests::call_private_within(&mut stream, PrivateService::Registry, request, CHANGE_TIMEOUT).await
    };
    tokio::select! {
        biased;
        response = call => response,
        error = requests::leader_change(route.nodes.clone(), &leader) => Err(error),
    }
}

impl Registry {
    /// Tries until a leader answers, or for [`LEADER_TIMEOUT`] after the first failure.
    pub(super) async fn forward(&self, request: &ChangeRequest) -> ForwardOutcome {
        let failure = |error| ForwardOutcome { response: Err(error), is_repeated: false };
        let Some(route) = self.ctx.role.leader_route() else {
            return failure(RegistryCode::Forwarding.because("this node is not following a leader"));
        };
        let _permit = self.ctx.registry.forwarding_permit().await;
        let mut is_sent = false;
        let mut deadline = None;
        loop {
            let is_repeated = is_sent;
            let attempt = tokio::select! {
                biased;
                attempt = send(route, request, &mut is_sent) => attempt,
                () = self.until_replica_ends() => Err(io::Error::other("this node is changing roles")),
            };
            let why = match attempt.map(ChangeResponse::into_result) {
                // The leader stops, or has lost the log.
                Ok(Err(error)) if error.code == RegistryCode::NoLeader => error.message,
                Ok(response) => return ForwardOutcome { response, is_repeated },
                Err(error) => error.to_string(),
            };
            let now = Instant::now();
            if now >= *deadline.get_or_insert(now + LEADER_TIMEOUT) || self.peek(|_| ()).await.is_err() {
                return failure(if is_sent {
                    RegistryCode::Timeout.because(format!(
                        "the leader did not confirm the change, but may have applied it; try again: {why}"
                    ))
                } else {
                    RegistryCode::Forwarding
                        .because(format!("the leader cannot be reached; try again: {why}"))
                });
            }
            sleep(RECONNECT_PAUSE).await;
        }
    }

    /// An ended replica is not notified of the next leader.
    async fn until_replica_ends(&self) {
        while self.peek(|_| ()).await.is_ok() {
            sleep(4 * RECONNECT_PAUSE).await;
        }
    }

    /// The leader's side. The work ends if the replica closes the connection.
    pub(crate) async fn serve_replica(
        &self,
        mut stream: PeerStream,
        mut request: PeerRequest,
    ) -> io::Result<()> {
        let change = request.decode_private::<ChangeRequest>()?;
        let registry = self.used_by(change.author());
        let change = change.into_change().ok_or(io::ErrorKind::InvalidData)?;
        let result = tokio::select! {
            biased;
            result = registry.carry_out(change) => result,
            _ = stream.read_u8() => return Ok(()),
        };
        let response = match result {
            Ok(response) => response,
            Err(error) if error.code == RegistryCode::Store && self.peek(|_| ()).await.is_err() => {
                RegistryError { code: RegistryCode::NoLeader, ..error }.into()
            }
            Err(error) => error.into(),
        };
        request.respond_private(&mut stream, &response).await
    }

    async fn carry_out(&self, change: Change) -> Result<ChangeResponse, RegistryError> {
        let mut response = ChangeResponse::default();
        match change {
            Change::Register(subject, request) => {
                response.version = Some(self.register(&subject, request).await?.into())
            }
            Change::Delete(command) => response.numbers = self.delete(command).await?,
            Change::Configure(command) => drop(self.configure(command).await?),
        }
        Ok(response)
    }
}
