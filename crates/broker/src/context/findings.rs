//! The findings about applications, and the recent transactions of an id, on any node.
//!
//! The leader sees all transactions and commits. A replica sees only the fetches of its own clients. So it sends its
//! findings to the leader, and receives those of the whole cluster in return.

use super::Context;
use crate::host::Host;
use crate::peers::forwarding::LeaderRoute;
use crate::peers::network::PeerStream;
use crate::peers::requests::{self, PeerRequest};
use crate::peers::service::PrivateService;
use ottla_doctor::{Coverage, Finding, TransactionStory};
use serde::{Deserialize, Serialize};
use std::io;
use std::sync::Arc;
use std::time::Duration;

/// Pages that show findings among other things wait this long for the leader.
const LEADER_WAIT: Duration = Duration::from_secs(2);

/// What the broker has noticed about applications.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Diagnosis {
    /// Sorted with warnings first, then newest first.
    pub findings: Vec<Finding>,
    /// The recent transactions of the id that was asked for, newest first.
    pub transactions: Vec<TransactionStory>,
    /// `None` if the leader runs a version that does not track coverage.
    #[serde(default)]
    pub checked: Option<Coverage>,
}

/// The request to the leader. It is JSON, like the response.
#[derive(Serialize, Deserialize)]
struct DiagnosisRequest {
    findings: Vec<Finding>,
    transactional_id: Option<String>,
}

impl Context {
    /// The findings of the whole cluster, and the recent transactions of one id. It checks no permissions.
    ///
    /// # Errors
    /// The host is gone, or this is a replica whose leader does not answer.
    pub async fn diagnosis(&self, transactional_id: Option<&str>) -> io::Result<Diagnosis> {
        let transactional_id = transactional_id.map(str::to_owned);
        match self.role.leader_route() {
            Some(route) => ask_leader(&self.host, route, transactional_id).await,
            None => diagnose(&self.host, DiagnosisRequest { findings: Vec::new(), transactional_id }).await,
        }
    }

    /// The findings that this node has, without waiting. On the leader, they are those of the whole cluster.
    pub fn own_findings(&self) -> Vec<Finding> {
        let settings = self.host.settings();
        let live = self.host.live();
        live.doctor.findings(live.now(), settings.access(), Vec::new())
    }

    /// On a replica, sends the findings to the leader in the background, unless that was just done.
    pub(crate) fn report_findings_to_leader(&self) {
        let live = self.host.live();
        if let Some(route) = self.role.leader_route()
            && live.doctor.take_report_turn(live.now())
        {
            let host = self.host.clone();
            let route = Arc::clone(route);
            // If this fails, the findings are sent when one recurs or when they are next read on this node.
            tokio::spawn(async move { ask_leader(&host, &route, None).await });
        }
    }
}

async fn diagnose(host: &Host, request: DiagnosisRequest) -> io::Result<Diagnosis> {
    let now = host.peek(|shard, now, _| shard.wall(now)).await.map_err(io::Error::other)?;
    let doctor = &host.live().doctor;
    let access = host.settings().access();
    Ok(Diagnosis {
        findings: doctor.findings(now, access, request.findings),
        transactions: request.transactional_id.map(|id| doctor.story(access, &id)).unwrap_or_default(),
        checked: Some(doctor.coverage()),
    })
}

async fn ask_leader(
    host: &Host,
    route: &LeaderRoute,
    transactional_id: Option<String>,
) -> io::Result<Diagnosis> {
    let own = diagnose(host, DiagnosisRequest { findings: Vec::new(), transactional_id: None }).await?;
    let request = serde_json::to_vec(&DiagnosisRequest { findings: own.findings, transactional_id })?;
    let leader = requests::leader_address(&route.nodes.borrow());
    let leader = leader.ok_or_else(|| io::Error::other("the cluster has no leader"))?;
    let call = async {
        let mut stream = requests::connect(&route.key, &leader).await?;
        requests::call_private::<Vec<u8>>(&mut stream, PrivateService::Findings, &request).await
    };
    Ok(serde_json::from_slice(&tokio::time::timeout(LEADER_WAIT, call).await??)?)
}

/// Answers a replica, on the leader.
pub(crate) async fn serve_replica(
    host: &Host,
    mut stream: PeerStream,
    mut request: PeerRequest,
) -> io::Result<()> {
    let asked = serde_json::from_slice(&request.decode_private::<Vec<u8>>()?)?;
    let response = serde_json::to_vec(&diagnose(host, asked).await?)?;
    request.respond_private(&mut stream, &response).await
}
