//! Follows a commit that the broker has refused after a crash, until the consumer has returned to its input.
//!
//! The refusal is a warning at once, because an application that exits or hangs gives no further sign. It becomes a
//! note when, for each input partition of the id's refused transactions, a consumer has looked up the committed offset
//! or a transaction has sent the same offset again. A Fetch is no evidence, because it does not name its group.

use super::{Observer, with_producer};
use crate::event::{Ending, InputPosition, Partition, TransactionalRequest};
use crate::producer::Producer;
use crate::symptom::{Evidence, Symptom};
use crate::table::Table;
use std::net::IpAddr;
use std::sync::Arc;

const MAX_PARTITIONS: usize = 2_000;
/// Further refusals of one partition's input remain warnings.
const MAX_REFUSALS_PER_PARTITION: usize = 16;

/// The input of refused transactions to which no consumer has returned yet.
#[derive(Debug)]
pub(super) struct RefusedInputs(Table<Partition, Vec<RefusedInput>>);

#[derive(Debug)]
struct RefusedInput {
    transactional_id: Arc<str>,
    group: Arc<str>,
    /// Where the producer runs, and so its consumer.
    host: IpAddr,
    /// The offset that the transaction would have committed.
    end: i64,
}

/// Something that a consumer has done with a partition.
#[derive(Clone, Copy)]
pub(super) enum ConsumerMove<'a> {
    PositionLookup { host: IpAddr, group: &'a str },
    OffsetSent { group: &'a str, offset: i64 },
}

impl Default for RefusedInputs {
    fn default() -> RefusedInputs {
        RefusedInputs(Table::new(MAX_PARTITIONS))
    }
}

impl RefusedInput {
    /// Whether the consumer has rewound; none if the move does not tell.
    fn judge(&self, consumer_move: ConsumerMove<'_>) -> Option<bool> {
        match consumer_move {
            ConsumerMove::PositionLookup { host, group } => {
                (host == self.host && *group == *self.group).then_some(true)
            }
            ConsumerMove::OffsetSent { group, offset } => {
                (*group == *self.group).then_some(offset <= self.end)
            }
        }
    }
}

fn symptom(producer: &Producer, is_rewound: bool) -> Symptom {
    Symptom {
        evidence: Evidence::RefusedCommit { is_rewound },
        // Without a group, each producer has a finding of its own.
        group: None,
        transactional_id: Some(Arc::clone(&producer.transactional_id)),
        partition: None,
        clients: vec![producer.owner().client.clone()],
    }
}

impl Observer {
    /// A commit was refused because a crash may have lost its steps. This observer may have seen none of them.
    pub fn lost_steps(&mut self, request: &TransactionalRequest<'_>) {
        with_producer(&mut self.producers, request, |producer| {
            let rows =
                producer.continue_transaction(request).map(|open| open.inputs.clone()).unwrap_or_default();
            // If the input is unknown, no rewind can be seen.
            producer.missing_rewinds += rows.len().max(1);
            for row in rows {
                let refusals = match self.refused_inputs.0.get_mut(&row.partition) {
                    Some(refusals) => refusals,
                    None => self.refused_inputs.0.insert_absent(row.partition, Vec::new()),
                };
                if refusals.len() < MAX_REFUSALS_PER_PARTITION {
                    let transactional_id = Arc::clone(&producer.transactional_id);
                    let host = request.sender.address.ip();
                    refusals.push(RefusedInput { transactional_id, group: row.group, host, end: row.to });
                }
            }
            self.symptoms.push(symptom(producer, false));
        });
        self.ended(request.now, request.transactional_id, Ending::LostSteps, &|_, _| InputPosition::Behind);
    }

    pub(super) fn judge_refused_inputs(&mut self, partition: Partition, consumer_move: ConsumerMove<'_>) {
        let Some(refusals) = self.refused_inputs.0.get_mut(&partition) else { return };
        refusals.retain(|refused| {
            let Some(is_rewound) = refused.judge(consumer_move) else { return true };
            if is_rewound
                && let Some(producer) = self.producers.get_mut(&refused.transactional_id)
                && producer.missing_rewinds > 0
            {
                producer.missing_rewinds -= 1;
                if producer.missing_rewinds == 0 {
                    self.symptoms.push(symptom(producer, true));
                }
            }
            false
        });
    }
}
