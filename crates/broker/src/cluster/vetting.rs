//! Before a node first joins, it makes sure that it would do no harm: it writes to the same bucket as the leader, and
//! would keep data for as long (C-49). The log alone shows neither.

use super::monitor::Monitor;
use super::notices;
use crate::peers::keyring::OtherBucket;
use crate::peers::network::PeerStream;
use crate::peers::requests::{self, PeerRequest};
use crate::peers::service::PrivateService;
use crate::timing::VETTING_TIMEOUT;
use bytes::Bytes;
use ottla_core::config::Settings;
use ottla_store::NoticeId;
use ottla_types::record::NodeAddress;
use std::collections::BTreeMap;
use std::io;
use tokio::time::timeout;

/// The content of the notice. It decodes as a notice about epoch 0, which has no leader.
const PROOF: Bytes = Bytes::from_static(&[8, 0]);

/// Names a notice that the joining node has posted.
#[derive(Clone, PartialEq, prost::Message)]
struct VettingRequest {
    #[prost(uint64, tag = "1")]
    position: u64,
    #[prost(fixed64, tag = "2")]
    nonce: u64,
}

#[derive(Clone, PartialEq, prost::Message)]
struct VettingResponse {
    /// The leader's bucket has said that the notice does not exist.
    #[prost(bool, tag = "1")]
    lacks_notice: bool,
    #[prost(int32, tag = "2")]
    settings_version: i32,
    /// The leader's values of the keys that decide how long data is kept, whether given or stored with the data.
    #[prost(btree_map = "string, string", tag = "3")]
    protections: BTreeMap<String, String>,
}

/// Returns the reason if the node must never join. After an error, it may try again.
pub(super) async fn find_misfit(
    monitor: &Monitor,
    leader: &NodeAddress,
    settings: &Settings,
) -> io::Result<Option<String>> {
    match vet(monitor, leader, settings).await {
        // Such a node could take over the WAL, and then none of the others would find its objects. Without a WAL, a
        // copy of the bucket is a separate cluster, and this node will soon be its leader.
        Err(error) if monitor.has_wal() && error.get_ref().is_some_and(|cause| cause.is::<OtherBucket>()) => {
            Ok(Some(error.to_string()))
        }
        outcome => outcome,
    }
}

async fn vet(monitor: &Monitor, leader: &NodeAddress, settings: &Settings) -> io::Result<Option<String>> {
    let mut stream = requests::connect(&monitor.key, leader).await?;
    let position = monitor.host.replica().map_or(0, |replica| replica.applied().0);
    let id @ NoticeId { position, nonce } = notices::new_id(monitor, position, &PROOF);
    monitor.ask_bucket(move |board| board.post(id, &PROOF)).await?;
    let request = VettingRequest { position, nonce };
    let response: VettingResponse =
        requests::call_private(&mut stream, PrivateService::Vetting, &request).await?;
    let lacks_notice = response.lacks_notice;
    let is_other_bucket = monitor.ask_bucket(move |board| {
        let is_other_bucket = lacks_notice && board.read(id)?.is_some();
        // If this fails, the leader removes the notice later.
        let _ = board.remove(&[id]);
        Ok(is_other_bucket)
    });
    match (is_other_bucket.await?, lacks_notice) {
        (true, _) => Err(io::Error::other(OtherBucket)),
        (false, true) => Err(io::Error::other("the bucket has not stored a notice")),
        (false, false) => Ok(compare_protections(settings, &response)),
    }
}

/// The shared settings treat an explicit default and an omitted key as equal. They can still differ in effect, because
/// a stored value only replaces an omitted key.
fn compare_protections(settings: &Settings, leader: &VettingResponse) -> Option<String> {
    let [key, own, of_leader] = settings.weaker_protection(&leader.protections)?;
    let version = settings.cluster_settings_version;
    if version != leader.settings_version {
        tracing::warn!(
            key,
            own,
            of_leader,
            "this node will keep data for a shorter time than the leader if it takes over"
        );
        return None;
    }
    Some(format!(
        "the node would delete data that the cluster keeps: {key} is {own} on the node and {of_leader} in the \
         cluster; use the cluster's value or, to change it cluster-wide, restart each node with the new value and \
         ottla.cluster.settings.version={}",
        i64::from(version) + 1
    ))
}

/// The leader's side.
pub(super) async fn respond(
    monitor: &Monitor,
    mut stream: PeerStream,
    mut request: PeerRequest,
) -> io::Result<()> {
    let VettingRequest { position, nonce } = request.decode_private()?;
    let notice =
        timeout(VETTING_TIMEOUT, monitor.ask_bucket(move |board| board.read(NoticeId { position, nonce })))
            .await;
    let settings = monitor.host.peek(|shard, _, _| {
        let given = shard.catalog().given_settings();
        (given.cluster_settings_version, given.eventual_protections(shard.catalog().settings()))
    });
    let (settings_version, protections) = settings.await.map_err(io::Error::other)?;
    let response =
        VettingResponse { lacks_notice: matches!(notice, Ok(Ok(None))), settings_version, protections };
    request.respond_private(&mut stream, &response).await
}
