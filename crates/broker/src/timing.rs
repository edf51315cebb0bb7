//! The durations of a cluster that depend on each other. Each is followed by what must hold for it, and why.
//!
//! Nodes of the previous release use the same values during an upgrade, so a relation between what one node waits for
//! and what another one takes must hold across both. The leases are in [`Timing`].

use ottla_store::Timing;
use std::time::Duration;

/// Fails the build unless the durations ascend strictly.
macro_rules! ascending {
    ($shorter:expr, $longer:expr $(, $rest:expr)*) => {
        const _: () = assert!($shorter.as_millis() < $longer.as_millis());
        ascending!($longer $(, $rest)*);
    };
    ($longest:expr) => {};
}

/// The earliest time after a leader's last slot at which a replica claims the log, with the slowest kind of store.
const TAKEOVER: Duration = Timing::BUCKET.takeover_after;

// Connections between nodes

/// The longest time for a handshake, or between two requests of a session. After it, the other node counts as lost.
pub(crate) const PEER_TIMEOUT: Duration = Duration::from_secs(5);
/// How often a replica reports its health, its jobs and its object numbers, and how long the leader holds an idle
/// request for news or for a job.
pub(crate) const HEARTBEAT: Duration = Duration::from_secs(1);
/// How long the leader holds a request for announcements if nothing changes.
pub(crate) const ANNOUNCEMENT_WAIT: Duration = Duration::from_secs(3);
/// How long the leader looks for a new node's notice. A leader that loses the bucket must still admit a successor.
pub(crate) const VETTING_TIMEOUT: Duration = Duration::from_secs(2);
// The leader must respond before the replica gives it up.
ascending!(HEARTBEAT, PEER_TIMEOUT);
ascending!(ANNOUNCEMENT_WAIT, PEER_TIMEOUT);
ascending!(VETTING_TIMEOUT, PEER_TIMEOUT);

/// The leader deletes a key that no connection has presented for this long.
pub(crate) const KEY_ABANDONED_AFTER: Duration = Duration::from_secs(60);
// Each report opens a connection, and a node that has none for longer stops serving.
ascending!(HEARTBEAT, MAX_ISOLATION, KEY_ABANDONED_AFTER);

// Takeovers

/// How much longer than others a node with a fault waits before it claims the log.
pub(crate) const HANDICAP: Duration = Duration::from_secs(2);
/// A node that has had no session for this long tries less often.
pub(crate) const EAGER_TIME: Duration = Duration::from_secs(4);
/// How long the replicas of the previous leader remain live without a session.
pub(crate) const REJOIN_TIMEOUT: Duration = Duration::from_secs(3);
// A replica is still trying quickly when the new leader appears, and then has time for more than one request.
ascending!(TAKEOVER, EAGER_TIME);
ascending!(HEARTBEAT, REJOIN_TIMEOUT);

/// How long a replica serves clients without the leader.
pub(crate) const MAX_ISOLATION: Duration = Duration::from_secs(10);
/// How long a request of the registry waits for a leader.
pub(crate) const LEADER_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a Kafka request waits for a leader.
pub(crate) const FORWARDING_TIMEOUT: Duration = Duration::from_secs(25);
// Both outlast a takeover, even by a node with a fault.
ascending!(TAKEOVER.saturating_add(HANDICAP), MAX_ISOLATION);
ascending!(TAKEOVER.saturating_add(HANDICAP), LEADER_TIMEOUT);
// A replica without a leader has usually yielded before its clients' requests time out.
ascending!(MAX_ISOLATION.saturating_add(PEER_TIMEOUT), FORWARDING_TIMEOUT);

// Health

/// A report that takes longer is abandoned and retried, so that the end of a network partition is noticed quickly.
pub(crate) const REPORT_TIMEOUT: Duration = Duration::from_secs(3);
/// A report is stale after this long, so that one lost report changes nothing.
pub(crate) const REPORT_LIFETIME: Duration = HEARTBEAT.saturating_mul(3);
/// Two wall clocks agree if their readings differ by at most this much.
pub(crate) const CLOCK_TOLERANCE: Duration = Duration::from_secs(10);
// A reading is as old as its report.
ascending!(REPORT_LIFETIME.saturating_add(REPORT_TIMEOUT), CLOCK_TOLERANCE);
// A replica gets several attempts before it yields.
ascending!(REPORT_TIMEOUT.saturating_add(HEARTBEAT).saturating_mul(2), MAX_ISOLATION);

/// The pause between reads that probe whether the bucket is available.
pub(crate) const BUCKET_PROBE_INTERVAL: Duration = Duration::from_secs(2);
/// A fault that has lasted this long is no longer an ordinary takeover or a slow request, and is reported.
pub(crate) const FAULT_GRACE: Duration = Duration::from_secs(4);
/// How long a node must be worse off than another one before it yields. When an outage of the bucket ends, each node
/// may first have to wait for a request to time out, which takes 5 s, and then for its next probe.
pub(crate) const CONFIRMATION_TIME: Duration = Duration::from_secs(5).saturating_add(BUCKET_PROBE_INTERVAL);
/// If a replica was last heard from this long before a fault began, that fault is not why it left.
pub(crate) const SAME_CAUSE_WINDOW: Duration = Duration::from_secs(15);
// A fault is reported before a node acts on it, and the reports that it acts on are newer than the fault.
ascending!(TAKEOVER, FAULT_GRACE, CONFIRMATION_TIME);
ascending!(REPORT_LIFETIME, CONFIRMATION_TIME, SAME_CAUSE_WINDOW);

// The witness

/// How long the leader holds the request of a replica that is not its witness.
pub(crate) const CANDIDATE_WAIT: Duration = Duration::from_secs(2);
/// How often an idle witness must show that it is alive. Until it is replaced, a crash of the leader fails commits.
pub(crate) const WITNESS_PROBE_INTERVAL: Duration = Duration::from_millis(500);
/// A witness that is silent for this long is replaced. Replies do not wait that long, because the log releases them.
pub(crate) const WITNESS_TIMEOUT: Duration = Duration::from_secs(1);
/// A confirmation is slow if it takes longer than this, and also longer than the write to the log.
pub(crate) const SLOW_CONFIRMATION: Duration = Duration::from_millis(25);
/// For this long, a replica that was dismissed as slow does not displace another witness, whatever its zone.
pub(crate) const SLOW_WITNESS_PENALTY: Duration = Duration::from_secs(600);
/// How long a new leader has to recall the witness before the replicas do it too.
pub(crate) const DETOUR_DELAY: Duration = Duration::from_secs(1);
/// How often the replicas check that, and how often the leader then looks for their result.
pub(crate) const DETOUR_INTERVAL: Duration = Duration::from_millis(250);
ascending!(SLOW_CONFIRMATION, WITNESS_TIMEOUT);
// A replica gets two attempts before the leader gives the witness up.
ascending!(DETOUR_DELAY.saturating_add(DETOUR_INTERVAL).saturating_mul(3), PEER_TIMEOUT);
// The leader must respond before the replica gives it up.
ascending!(WITNESS_PROBE_INTERVAL, CANDIDATE_WAIT, PEER_TIMEOUT);

// An orderly stop

/// How long a slow or silent node may delay each step of a stop.
pub(crate) const STOP_STEP_TIMEOUT: Duration = Duration::from_secs(2);
/// How long clients get to leave a node that is about to stop.
pub(crate) const DRAIN_TIME: Duration = Duration::from_millis(5500);
/// A node that is about to stop serves a consumer for this long after each attempt to send it away.
pub(crate) const DRAIN_INTERVAL: Duration = Duration::from_millis(700);
/// A replica holds back writes for at most this long, even if no other node leads yet.
pub(crate) const MAX_HOLD: Duration = Duration::from_secs(10);
// The leader notices that its witness has retired, and has time to write the dismissal.
ascending!(WITNESS_PROBE_INTERVAL.saturating_mul(2), STOP_STEP_TIMEOUT);
// After the first attempt, KafkaJS rejoins its group, and may fetch nothing for its `maxWaitTimeInMs`.
ascending!(Duration::from_secs(5), DRAIN_TIME);
// A consumer gets several attempts.
ascending!(DRAIN_INTERVAL.saturating_mul(3), DRAIN_TIME);
// The announcement, the drain and the handover fit into Docker's ten seconds.
ascending!(STOP_STEP_TIMEOUT.saturating_mul(2).saturating_add(DRAIN_TIME), Duration::from_secs(10));
// The hold lasts until a successor leads, even if the leader crashes instead of handing over.
ascending!(STOP_STEP_TIMEOUT.saturating_add(TAKEOVER).saturating_add(HANDICAP), MAX_HOLD);
