//! Runs the rules that find mistakes of applications, and keeps their findings.
//!
//! The API handlers report requests to the doctor. Transaction ends come from the log instead, because a timeout
//! involves no request, and because at that point the state machine knows where the committed offsets are.

use super::live_access::LiveAccess;
use crate::observe::log_limit::LogLimit;
use ottla_core::Shard;
use ottla_core::partitions::{Isolation, Source};
use ottla_doctor::{
    Code, Coverage, Ending, Finding, Findings, InputPosition, Observer, Partition, Silences, TopicKey,
    TransactionStory, Update,
};
use ottla_sync::Mutex;
use ottla_types::record::{BatchPlace, TransactionEnded};
use ottla_types::{Millis, Offset, TopicId, TopicPartition};
use ottla_wire::ErrorCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering::Relaxed};
use std::time::Instant;

const LOGGER: &str = "ottla::doctor";
/// An offset further than this from the end is not treated as the last record, even allowing for trailing markers.
const MAX_TRAILING_OFFSETS: i64 = 16;
/// How often a replica reports a finding that keeps occurring.
const REPORT_INTERVAL: Millis = Millis(10_000);

/// One node's observer and findings. Its lock may be taken while holding the state machine's, but never the reverse.
#[derive(Debug, Default)]
pub(crate) struct Doctor {
    state: Mutex<DoctorState>,
    /// A copy of [`Observer::has_inputs`], so that callers can skip the lock while it is false.
    has_inputs: AtomicBool,
    /// When a replica may next send its findings to the leader, in wall time.
    next_report: AtomicI64,
    log_limit: LogLimit,
}

#[derive(Debug, Default)]
struct DoctorState {
    observer: Observer,
    findings: Findings,
}

pub(crate) fn partition(topic: TopicId, index: i32) -> Partition {
    Partition { topic: TopicKey(u128::from_ne_bytes(topic.0)), index }
}

/// Defined here and not next to its caller, because the reference lists every error code that an API's modules mention.
pub(crate) fn is_outdated_epoch(code: ErrorCode) -> bool {
    code == ErrorCode::PRODUCER_FENCED || code == ErrorCode::INVALID_PRODUCER_EPOCH
}

fn topic_id(key: TopicKey) -> TopicId {
    TopicId(key.0.to_ne_bytes())
}

impl Doctor {
    pub(crate) fn has_inputs(&self) -> bool {
        self.has_inputs.load(Relaxed)
    }

    /// Reports an event to the observer, and records what the rules find.
    pub(crate) fn observe<T>(
        &self,
        now: Millis,
        access: &LiveAccess,
        event: impl FnOnce(&mut Observer) -> T,
    ) -> T {
        let mut state = self.state.lock();
        let result = event(&mut state.observer);
        if !self.has_inputs() && state.observer.has_inputs() {
            self.has_inputs.store(true, Relaxed);
        }
        if state.observer.has_symptoms() {
            let new = state.record_symptoms(now, access);
            drop(state);
            new.iter().for_each(|finding| self.announce(finding));
        }
        result
    }

    /// See [`Findings::raise`].
    pub(crate) fn raise(&self, finding: Finding) {
        let update = self.state.lock().findings.raise(finding);
        if let Update::New(finding) = update {
            self.announce(&finding);
        }
    }

    /// See [`Findings::resolve`].
    pub(crate) fn resolve(&self, code: Code, transactional_id: &str) {
        self.state.lock().findings.resolve(code, transactional_id);
    }

    #[cold]
    fn announce(&self, finding: &Finding) {
        self.next_report.store(0, Relaxed);
        let Some(suppressed) = self.log_limit.admit(Instant::now()) else { return };
        let suppressed = (suppressed > 0).then_some(suppressed);
        let Finding { summary, group, transactional_id, topic, evidence, fix, .. } = finding;
        let code = finding.code.name();
        let client = finding.clients.first().map(ToString::to_string);
        if finding.is_warning() {
            tracing::warn!(target: LOGGER, code, group, transactional_id, topic, client, evidence, fix, suppressed, "{summary}");
        } else {
            tracing::info!(target: LOGGER, code, group, transactional_id, topic, client, evidence, fix, suppressed, "{summary}");
        }
    }

    /// Takes note of the end of a transaction, after its record was applied.
    pub(super) fn ended(&self, now: Millis, access: &LiveAccess, shard: &Shard, ended: &TransactionEnded) {
        let state = &ended.state;
        let ending = if ended.marker.commit {
            Ending::Commit
        } else if state.updated.since(state.started) > state.timeout {
            Ending::Timeout(state.timeout.0)
        } else {
            Ending::UnexplainedAbort
        };
        let position = |partition, offset| input_position(shard, partition, Offset(offset));
        self.observe(now, access, |observer| {
            observer.ended(now.0, &state.transactional_id, ending, &position)
        });
    }

    pub(super) fn nodes_changed(&self, now: Millis, shard: &Shard) {
        let observer = &mut self.state.lock().observer;
        observer.cluster_changed(now.0);
        observer.set_sees_all_fetches(shard.nodes().live().count() <= 1);
    }

    pub(super) fn configure(&self, shard: &Shard) {
        let list = shard.catalog().settings().value("ottla.findings.silence").unwrap_or_default();
        // The value was validated when it was set, but possibly by a newer version that knows more codes.
        match Silences::parse(&list) {
            Ok(silences) => self.state.lock().findings.silence(silences),
            Err(why) => tracing::warn!(target: LOGGER, "ottla.findings.silence is ignored: {why}"),
        }
    }

    /// Merges in another node's findings and returns the current ones, except those whose topic no longer exists.
    pub(crate) fn findings(
        &self,
        now: Millis,
        access: &LiveAccess,
        of_other_node: Vec<Finding>,
    ) -> Vec<Finding> {
        let mut state = self.state.lock();
        state.findings.merge(of_other_node);
        let mut findings = state.findings.list(now.0);
        findings.retain(|finding| finding.topic.as_ref().is_none_or(|topic| access.knows_topic(topic)));
        findings
    }

    pub(crate) fn coverage(&self) -> Coverage {
        self.state.lock().observer.coverage()
    }

    pub(crate) fn story(&self, access: &LiveAccess, transactional_id: &str) -> Vec<TransactionStory> {
        self.state.lock().observer.story(transactional_id, &|key| topic_name(access, key))
    }

    /// Whether a replica should send its findings to the leader. True once for a new finding, and then at intervals.
    pub(crate) fn take_report_turn(&self, now: Millis) -> bool {
        let next = now.after(REPORT_INTERVAL).0;
        self.next_report.try_update(Relaxed, Relaxed, |due| (due <= now.0).then_some(next)).is_ok()
    }
}

impl DoctorState {
    /// Returns the findings that are new.
    #[cold]
    fn record_symptoms(&mut self, now: Millis, access: &LiveAccess) -> Vec<Finding> {
        let mut new = Vec::new();
        for symptom in self.observer.take_symptoms() {
            if let Update::New(finding) = self.findings.record(now.0, symptom, &|key| topic_name(access, key))
            {
                new.push(*finding);
            }
        }
        new
    }
}

fn topic_name(access: &LiveAccess, key: TopicKey) -> Option<Arc<str>> {
    access.topic_name(topic_id(key))
}

/// Only the tail tracks individual batches. It holds the last record unless the partition has long been idle.
pub(crate) fn input_position(shard: &Shard, at: Partition, offset: Offset) -> InputPosition {
    let at = TopicPartition { topic: topic_id(at.topic), partition: at.index };
    let Some(partition) = shard.partitions().get(at) else { return InputPosition::Behind };
    if offset > partition.next_offset() {
        return InputPosition::BeyondEnd { end: partition.next_offset().0, is_certain: true };
    }
    let end = partition.high_watermark();
    if offset >= end {
        return InputPosition::CaughtUp;
    }
    if offset < partition.log_start() || end.0 - offset.0 > MAX_TRAILING_OFFSETS {
        return InputPosition::Behind;
    }
    let is_marker = |source: &Source| matches!(source, Source::Batch(batch) if matches!(batch.place, BatchPlace::Marker(_)));
    let mut records =
        partition.sources_from(offset, Isolation::Uncommitted).filter(|source| !is_marker(source));
    match (records.next(), records.next()) {
        (None, _) => InputPosition::CaughtUp,
        (Some(Source::Batch(batch)), None) if batch.last_offset == offset => InputPosition::AtLastRecord {
            splits_batch: batch.base_offset < offset,
            is_log_start: offset == partition.log_start(),
        },
        (Some(_), _) => InputPosition::Behind,
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_configuration_accepts_exactly_the_codes_of_findings() {
        let codes: Vec<_> = ottla_doctor::Code::ALL.iter().map(|code| code.name()).collect();
        assert_eq!(codes, ottla_core::config::FINDING_CODES);
    }
}
