//! Carries the witness's records through the bucket, for a new leader that cannot connect to the witness (T-308).
//!
//! If the log has a new epoch but keeps the old witness, each replica recalls the witness itself, and posts the result
//! as a notice. The witness is such a replica too. A recall can be repeated, and always returns the same records.

use super::recall;
use crate::cluster::monitor::Monitor;
use crate::timing::{DETOUR_DELAY, DETOUR_INTERVAL};
use bytes::Bytes;
use ottla_store::NoticeId;
use ottla_types::record::Witness;
use prost::Message;
use std::convert::Infallible;
use std::io;
use tokio::time::{Instant, sleep};

#[derive(Clone, PartialEq, Message)]
struct RecalledRecords {
    /// Other notices use the lower tags.
    #[prost(bytes = "bytes", repeated, tag = "15")]
    records: Vec<Bytes>,
}

/// The leader and the replicas derive the same name from their logs. Those who list notices take it for an old one.
fn notice_id(witness: &Witness) -> NoticeId {
    NoticeId { position: 0, nonce: witness.term ^ witness.records.rotate_left(32) }
}

/// On the new leader: waits until a replica has posted the records.
pub(super) async fn await_records(monitor: &Monitor, witness: &Witness) -> Vec<Bytes> {
    let id = notice_id(witness);
    sleep(DETOUR_DELAY).await;
    loop {
        sleep(DETOUR_INTERVAL).await;
        if let Ok(Some(content)) = monitor.ask_bucket(move |board| board.read(id)).await
            && let Ok(posted) = RecalledRecords::decode(content)
        {
            return posted.records;
        }
    }
}

/// The witness of an earlier epoch that a replica's log still names.
struct Orphan {
    term: u64,
    since: Instant,
}

/// On a replica: posts the records for every new leader that is slow to recall them.
pub(in crate::cluster) async fn assist_recalls(monitor: &Monitor) -> Infallible {
    let mut orphan = None;
    let mut posted = None;
    loop {
        sleep(DETOUR_INTERVAL).await;
        let overdue = overdue_witness(monitor, &mut orphan).await;
        if posted == overdue.as_ref().map(notice_id) {
            continue;
        }
        if let Some(id) = posted.take() {
            // If this fails, the leader removes the notice later.
            let _ = monitor.ask_bucket(move |board| board.remove(&[id])).await;
        }
        let Some(witness) = overdue else { continue };
        match post_records(monitor, &witness).await {
            Ok(()) => posted = Some(notice_id(&witness)),
            Err(error) => tracing::debug!(%error, "the witness's records were not posted"),
        }
    }
}

/// The witness of an earlier epoch, once the new leader has had time to recall it.
async fn overdue_witness(monitor: &Monitor, orphan: &mut Option<Orphan>) -> Option<Witness> {
    let look = monitor.host.peek(|shard, _, _| {
        let transactions = shard.transactions();
        Some((transactions.witness()?.clone(), transactions.witness_to_recall().is_some()))
    });
    let (witness, is_needed) = look.await.ok()??;
    // In this order, a witness is never attributed to an epoch before its own.
    let is_inherited = monitor.host.replica()?.has_inherited_witness();
    orphan.take_if(|known| !is_inherited || known.term != witness.term);
    let first_seen = Orphan { term: witness.term, since: Instant::now() };
    let is_overdue = is_inherited && orphan.get_or_insert(first_seen).since.elapsed() >= DETOUR_DELAY;
    (is_needed && is_overdue).then_some(witness)
}

async fn post_records(monitor: &Monitor, witness: &Witness) -> io::Result<()> {
    let records = recall::ask(monitor, witness, Instant::now() + DETOUR_DELAY).await?;
    let (id, content) = (notice_id(witness), RecalledRecords { records }.encode_to_vec().into());
    monitor.ask_bucket(move |board| board.post(id, &content)).await
}
