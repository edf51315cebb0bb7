//! Follows a transaction that the broker has failed after a crash or a recovery, until its input is processed again.
//!
//! The refusal is a warning at once, because an application that exits or hangs gives no further sign. If the broker
//! has rewound the producer's groups, it becomes a note when one of them gets offsets from the same family of ids.
//! Otherwise, for each input partition of the id's refused transactions, a consumer must have looked up the committed
//! offset, or a transaction must have sent the same offset again. A Fetch is no evidence, because it does not name its
//! group.

use super::{MAX_NAME_BYTES, Observer, with_producer};
use crate::event::{Ending, InputPosition, Partition, TransactionalRequest};
use crate::producer::Producer;
use crate::symptom::{Evidence, Symptom};
use crate::table::Table;
use ottla_types::generated_name::template_of;
use std::net::IpAddr;
use std::sync::Arc;

const MAX_PARTITIONS: usize = 2_000;
const MAX_GROUPS: usize = 200;
const MAX_REFUSALS_PER_GROUP: usize = 1000;
/// Further refusals of one partition's input remain warnings.
const MAX_REFUSALS_PER_PARTITION: usize = 16;

/// The input of refused transactions to which no consumer has returned yet.
#[derive(Debug)]
pub(super) struct RefusedInputs {
    by_partition: Table<Partition, Vec<RefusedInput>>,
    by_group: Table<Arc<str>, Vec<RewoundFor>>,
}

/// The template and the name of a transactional id for which a group was rewound.
type RewoundFor = (String, Arc<str>);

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
    OffsetSent { transactional_id: &'a str, group: &'a str, offset: i64 },
}

impl Default for RefusedInputs {
    fn default() -> RefusedInputs {
        RefusedInputs { by_partition: Table::new(MAX_PARTITIONS), by_group: Table::new(MAX_GROUPS) }
    }
}

impl RefusedInput {
    /// Whether the consumer has rewound; none if the move does not tell.
    fn judge(&self, consumer_move: ConsumerMove<'_>) -> Option<bool> {
        match consumer_move {
            ConsumerMove::PositionLookup { host, group } => {
                (host == self.host && *group == *self.group).then_some(true)
            }
            ConsumerMove::OffsetSent { group, offset, .. } => {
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
    /// A request was refused because a crash or a recovery may have lost steps of its transaction, and these groups
    /// were rewound. This observer may have seen none of the steps.
    pub fn lost_steps(&mut self, request: &TransactionalRequest<'_>, rewound_groups: &[String]) {
        with_producer(&mut self.producers, request, |producer| {
            let open = producer.continue_transaction(request).filter(|_| rewound_groups.is_empty());
            let rows = open.map(|open| open.inputs.clone()).unwrap_or_default();
            for group in rewound_groups.iter().filter(|group| group.len() <= MAX_NAME_BYTES) {
                let ids = match self.refused_inputs.by_group.get_mut(group.as_str()) {
                    Some(ids) => ids,
                    None => self.refused_inputs.by_group.insert_absent(group.as_str().into(), Vec::new()),
                };
                if ids.len() < MAX_REFUSALS_PER_GROUP {
                    ids.push((
                        template_of(&producer.transactional_id),
                        Arc::clone(&producer.transactional_id),
                    ));
                }
            }
            // If the input is unknown, no rewind can be seen.
            producer.missing_rewinds += rows.len().max(1);
            for row in rows {
                let refusals = match self.refused_inputs.by_partition.get_mut(&row.partition) {
                    Some(refusals) => refusals,
                    None => self.refused_inputs.by_partition.insert_absent(row.partition, Vec::new()),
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
        let mut rewound_ids = Vec::new();
        if let ConsumerMove::OffsetSent { group, transactional_id, .. } = consumer_move
            && let Some(refused) = self.refused_inputs.by_group.get_mut(group)
            && !refused.is_empty()
        {
            // If the producer's group was unknown, those of its neighbours were rewound too.
            let sender = template_of(transactional_id);
            let related = refused.extract_if(.., |(family, _)| *family == sender);
            rewound_ids.extend(related.map(|(_, id)| id));
        }
        if let Some(refusals) = self.refused_inputs.by_partition.get_mut(&partition) {
            refusals.retain(|refused| {
                let Some(is_rewound) = refused.judge(consumer_move) else { return true };
                rewound_ids.extend(is_rewound.then(|| Arc::clone(&refused.transactional_id)));
                false
            });
        }
        for transactional_id in rewound_ids {
            if let Some(producer) = self.producers.get_mut(&transactional_id)
                && producer.missing_rewinds > 0
            {
                producer.missing_rewinds -= 1;
                if producer.missing_rewinds == 0 {
                    self.symptoms.push(symptom(producer, true));
                }
            }
        }
    }
}
