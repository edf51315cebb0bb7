//! The input of a job that copies parts into new runs.

use super::{Install, PartLimits, RetentionClass};
use ottla_types::record::RunPart;
use ottla_types::{Offset, TopicPartition};

/// Parts of one partition that follow each other and are written again.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MergeRange {
    /// The class of its new run.
    pub class: RetentionClass,
    /// The partition.
    pub partition: TopicPartition,
    /// Where its new parts end.
    pub cut: PartLimits,
    /// The first offset that can be read: whole batches below it are left out.
    pub start: Offset,
    /// The parts, by offset; never empty.
    pub parts: Vec<RunPart>,
}

impl MergeRange {
    /// What is to be installed in place of the parts.
    pub fn install(&self) -> Install {
        let from = self.parts.first().map_or(Offset(0), |part| part.base_offset);
        let to = self.parts.last().map_or(Offset(0), |part| part.last_offset);
        let bytes = self.parts.iter().map(|part| part.bytes).sum();
        Install { partition: self.partition, from, to, bytes, parts: Vec::new() }
    }
}
