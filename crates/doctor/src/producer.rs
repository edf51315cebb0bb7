//! What is known of one transactional id: its owners and their transactions. It has the rules for a shared id and for
//! a timeout.

use crate::event::{Ending, ProducerKey, TransactionalRequest};
use crate::finding::Client;
use crate::story::{InputRow, Transaction};
use crate::symptom::{DelayCause, Evidence, Symptom};
use crate::waits::StepWaits;
use std::collections::VecDeque;
use std::sync::Arc;

const MAX_TRANSACTIONS: usize = 8;
const MAX_OWNERS: usize = 4;
/// A deployment fences one producer, and a zombie returns only once. Neither explains this many fencings within
/// [`FENCING_WINDOW_MS`].
const FENCINGS_OF_SHARED_ID: usize = 3;
const FENCING_WINDOW_MS: i64 = 300_000;

#[derive(Debug)]
pub(crate) struct Producer {
    pub(crate) transactional_id: Arc<str>,
    /// Oldest first.
    owners: VecDeque<Owner>,
    /// Oldest first. Only the last one can be open.
    transactions: VecDeque<Transaction>,
    /// When fenced owners were refused, oldest first.
    fencings: VecDeque<i64>,
    /// No transaction has committed since the id was created, or since the last timeout.
    is_stuck: bool,
    /// The sequence number of its last abort among all observed aborts, or 0 if it has none.
    pub(crate) last_abort: u64,
    /// How many input partitions of its refused commits were not seen to be rewound.
    pub(crate) missing_rewinds: usize,
}

/// The last times at which the broker itself may have caused trouble for clients.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Disturbances {
    /// It has delayed producers.
    pub(crate) delay: Option<i64>,
    /// A node has joined or left. Applications often restart at the same time, for the same reason.
    pub(crate) cluster_change: Option<i64>,
}

/// A producer that has had the transactional id.
#[derive(Debug)]
pub(crate) struct Owner {
    pub(crate) client: Client,
    /// Its first epoch. With transaction version 2, each transaction has a higher one.
    first: ProducerKey,
    /// None if its InitProducerId was not observed.
    pub(crate) start: Option<OwnerStart>,
    pub(crate) transactions: u64,
    pub(crate) committed_at: i64,
    /// It has committed an offset after the last record, which a producer that omits the + 1 never does.
    pub(crate) has_caught_up: bool,
    pub(crate) waits: StepWaits,
    is_fenced: bool,
    /// Whether a request that was rejected after the fencing has already been counted.
    has_returned: bool,
    /// Its last transaction that the broker ended, by timeout or fencing.
    lost: Option<LostTransaction>,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct OwnerStart {
    pub(crate) at: i64,
    timeout_ms: i64,
    /// No producer had this transactional id before.
    pub(crate) is_new_id: bool,
}

#[derive(Clone, Copy, Debug)]
struct LostTransaction {
    producer: ProducerKey,
    began: i64,
    ending: Ending,
    /// The application is slow, and was not just frozen or cut off once.
    is_slow: bool,
    is_reported: bool,
}

impl Producer {
    pub(crate) fn new(request: &TransactionalRequest<'_>) -> Producer {
        Producer {
            transactional_id: request.transactional_id.into(),
            owners: VecDeque::from([Owner::new(request)]),
            transactions: VecDeque::new(),
            fencings: VecDeque::new(),
            is_stuck: false,
            last_abort: 0,
            missing_rewinds: 0,
        }
    }

    /// A producer has started with this id, which fences the earlier ones.
    pub(crate) fn start(&mut self, request: &TransactionalRequest<'_>, timeout_ms: i64) {
        // The entry may have been created for this request, or the request may be a retry.
        if self.owner().first != request.producer {
            self.fence();
            self.add_owner(request);
        }
        let is_new_id = request.producer.epoch == 0;
        self.is_stuck |= is_new_id;
        self.owner_mut().start = Some(OwnerStart { at: request.now, timeout_ms, is_new_id });
    }

    pub(crate) fn fence(&mut self) {
        self.owner_mut().is_fenced = true;
    }

    fn add_owner(&mut self, request: &TransactionalRequest<'_>) {
        if self.owners.len() == MAX_OWNERS {
            self.owners.pop_front();
        }
        self.owners.push_back(Owner::new(request));
    }

    pub(crate) fn owner(&self) -> &Owner {
        &self.owners[self.owners.len() - 1]
    }

    pub(crate) fn owner_mut(&mut self) -> &mut Owner {
        let last = self.owners.len() - 1;
        &mut self.owners[last]
    }

    /// Newest first.
    pub(crate) fn transactions(&self) -> impl Iterator<Item = &Transaction> {
        self.transactions.iter().rev()
    }

    /// The input of an id that is tied to one partition, as in clients that send no member id.
    pub(crate) fn only_input(&self) -> Option<&InputRow> {
        let mut rows = self.transactions.iter().flat_map(|transaction| &transaction.inputs);
        rows.next().filter(|first| rows.all(|row| row.partition == first.partition))
    }

    pub(crate) fn open(&self) -> Option<&Transaction> {
        self.transactions.back().filter(|transaction| transaction.end.is_none())
    }

    /// The transaction that an accepted request belongs to. None if that transaction has ended meanwhile.
    pub(crate) fn continue_transaction(
        &mut self,
        request: &TransactionalRequest<'_>,
    ) -> Option<&mut Transaction> {
        let producer = request.producer;
        if self.owner().first.id != producer.id {
            // The epochs of a producer id were exhausted.
            self.owner_mut().first = producer;
        }
        let owner = self.owner();
        if producer.epoch < owner.first.epoch
            || owner.lost.is_some_and(|lost| producer.is_at_most(lost.producer))
        {
            return None;
        }
        if self.open().is_none() {
            let forgotten = if self.transactions.len() == MAX_TRANSACTIONS {
                self.transactions.pop_front()
            } else {
                None
            };
            self.transactions.push_back(Transaction::begin(producer, request.now, forgotten));
            let owner = self.owner_mut();
            owner.transactions += 1;
            // The owner is still active, so any attempt to take over the id has failed.
            owner.is_fenced = false;
        }
        self.transactions.back_mut()
    }

    /// Ends the open transaction, or names the cause of the last abort. Returns whether a transaction was open.
    pub(crate) fn end(&mut self, now: i64, ending: Ending) -> bool {
        let Some(last) = self.transactions.back_mut() else { return false };
        let was_open = last.end.is_none();
        match &mut last.end {
            None => last.end = Some((now, ending)),
            Some((_, cause @ Ending::UnexplainedAbort))
                if matches!(ending, Ending::Abort | Ending::Fenced) =>
            {
                *cause = ending;
            }
            Some(_) => return false,
        }
        let is_slow = self.is_stuck || last.has_live_consumer;
        let lost = LostTransaction {
            producer: last.producer,
            began: last.began,
            ending,
            is_slow,
            is_reported: false,
        };
        match ending {
            Ending::Commit => self.is_stuck = false,
            Ending::Timeout(_) => {
                self.is_stuck = true;
                self.owner_mut().lost = Some(lost);
            }
            Ending::Fenced => self.owner_mut().lost = Some(lost),
            Ending::Abort | Ending::LostSteps | Ending::UnexplainedAbort => {}
        }
        was_open
    }

    /// The transaction that has just ended, with the producer that had it.
    pub(crate) fn last_transaction_and_owner(&mut self) -> Option<(&mut Transaction, &mut Owner)> {
        self.transactions.back_mut().zip(self.owners.back_mut())
    }

    /// The producer's consumer has sent a heartbeat. Late in a transaction, that shows that the process is not frozen.
    pub(crate) fn heartbeat(&mut self, now: i64) {
        let Some(OwnerStart { timeout_ms, .. }) = self.owner().start else { return };
        if let Some(open) = self.transactions.back_mut().filter(|transaction| transaction.end.is_none()) {
            open.has_live_consumer |= (timeout_ms / 2..timeout_ms).contains(&(now - open.began));
        }
    }

    /// The timeout that the open transaction has exceeded, for an observer that is not notified of timeouts.
    pub(crate) fn exceeded_timeout(&self, now: i64) -> Option<i64> {
        let timeout_ms = self.owner().start?.timeout_ms;
        (now - self.open()?.began >= timeout_ms).then_some(timeout_ms)
    }

    /// Determines why a request was rejected as fenced, and returns the timeout if that was the cause. `handed_over_at`
    /// is when a consumer last took over the id's only partition, in which case fencing is intended.
    pub(crate) fn judge_refusal(
        &mut self,
        request: &TransactionalRequest<'_>,
        disturbances: Disturbances,
        handed_over_at: Option<i64>,
        symptoms: &mut Vec<Symptom>,
    ) -> Option<i64> {
        let successor = self.owner().client.clone();
        let owner = self.owners.iter_mut().rev().find(|owner| owner.first.is_at_most(request.producer))?;
        let symptom = |evidence, clients| Symptom {
            evidence,
            group: None,
            transactional_id: Some(Arc::clone(&self.transactional_id)),
            partition: None,
            clients,
        };
        if let Some(lost) = owner.lost.as_mut().filter(|lost| lost.producer == request.producer)
            && let Ending::Timeout(timeout_ms) = lost.ending
        {
            let cause = if disturbances.delay.max(disturbances.cluster_change) >= Some(lost.began) {
                DelayCause::Broker
            } else if lost.is_slow {
                DelayCause::Application
            } else {
                DelayCause::Unclear
            };
            if !std::mem::replace(&mut lost.is_reported, true) {
                let evidence = Evidence::LateRequest { timeout_ms, age_ms: request.now - lost.began, cause };
                symptoms.push(symptom(evidence, vec![request.sender.to_client()]));
            }
            return Some(timeout_ms);
        }
        let is_intended = handed_over_at.is_some() && handed_over_at >= owner.start.map(|start| start.at);
        if owner.is_fenced && !std::mem::replace(&mut owner.has_returned, true) && !is_intended {
            self.fencings
                .retain(|at| request.now - at < FENCING_WINDOW_MS && Some(*at) > disturbances.cluster_change);
            self.fencings.push_back(request.now);
            if self.fencings.len() == FENCINGS_OF_SHARED_ID {
                let within_ms = self.fencings.pop_front().map_or(0, |first| request.now - first);
                let mut clients = vec![request.sender.to_client(), successor];
                clients.dedup();
                symptoms.push(symptom(
                    Evidence::FencedProducers { count: FENCINGS_OF_SHARED_ID, within_ms },
                    clients,
                ));
            }
        }
        None
    }
}

impl Owner {
    fn new(request: &TransactionalRequest<'_>) -> Owner {
        Owner {
            client: request.sender.to_client(),
            first: request.producer,
            start: None,
            transactions: 0,
            committed_at: i64::MIN,
            has_caught_up: false,
            waits: StepWaits::default(),
            is_fenced: false,
            has_returned: false,
            lost: None,
        }
    }
}
