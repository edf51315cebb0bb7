//! The way in which nodes that cannot reach the leader tell it so: through notices in the bucket.
//!
//! Such a node posts where it can be reached, connects to the others that have done the same, and posts how many of
//! them have answered. The leader reads the notices, and its [health](super::health) compares the two groups.

use super::health::Event;
use super::monitor::Monitor;
use super::reports;
use ottla_store::{NoticeId, Noticeboard};
use ottla_types::record::NodeAddress;
use prost::Message;
use std::collections::{BTreeMap, VecDeque};
use std::convert::Infallible;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

const INTERVAL: Duration = Duration::from_secs(1);
/// Requests cost money, so both sides slow down when nothing has changed for this many intervals.
const EAGER_INTERVALS: u32 = 30;
/// The number of intervals between a node's notices once it has slowed down.
const SLOW_POSTING: u32 = 4;
/// The number of intervals between the leader's listings once it has slowed down, if enough nodes are absent to
/// outnumber it. With fewer absent nodes, `IDLE_LISTING` applies.
const SLOW_LISTING: u32 = 10;
const IDLE_LISTING: u32 = 60;
/// A notice is current if the log had not passed its position this many intervals ago.
const LIFETIME_INTERVALS: usize = 8;
/// The leader removes a notice that it has known for this long. Its writer has probably crashed.
const ABANDONED_AFTER: Duration = Duration::from_secs(60);
/// The maximum number of notices to read per listing, newest first.
const MAX_NOTICES_READ: usize = 64;

#[derive(Clone, PartialEq, Message)]
struct Notice {
    /// The epoch whose leader the writer cannot reach.
    #[prost(uint32, tag = "1")]
    epoch: u32,
    #[prost(string, tag = "2")]
    host: String,
    #[prost(uint32, tag = "3")]
    port: u32,
    /// How many other cut-off nodes have responded to the writer.
    #[prost(uint32, tag = "4")]
    reached_others: u32,
}

/// The log position at each recent interval, used to determine the age of a notice.
#[derive(Default)]
struct RecentPositions(VecDeque<u64>);

impl RecentPositions {
    /// Returns the oldest position that counts as current.
    fn push(&mut self, position: u64) -> u64 {
        self.0.push_back(position);
        self.0.drain(..self.0.len().saturating_sub(LIFETIME_INTERVALS));
        self.0[0]
    }
}

/// Returns an id that no other node uses. `content` distinguishes this node's notices at the same position.
pub(super) fn new_id(monitor: &Monitor, position: u64, content: &[u8]) -> NoticeId {
    let NodeAddress { host, port } = &monitor.address;
    // The hasher's keys are fixed, so that simulations are deterministic.
    NoticeId {
        position,
        nonce: BuildHasherDefault::<DefaultHasher>::default().hash_one((host, port, content)),
    }
}

/// The current notices about the leader of an epoch, and the names of all notices.
fn read_current(board: &Noticeboard, epoch: u32, oldest: u64) -> io::Result<(Vec<Notice>, Vec<NoticeId>)> {
    let all = board.list()?;
    let mut notices = Vec::new();
    for id in all.iter().rev().take_while(|id| id.position >= oldest).take(MAX_NOTICES_READ) {
        let notice = board.read(*id)?.and_then(|content| Notice::decode(content).ok());
        notices.extend(notice.filter(|notice| notice.epoch == epoch));
    }
    Ok((notices, all))
}

/// On a replica: posts notices for as long as its health asks for them.
pub(super) async fn post_while_cut_off(monitor: &Arc<Monitor>) -> Infallible {
    let mut positions = RecentPositions::default();
    let mut posted = VecDeque::new();
    let mut intervals = 0;
    loop {
        sleep(INTERVAL).await;
        let position = monitor.host.replica().map_or(0, |replica| replica.applied().0);
        let oldest = positions.push(position);
        intervals = if monitor.posts_notices.load(Relaxed) { intervals + 1 } else { 0 };
        if intervals > 0 && (intervals < EAGER_INTERVALS || intervals % SLOW_POSTING == 0) {
            match post(monitor, position, oldest).await {
                Ok(id) if posted.back() != Some(&id) => posted.push_back(id),
                Ok(_) => {}
                Err(error) => tracing::debug!(%error, "no notice was posted"),
            }
        }
        // A reader may have listed the previous notice, and be about to read it.
        let kept = if intervals > 0 { 2 } else { 0 };
        let outdated = Vec::from_iter(posted.drain(..posted.len().saturating_sub(kept)));
        if !outdated.is_empty() {
            // If this fails, the leader removes the notices later.
            let _ = monitor.ask_bucket(move |board| board.remove(&outdated)).await;
        }
    }
}

async fn post(monitor: &Arc<Monitor>, position: u64, oldest: u64) -> io::Result<NoticeId> {
    let epoch = monitor.report().epoch;
    let (notices, _) = monitor.ask_bucket(move |board| read_current(board, epoch, oldest)).await?;
    let reached_others = count_reachable(monitor, notices).await;
    monitor.observe(Event::ReachedOthers(reached_others));
    let NodeAddress { host, port } = monitor.address.clone();
    let content =
        Notice { epoch, host, port: port.into(), reached_others: reached_others as u32 }.encode_to_vec();
    let id = new_id(monitor, position, &content);
    monitor.ask_bucket(move |board| board.post(id, &content.into())).await.map(|()| id)
}

/// Counts the other authors of these notices that respond and are still cut off.
async fn count_reachable(monitor: &Arc<Monitor>, notices: Vec<Notice>) -> usize {
    let address =
        |notice: Notice| Some(NodeAddress { port: notice.port.try_into().ok()?, host: notice.host });
    let mut others =
        Vec::from_iter(notices.into_iter().filter_map(address).filter(|one| *one != monitor.address));
    others.sort();
    others.dedup();
    let mut answers = JoinSet::new();
    for other in others {
        let monitor = Arc::clone(monitor);
        answers.spawn(async move {
            let answer = timeout(INTERVAL, reports::exchange(&monitor, &other)).await;
            matches!(answer, Ok(Ok(report)) if report.is_cut_off)
        });
    }
    answers.join_all().await.into_iter().filter(|has_answered| *has_answered).count()
}

/// On the leader: reports to the health monitor how many nodes could form a cluster without it.
pub(super) async fn read_notices(monitor: &Monitor) -> Infallible {
    let epoch = monitor.report().epoch;
    let mut positions = RecentPositions::default();
    let mut known_since = BTreeMap::new();
    let mut sessions = 0;
    let mut intervals = 0;
    loop {
        sleep(INTERVAL).await;
        let oldest = positions.push(monitor.reader.durable().0);
        let previous = std::mem::replace(&mut sessions, monitor.sessions.load(Relaxed));
        intervals = if sessions < previous { 1 } else { intervals + 1 };
        let may_be_outnumbered = monitor.host.cluster().placed_nodes().len() > 2 * (1 + sessions);
        let period = match may_be_outnumbered {
            true if intervals < EAGER_INTERVALS => 1,
            true => SLOW_LISTING,
            // Nodes that have never joined may still be waiting.
            false => IDLE_LISTING,
        };
        if intervals % period != 0 {
            monitor.observe(Event::CutOffNodes(0));
            continue;
        }
        let (notices, all) =
            monitor.ask_bucket(move |board| read_current(board, epoch, oldest)).await.unwrap_or_default();
        let largest = notices.iter().map(|notice| 1 + notice.reached_others as usize).max();
        monitor.observe(Event::CutOffNodes(largest.unwrap_or(0)));
        remove_abandoned(monitor, &mut known_since, all).await;
    }
}

async fn remove_abandoned(
    monitor: &Monitor,
    known_since: &mut BTreeMap<NoticeId, Instant>,
    listed: Vec<NoticeId>,
) {
    let now = Instant::now();
    *known_since = listed.into_iter().map(|id| (id, known_since.get(&id).copied().unwrap_or(now))).collect();
    let abandoned = known_since.iter().filter(|(_, since)| now >= **since + ABANDONED_AFTER);
    let abandoned = Vec::from_iter(abandoned.map(|(id, _)| *id));
    if !abandoned.is_empty() {
        // If this fails, they show up again in the next listing.
        let _ = monitor.ask_bucket(move |board| board.remove(&abandoned)).await;
    }
}
