//! Receives what clients have done, and applies the rules to it. Its memory and its work per event are bounded.

mod ending;
mod refusals;

use crate::coverage::{CommitCounts, Coverage};
use crate::event::{
    Ending, InputPosition, MAX_NAME_BYTES, Membership, Partition, Sender, TransactionalRequest,
};
use crate::input::Input;
use crate::producer::{Disturbances, Producer};
use crate::restarts::Restarts;
use crate::story::{InputRow, TransactionStory};
use crate::symptom::{CommitMoment, Evidence, Symptom, TopicNames};
use crate::table::Table;
use crate::uncommitted::UncommittedPartitions;
use refusals::{ConsumerMove, RefusedInputs};
use std::net::IpAddr;
use std::ops::Range;
use std::sync::Arc;

const MAX_TRANSACTIONAL_IDS: usize = 1_000;
const MAX_INPUT_PARTITIONS: usize = 2_000;
const MAX_GROUPS_PER_PARTITION: usize = 8;

/// The state of the rules. Events of one producer or consumer must arrive in the order of their responses.
#[derive(Debug)]
pub struct Observer {
    producers: Table<Arc<str>, Producer>,
    /// The groups that consume each partition in transactions.
    inputs: Table<Partition, Vec<Input>>,
    /// The transactional id that has last sent the offsets of each member.
    members: Table<Box<str>, Arc<str>>,
    uncommitted: UncommittedPartitions,
    restarts: Restarts,
    refused_inputs: RefusedInputs,
    commits: CommitCounts,
    aborts: u64,
    symptoms: Vec<Symptom>,
    disturbances: Disturbances,
    sees_all_fetches: bool,
}

impl Default for Observer {
    fn default() -> Observer {
        Observer {
            producers: Table::new(MAX_TRANSACTIONAL_IDS),
            inputs: Table::new(MAX_INPUT_PARTITIONS),
            members: Table::new(MAX_TRANSACTIONAL_IDS),
            uncommitted: UncommittedPartitions::default(),
            restarts: Restarts::default(),
            refused_inputs: RefusedInputs::default(),
            commits: CommitCounts::default(),
            aborts: 0,
            symptoms: Vec::new(),
            disturbances: Disturbances::default(),
            sees_all_fetches: true,
        }
    }
}

impl Observer {
    /// Pass `false` if consumers can also fetch from nodes that this observer does not see.
    pub fn set_sees_all_fetches(&mut self, sees_all: bool) {
        self.sees_all_fetches = sees_all;
    }

    /// The broker has delayed producers until now, so a timeout may not be their fault.
    pub fn disturbed(&mut self, now: i64) {
        self.disturbances.delay = Some(now);
    }

    /// A node has joined or left the cluster.
    pub fn cluster_changed(&mut self, now: i64) {
        self.disturbances.cluster_change = Some(now);
    }

    /// A member of a group has sent a heartbeat.
    pub fn heartbeat(&mut self, now: i64, member: &str) {
        if let Some(producer) = self.members.get_mut(member).and_then(|id| self.producers.get_mut(id)) {
            producer.heartbeat(now);
        }
    }

    /// Whether any group may consume in transactions, or be stuck. Until then, fetches and heartbeats need not be
    /// reported.
    pub fn has_inputs(&self) -> bool {
        !self.inputs.is_empty()
            || self.restarts.needs_fetches()
            || (!self.uncommitted.is_empty() && !self.producers.is_empty())
    }

    /// What has been checked.
    pub fn coverage(&self) -> Coverage {
        self.commits.coverage()
    }

    /// Whether [`Observer::take_symptoms`] has any.
    pub fn has_symptoms(&self) -> bool {
        !self.symptoms.is_empty()
    }

    /// What the rules have found since the last call. The caller must take it after each event.
    pub fn take_symptoms(&mut self) -> Vec<Symptom> {
        std::mem::take(&mut self.symptoms)
    }

    /// The recent transactions of an id, newest first.
    pub fn story(&self, transactional_id: &str, names: TopicNames<'_>) -> Vec<TransactionStory> {
        let transactions = self.producers.get(transactional_id).into_iter().flat_map(Producer::transactions);
        transactions.map(|transaction| transaction.story(names)).collect()
    }

    /// Records that a producer claimed this transactional id, which aborts its open transaction. The producer counts as
    /// new unless it supplied its previous epoch.
    pub fn claimed(&mut self, now: i64, transactional_id: &str, is_new_producer: bool) {
        let ending = if is_new_producer { Ending::Fenced } else { Ending::Abort };
        self.ended(now, transactional_id, ending, &|_, _| InputPosition::Behind);
        if let Some(producer) = self.producers.get_mut(transactional_id).filter(|_| is_new_producer) {
            producer.fence();
        }
    }

    /// A new producer has received its epoch.
    pub fn started(&mut self, request: &TransactionalRequest<'_>, timeout_ms: i64) {
        with_producer(&mut self.producers, request, |producer| producer.start(request, timeout_ms));
    }

    /// A transaction has written records at these offsets.
    pub fn produced(
        &mut self,
        request: &TransactionalRequest<'_>,
        batches: impl Iterator<Item = (Partition, Range<i64>)>,
    ) {
        with_producer(&mut self.producers, request, |producer| {
            let Some(transaction) = producer.continue_transaction(request) else { return };
            batches.for_each(|(partition, offsets)| transaction.add_output(partition, offsets));
        });
    }

    /// A transaction carries these offsets of a consumer.
    pub fn offsets_sent(
        &mut self,
        request: &TransactionalRequest<'_>,
        membership: Membership<'_>,
        offsets: impl Iterator<Item = (Partition, i64)>,
    ) {
        if membership.group.len().max(membership.member.len()) > MAX_NAME_BYTES {
            return;
        }
        let offsets: Vec<_> = offsets.collect();
        for &(partition, offset) in &offsets {
            self.judge_refused_inputs(
                partition,
                ConsumerMove::OffsetSent {
                    transactional_id: request.transactional_id,
                    group: membership.group,
                    offset,
                },
            );
        }
        with_producer(&mut self.producers, request, |producer| {
            let Some(transaction) = producer.continue_transaction(request) else { return };
            for (partition, offset) in offsets {
                self.uncommitted.committed(membership.group, partition);
                if !transaction.has_room_for_input() {
                    continue;
                }
                let groups = match self.inputs.get_mut(&partition) {
                    Some(groups) => groups,
                    None => self.inputs.insert_absent(partition, Vec::new()),
                };
                let input = find_or_add(groups, request, membership.group);
                if !input.is_of(request.transactional_id, membership.member) {
                    self.members.insert(membership.member.into(), request.transactional_id.into());
                }
                if let Some((evidence, consumer)) = input.send(request, membership.member, offset) {
                    self.symptoms
                        .push(Symptom { clients: vec![consumer], ..of_input(input, partition, evidence) });
                }
                let group = Arc::clone(&input.group);
                transaction.add_input(InputRow { group, partition, from: input.committed, to: offset });
            }
        });
    }

    /// A step inside a transaction of this id has waited for the log until now.
    pub fn waited(&mut self, now: i64, transactional_id: &str, wait_ms: i64) {
        if let Some(producer) = self.producers.get_mut(transactional_id) {
            producer.owner_mut().waits.add(now, wait_ms);
        }
    }

    /// Ends the open transaction of this id if its timeout has passed, for a caller that is not notified of timeouts.
    pub fn infer_timeout(&mut self, now: i64, transactional_id: &str) {
        let producer = self.producers.get(transactional_id);
        if let Some(timeout_ms) = producer.and_then(|producer| producer.exceeded_timeout(now)) {
            self.ended(now, transactional_id, Ending::Timeout(timeout_ms), &|_, _| InputPosition::Behind);
        }
    }

    /// A request was refused because its epoch is outdated. Returns the timeout in milliseconds if that is the cause.
    pub fn refused(&mut self, request: &TransactionalRequest<'_>) -> Option<i64> {
        let producer = self.producers.get_mut(request.transactional_id)?;
        let input = producer.only_input().and_then(|row| find(&mut self.inputs, row.partition, &row.group));
        let handed_over_at = input.map(|input| input.handover.requested_at);
        producer.judge_refusal(request, self.disturbances, handed_over_at, &mut self.symptoms)
    }

    /// A client has asked for these committed offsets, as a consumer does when it receives partitions.
    pub fn positions_requested(
        &mut self,
        now: i64,
        sender: Sender<'_>,
        group: &str,
        partitions: impl Iterator<Item = Partition>,
    ) {
        for partition in partitions.filter(|_| group.len() <= MAX_NAME_BYTES) {
            self.judge_refused_inputs(
                partition,
                ConsumerMove::PositionLookup { host: sender.address.ip(), group },
            );
            match find(&mut self.inputs, partition, group) {
                Some(input) => input.handover.request_position(now, input.committed),
                None => self.uncommitted.watch(sender, group, partition),
            }
        }
    }

    /// A consumer has received these committed offsets. An offset is negative if the group has none.
    pub fn positions_received(
        &mut self,
        sender: Sender<'_>,
        group: &str,
        offsets: impl Iterator<Item = (Partition, i64)>,
    ) {
        if group.len() <= MAX_NAME_BYTES {
            self.symptoms.extend(self.restarts.started(sender, group, offsets));
        }
    }

    /// Reports a symptom if an offset committed outside a transaction is beyond the end of its partition.
    pub fn plain_position(
        &mut self,
        sender: Sender<'_>,
        membership: Membership<'_>,
        partition: Partition,
        offset: i64,
        position: InputPosition,
    ) {
        let InputPosition::BeyondEnd { end, is_certain } = position else { return };
        if membership.group.len() <= MAX_NAME_BYTES {
            // A tool may set offsets before it has copied the records.
            let is_certain = is_certain && !membership.member.is_empty();
            self.symptoms.push(Symptom {
                evidence: Evidence::BeyondEnd { offset, end, is_certain },
                group: Some(membership.group.into()),
                transactional_id: None,
                partition: Some(partition),
                clients: vec![sender.to_client()],
            });
        }
    }

    /// A client has committed offsets outside a transaction.
    pub fn offsets_committed(
        &mut self,
        sender: Sender<'_>,
        membership: Membership<'_>,
        offsets: impl Iterator<Item = (Partition, i64)>,
    ) {
        // Report one symptom per request: the first with the highest severity.
        let mut worst: Option<Symptom> = None;
        for (partition, offset) in offsets {
            self.uncommitted.committed(membership.group, partition);
            self.symptoms.extend(self.restarts.committed(membership.group, partition, offset));
            let Some(input) = find(&mut self.inputs, partition, membership.group) else { continue };
            let producer = self.producers.get(&input.transactional_id);
            let last = producer.and_then(|producer| producer.transactions().next());
            let may_have_rewound = !self.sees_all_fetches
                || input.is_rewound_after(producer.map_or(0, |producer| producer.last_abort));
            let moment = match last.map(|transaction| transaction.end) {
                Some(None) => CommitMoment::DuringTransaction,
                Some(Some((_, Ending::Commit))) | None => CommitMoment::BetweenTransactions,
                Some(Some(_)) => CommitMoment::AfterAbort,
            };
            let is_open = moment == CommitMoment::DuringTransaction;
            if !input.is_own_consumer(membership.member, sender.address.ip(), is_open) {
                input.reset(offset);
            } else if let Some((evidence, consumer)) =
                input.commit_plainly(offset, moment, may_have_rewound, || sender.to_client())
            {
                let symptom = Symptom { clients: vec![consumer], ..of_input(input, partition, evidence) };
                if worst.as_ref().is_none_or(|worst| worst.severity() < symptom.severity()) {
                    worst = Some(symptom);
                }
            }
        }
        self.symptoms.extend(worst);
    }

    /// A consumer on this host has received records from this offset on.
    pub fn fetched(&mut self, now: i64, host: IpAddr, partition: Partition, offset: i64) {
        self.inputs
            .get_mut(&partition)
            .into_iter()
            .flatten()
            .for_each(|input| input.fetch(host, offset, self.aborts));
        self.restarts.fetched(host, partition, offset);
        if !self.uncommitted.is_empty() {
            self.symptoms.extend(self.uncommitted.fetched(now, host, partition, offset, &self.commits));
        }
    }

    /// A read_uncommitted consumer has received an aborted transaction. The range goes from its first record to its
    /// marker.
    pub fn fetched_aborted(&mut self, sender: Sender<'_>, partition: Partition, offsets: Range<i64>) {
        self.symptoms.push(Symptom {
            evidence: Evidence::AbortedRecords { first: offsets.start, marker: offsets.end },
            group: None,
            transactional_id: None,
            partition: Some(partition),
            clients: vec![sender.to_client()],
        });
    }
}

fn with_producer(
    producers: &mut Table<Arc<str>, Producer>,
    request: &TransactionalRequest<'_>,
    change: impl FnOnce(&mut Producer),
) {
    if let Some(producer) = producers.get_mut(request.transactional_id) {
        change(producer);
    } else if request.transactional_id.len() <= MAX_NAME_BYTES {
        let producer = Producer::new(request);
        change(producers.insert_absent(Arc::clone(&producer.transactional_id), producer));
    }
}

fn find<'a>(
    inputs: &'a mut Table<Partition, Vec<Input>>,
    partition: Partition,
    group: &str,
) -> Option<&'a mut Input> {
    inputs.get_mut(&partition)?.iter_mut().find(|input| *input.group == *group)
}

fn find_or_add<'a>(
    groups: &'a mut Vec<Input>,
    request: &TransactionalRequest<'_>,
    group: &str,
) -> &'a mut Input {
    let position = groups.iter().position(|input| *input.group == *group).unwrap_or_else(|| {
        if groups.len() == MAX_GROUPS_PER_PARTITION {
            groups.remove(0);
        }
        groups.reserve_exact(1);
        groups.push(Input::new(request, group));
        groups.len() - 1
    });
    &mut groups[position]
}

/// A symptom without clients.
fn of_input(input: &Input, partition: Partition, evidence: Evidence) -> Symptom {
    Symptom {
        evidence,
        group: Some(Arc::clone(&input.group)),
        transactional_id: Some(Arc::clone(&input.transactional_id)),
        partition: Some(partition),
        clients: Vec::new(),
    }
}
