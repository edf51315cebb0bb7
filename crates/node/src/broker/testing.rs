//! What a test of an application does with its broker: prepare topics, look at results, and make things go wrong.

use super::Broker;
use crate::error::{StartError, TestError};
use crate::node::Node;
use crate::storage::start_host;
use ottla_admin::units::without_unit;
use ottla_broker::{Context, Faults, Record};
use ottla_core::Shard;
use ottla_core::groups::GroupState;
use ottla_core::offsets::OffsetLookup;
use ottla_core::partitions::Isolation;
use ottla_doctor::{Finding, RETENTION_MS};
use ottla_types::Millis;
use std::cmp::Reverse;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

const POLL_INTERVAL: Duration = Duration::from_millis(2);

/// The findings that the broker has forgotten because the test killed it or moved its clock.
#[derive(Debug, Default)]
pub(super) struct LapsedFindings(Mutex<Vec<Finding>>);

impl LapsedFindings {
    fn lock(&self) -> MutexGuard<'_, Vec<Finding>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// # Methods for tests
///
/// These methods block the calling thread, need no client, and also work in async tests. Those that can return a
/// [`TestError`] fail between [`Broker::kill`] and [`Broker::restart`].
impl Broker {
    /// Creates a topic with the default configuration.
    ///
    /// # Errors
    /// The topic already exists, or an argument is invalid.
    pub fn create_topic(&self, name: &str, partitions: i32) -> Result<(), TestError> {
        self.create_topic_with(name, partitions, &[])
    }

    /// Creates a topic with configuration under Kafka's names, such as `("cleanup.policy", "compact")`. Sizes and times
    /// may have a unit: `("retention.ms", "7d")`.
    ///
    /// # Errors
    /// The topic already exists, or an argument is invalid.
    pub fn create_topic_with(
        &self,
        name: &str,
        partitions: i32,
        configs: &[(&str, &str)],
    ) -> Result<(), TestError> {
        let values: Vec<String> = configs.iter().map(|(key, value)| without_unit(key, value)).collect();
        let configs: Vec<_> =
            configs.iter().zip(&values).map(|((key, _), value)| (*key, value.as_str())).collect();
        self.node.block_on(self.context()?.create_topic(name, partitions, &configs)).map_err(error)
    }

    /// The records that a `read_committed` consumer can read now, by partition and offset.
    ///
    /// # Errors
    /// The topic does not exist.
    pub fn records(&self, topic: &str) -> Result<Vec<Record>, TestError> {
        self.node.block_on(self.context()?.records(topic, Isolation::Committed)).map_err(error)
    }

    /// Like [`Broker::records`], but includes the records of open and aborted transactions.
    ///
    /// # Errors
    /// The topic does not exist.
    pub fn uncommitted_records(&self, topic: &str) -> Result<Vec<Record>, TestError> {
        self.node.block_on(self.context()?.records(topic, Isolation::Uncommitted)).map_err(error)
    }

    /// The offset that a group has committed for a partition, if any. Offsets of open transactions do not count.
    pub fn committed_offset(
        &self,
        group: &str,
        topic: &str,
        partition: i32,
    ) -> Result<Option<i64>, TestError> {
        let group = group.to_owned();
        let topic = topic.to_owned();
        self.read(move |shard, _| {
            match shard.offsets().fetch(&group, shard.catalog().partition_named(&topic, partition)?, false) {
                OffsetLookup::Offset(committed) => Some(committed.offset.0),
                OffsetLookup::None | OffsetLookup::Unstable => None,
            }
        })
    }

    /// The transactional ids that have an open transaction.
    pub fn open_transactions(&self) -> Result<Vec<String>, TestError> {
        self.read(|shard, _| {
            shard.transactions().open().map(|open| open.state().transactional_id.clone()).collect()
        })
    }

    /// Waits until a group of any type has this number of members and has finished its rebalance. The consumers must
    /// poll on other threads meanwhile.
    ///
    /// # Errors
    /// The timeout expired. The message includes the group's state.
    pub fn wait_for_group(&self, group: &str, members: usize, timeout: Duration) -> Result<(), TestError> {
        let begun = Instant::now();
        loop {
            let id = group.to_owned();
            let found = self.read(move |shard, _| {
                shard.groups().list().find(|one| one.group_id == id).map(|one| (one.state, one.members))
            })?;
            let state = match found {
                Some((GroupState::Stable | GroupState::Empty, count)) if count == members => return Ok(()),
                Some((state, count)) => format!("is {state} with {count} of {members} members"),
                None => "does not exist".to_owned(),
            };
            if begun.elapsed() >= timeout {
                return Err(error(format!("after {timeout:?} the group '{group}' {state}")));
            }
            std::thread::sleep(POLL_INTERVAL);
        }
    }

    /// The mistakes with transactions and offsets that the broker has noticed in its clients, warnings first.
    /// It includes those from before [`Broker::restart`] and [`Broker::advance_clock`].
    pub fn findings(&self) -> Result<Vec<Finding>, TestError> {
        let mut findings = self.node.block_on(self.context()?.diagnosis(None)).map_err(error)?.findings;
        findings.extend(self.lapsed_findings.lock().iter().cloned());
        findings.sort_by_key(|finding| Reverse(finding.severity));
        Ok(findings)
    }

    /// Asserts that no client has made a mistake that keeps it from processing each record exactly once.
    ///
    /// # Panics
    /// [`Broker::findings`] has a warning, or fails. The message has the evidence and the fix.
    #[track_caller]
    pub fn assert_no_warnings(&self) {
        self.assert_none(Finding::is_warning);
    }

    /// The strict form of [`Broker::assert_no_warnings`], which also fails for notes.
    ///
    /// # Panics
    /// [`Broker::findings`] is not empty, or fails.
    #[track_caller]
    pub fn assert_no_findings(&self) {
        self.assert_none(|_| true);
    }

    #[track_caller]
    fn assert_none(&self, counts: fn(&Finding) -> bool) {
        let problems: Vec<String> = match self.findings() {
            Ok(findings) => {
                findings.iter().filter(|finding| counts(finding)).map(Finding::to_string).collect()
            }
            Err(error) => vec![format!("the findings cannot be read: {error}")],
        };
        assert!(problems.is_empty(), "the application may not be exactly-once:\n\n{}", problems.join("\n\n"));
    }

    /// The faults that the broker injects into requests. They survive a restart.
    pub fn faults(&self) -> &Faults {
        &self.faults
    }

    /// Moves the broker's clock forward, and returns when the timers that became due have fired: transactions and
    /// sessions time out, and locks and offsets expire. Fetch waits, quotas and logins still use real time.
    pub fn advance_clock(&self, span: Duration) -> Result<(), TestError> {
        let mut lapsed = self.context()?.own_findings();
        // A run of the state machine reads the clock when it begins, so a read may still see the old time.
        let before = self.read(|_, now| now)?;
        let target = before.after(self.environment.skipped_time.add(span));
        self.node.wake_timers();
        while self
            .read(move |shard, now| now < target || shard.deadline().is_some_and(|due| due <= target))?
        {
        }
        let now = self.read(|shard, now| shard.wall(now))?;
        lapsed.retain(|finding| now.0 - finding.last_seen_ms >= RETENTION_MS);
        self.lapsed_findings.lock().extend(lapsed);
        Ok(())
    }

    /// Simulates a crash: connections are cut, and in-flight requests get no response although they may take effect.
    /// The data is kept, even for an in-memory broker.
    ///
    /// The ports stay bound, so that no other test can take them. New connections wait for [`Broker::restart`].
    pub fn kill(&mut self) {
        if let Ok(context) = self.context() {
            self.lapsed_findings.lock().extend(context.own_findings());
        }
        self.node.kill();
    }

    /// Recovers the broker from its log, at the same addresses. A broker that runs is killed first.
    ///
    /// # Errors
    /// The data cannot be opened.
    pub fn restart(&mut self) -> Result<(), StartError> {
        self.kill();
        self.node = Node::start(
            &self.config,
            &self.sockets,
            start_host(&self.config, &self.environment)?,
            &self.faults,
            &self.environment,
            None,
        )?;
        Ok(())
    }

    fn context(&self) -> Result<&Context, TestError> {
        let server =
            self.node.server.as_ref().ok_or_else(|| error("the broker was killed: call restart()"))?;
        Ok(server.context())
    }

    fn read<T: Send + 'static>(
        &self,
        look: impl FnOnce(&Shard, Millis) -> T + Send + 'static,
    ) -> Result<T, TestError> {
        self.node.block_on(self.context()?.host().read(look)).map_err(error)
    }
}

fn error(why: impl ToString) -> TestError {
    TestError(why.to_string())
}
