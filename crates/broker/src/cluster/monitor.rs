//! Feeds the [health](super::health) of a node with what it observes, and carries out the verdicts.

use super::health::{Event, Health, Report, Verdict};
use super::witness_memory::WitnessMemory;
use crate::host::Host;
use crate::host::served_partitions::WantedPartitions;
use crate::observe::node_health::{NodeHealth, NodeState, NodeStatus};
use crate::peers::network::ClusterKey;
use crate::timing::BUCKET_PROBE_INTERVAL;
use ottla_store::{LogReader, Noticeboard};
use ottla_sync::Mutex;
use ottla_types::record::NodeAddress;
use std::convert::Infallible;
use std::io;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use std::time::Duration;
use tokio::sync::{oneshot, watch};
use tokio::time::{Instant, sleep};

const TICK: Duration = Duration::from_millis(250);

/// The health state that a node's tasks share for the duration of one role.
#[derive(Debug)]
pub(super) struct Monitor {
    pub(super) host: Host,
    pub(super) reader: LogReader,
    pub(super) key: ClusterKey,
    /// Where this node accepts other nodes.
    pub(super) address: NodeAddress,
    pub(super) witness: WitnessMemory,
    /// On a replica: set when it is about to stop, and must not be the witness.
    pub(super) is_retiring: watch::Sender<bool>,
    /// On the leader: the replicas that have a session.
    pub(super) sessions: AtomicUsize,
    pub(super) posts_notices: AtomicBool,
    noticeboard: Noticeboard,
    start: Instant,
    health: Mutex<Health>,
    published: NodeHealth,
}

impl Monitor {
    /// # Errors
    /// The log is not in a bucket.
    pub(super) fn new(
        host: &Host,
        reader: &LogReader,
        key: ClusterKey,
        address: NodeAddress,
        published: NodeHealth,
        witness: WitnessMemory,
    ) -> io::Result<Monitor> {
        let (noticeboard, epoch) =
            reader.noticeboard().zip(reader.first_epoch()).ok_or(io::ErrorKind::Unsupported)?;
        let monitor = Monitor {
            host: host.clone(),
            reader: reader.clone(),
            key,
            address,
            is_retiring: watch::Sender::new(false),
            sessions: AtomicUsize::new(0),
            posts_notices: AtomicBool::new(false),
            start: Instant::now(),
            health: Mutex::new(Health::new(host.replica().is_none(), epoch, noticeboard.has_wal())),
            noticeboard,
            published,
            witness,
        };
        if let Some(fault) = monitor.published.fault().filter(|_| host.replica().is_some()) {
            monitor.observe(Event::Rejoined(fault.kind));
        }
        monitor.tick();
        Ok(monitor)
    }

    pub(super) fn observe(&self, event: Event) {
        self.health.lock().observe(self.start.elapsed(), event);
    }

    pub(super) fn report(&self) -> Report {
        Report { address: self.address_text(), ..self.health.lock().report(self.start.elapsed()) }
    }

    pub(super) fn address_text(&self) -> String {
        format!("{}:{}", self.address.host, self.address.port)
    }

    pub(super) fn has_wal(&self) -> bool {
        self.noticeboard.has_wal()
    }

    /// On a replica: the partitions whose batches the leader should send.
    pub(super) fn wanted(&self) -> WantedPartitions {
        self.host.replica()?.served.wanted(self.host.settings(), self.has_wal())
    }

    /// Sends requests to the bucket. They get a thread of their own, so that they never wait behind clients' reads.
    pub(super) async fn ask_bucket<T: Send + 'static>(
        &self,
        requests: impl FnOnce(&Noticeboard) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        if self.reader.is_driven() {
            return requests(&self.noticeboard);
        }
        let noticeboard = self.noticeboard.clone();
        let (sender, result) = oneshot::channel();
        let thread = std::thread::Builder::new().name("ottla-health".to_owned());
        thread.spawn(move || drop(sender.send(requests(&noticeboard))))?;
        result.await.map_err(io::Error::other)?
    }

    /// Runs until it is dropped.
    pub(super) async fn run(&self) -> Infallible {
        let ticks = async {
            loop {
                sleep(TICK).await;
                self.tick();
            }
        };
        tokio::select! {
            biased;
            never = ticks => never,
            never = self.probe_bucket() => never,
        }
    }

    async fn probe_bucket(&self) -> Infallible {
        let mut has_failed = false;
        loop {
            sleep(BUCKET_PROBE_INTERVAL).await;
            // Otherwise the progress of the log shows whether the bucket works.
            let bypasses_bucket = self.has_wal() || self.wanted().is_some();
            if !(bypasses_bucket || has_failed) {
                continue;
            }
            self.observe(Event::ProbeBegun);
            let outcome = self.ask_bucket(Noticeboard::probe).await;
            has_failed = outcome.is_err();
            self.observe(Event::ProbeEnded(outcome.map_err(|error| error.to_string())));
        }
    }

    fn tick(&self) {
        self.observe(Event::Clock(self.noticeboard.clock_skew()));
        self.observe(Event::WallClock(self.noticeboard.wall_millis()));
        self.observe(match self.host.replica() {
            Some(replica) => Event::Followed { epoch: replica.epoch(), position: replica.applied().0 },
            None => Event::Leadership {
                has_lease: self.reader.holds_lease(),
                sessions: self.sessions.load(Relaxed),
            },
        });
        let nodes = self.host.cluster().placed_nodes();
        let live_nodes = nodes.iter().filter(|node| node.is_live).count();
        self.observe(Event::LeaderInMinority(nodes.len() > 2 * live_nodes));
        let Verdict { status, handicap, posts_notices } = self.health.lock().decide(self.start.elapsed());
        self.posts_notices.store(posts_notices, Relaxed);
        log_change(&self.published.publish(status.clone()), &status);
        if let Some(replica) = self.host.replica() {
            replica.set_handicap(handicap);
            if status.state == NodeState::Yielding {
                self.host.stop();
            }
        }
    }
}

fn log_change(before: &NodeStatus, after: &NodeStatus) {
    let kind = |status: &NodeStatus| status.fault.as_ref().map(|fault| fault.kind);
    if before.state == after.state && kind(before) == kind(after) {
        return;
    }
    let Some(fault) = &after.fault else {
        if after.state == NodeState::Spare {
            tracing::info!("this node is a spare, because it advertises the same address as the leader");
        } else if before.state == after.state && after.state != NodeState::StandingBy {
            tracing::info!("this node is healthy again");
        }
        return;
    };
    let message = match after.state {
        NodeState::StandingBy => "this node is on standby because it cannot join the cluster",
        NodeState::Spare | NodeState::Serving | NodeState::Leading => {
            "this node has a fault, and continues to serve clients"
        }
        NodeState::Yielding => "this node is no longer serving clients",
    };
    tracing::warn!(fault = fault.kind.name(), reason = fault.reason, "{message}");
}
