//! Replays a damaged log: the state that its intact entries make, the batches that can be read, and the offsets that
//! are lost.

use crate::batch::{check_batch, read};
use crate::lost_offsets::{LostOffsets, OffsetRange};
use crate::parts::PartSalvage;
use crate::topic_names::TopicNames;
use crate::undecided::{Suspects, Undecided, is_consistent};
use crate::{Damage, SalvageError};
use bytes::Bytes;
use ottla_core::{RecordPosition, Shard};
use ottla_disk_format::record::{DecodedRecord, decode, kind_name};
use ottla_disk_format::run::RunRow;
use ottla_store::inspect::{Folder, SalvageItem};
use ottla_store::{EntryRange, ReplayItem};
use ottla_types::record::{BatchAppended, LogRecord, PartitionRecord, RunPart, TransactionRecord};
use ottla_types::{LogPosition, Offset, TopicPartition};
use ottla_wire::batch::BatchHeader;
use std::collections::{BTreeMap, BTreeSet};

/// What can be read of a damaged log, and what is lost of it.
#[derive(Debug)]
pub struct Remaining {
    /// Names of the topics.
    pub names: TopicNames,
    /// Offsets that are lost, by partition.
    pub lost: BTreeMap<TopicPartition, Vec<OffsetRange>>,
    /// Entries of damaged groups that were left out, because no checksum proves them: how many of each kind, if the
    /// kind can be read.
    pub dropped: BTreeMap<&'static str, u64>,
    /// How many batches of damaged groups were kept, because their own checksums prove them.
    pub rescued: u64,
    /// How many ranges of the log are damaged.
    pub damaged_ranges: u64,
    /// Why snapshots or other files cannot be read.
    pub unread: Vec<String>,
    /// The state that the entries make.
    pub(crate) shard: Shard,
    /// The offset that the next record of each partition takes. As far as the readable data shows, it was never
    /// assigned.
    pub(crate) ends: BTreeMap<TopicPartition, i64>,
    /// Batches of the tail that cannot be read or have an unknown outcome, by partition and offset.
    pub(crate) unreadable: BTreeSet<(TopicPartition, Offset)>,
    /// Parts that cannot be copied with their run, by partition and first offset.
    pub(crate) bad_parts: BTreeSet<(TopicPartition, Offset)>,
    pub(crate) undecided: Undecided,
}

/// An open transaction that no transactional id will end. Readers with read_committed cannot read past it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OrphanTransaction {
    /// The partition.
    pub partition: TopicPartition,
    /// Its producer.
    pub producer_id: i64,
    /// Its first offset in the partition.
    pub first_offset: i64,
}

impl Remaining {
    /// Replays a folder, skips damage, and reads every batch that the state refers to.
    ///
    /// # Errors
    /// The medium fails.
    pub fn of(folder: &Folder) -> Result<Remaining, SalvageError> {
        let mut recovery = Recovery::of(folder)?;
        let undecided = std::mem::take(&mut recovery.suspects).into_undecided(&recovery.lost_offsets);
        let unreadable = recovery.unreadable(&undecided)?;
        let bad_parts = recovery.bad_parts(&undecided)?;
        let Recovery { shard, names, mut lost_offsets, dropped, rescued, damaged_ranges, unread, .. } =
            recovery;
        let ends = lost_offsets.next_offsets();
        let lost = lost_offsets.into_ranges(shard.partitions());
        Ok(Remaining {
            shard,
            names,
            ends,
            lost,
            dropped,
            rescued,
            unreadable,
            bad_parts,
            undecided,
            damaged_ranges,
            unread,
        })
    }

    /// True if anything is lost or damaged.
    pub fn is_damaged(&self) -> bool {
        self.damaged_ranges > 0 || !self.lost.is_empty() || !self.unread.is_empty()
    }

    /// Whether these offsets are reported as lost, as far as they are not before the start of their partition.
    pub(crate) fn reports(&self, at: TopicPartition, (from, to): OffsetRange) -> bool {
        let from =
            from.max(self.shard.partitions().stored(at).map_or(0, |partition| partition.log_start().0));
        from > to || self.lost.get(&at).into_iter().flatten().any(|lost| lost.0 <= from && to <= lost.1)
    }

    /// True if the state has this partition; lost offsets may be of topics whose creation is lost too.
    pub fn has_partition(&self, at: TopicPartition) -> bool {
        self.shard.partitions().stored(at).is_some()
    }

    /// Transactions that stay open permanently unless an operator aborts them.
    pub fn orphans(&self) -> Vec<OrphanTransaction> {
        let mut found = Vec::new();
        for (at, partition) in self.shard.partitions().iter() {
            for producer in partition.producers() {
                let Some(first) = producer.transaction_start else { continue };
                let mut open = self.shard.transactions().open();
                let owned = open.any(|transaction| {
                    transaction.state().producer_id == producer.producer_id
                        && transaction.partitions().contains(&at)
                });
                if !owned {
                    let producer_id = producer.producer_id.0;
                    found.push(OrphanTransaction { partition: at, producer_id, first_offset: first.0 });
                }
            }
        }
        found
    }
}

struct Recovery<'f> {
    folder: &'f Folder,
    shard: Shard,
    names: TopicNames,
    lost_offsets: LostOffsets,
    suspects: Suspects,
    dropped: BTreeMap<&'static str, u64>,
    rescued: u64,
    damaged_ranges: u64,
    unread: Vec<String>,
}

/// The state that the intact entries of a log make. Its batches are not read.
pub(crate) fn state(folder: &Folder) -> Result<Shard, SalvageError> {
    Ok(Recovery::of(folder)?.shard)
}

impl<'f> Recovery<'f> {
    fn of(folder: &'f Folder) -> Result<Recovery<'f>, SalvageError> {
        let mut recovery = Recovery {
            folder,
            shard: Shard::new(Default::default()),
            names: TopicNames::default(),
            lost_offsets: LostOffsets::default(),
            suspects: Suspects::default(),
            dropped: BTreeMap::new(),
            rescued: 0,
            damaged_ranges: 0,
            unread: Vec::new(),
        };
        let mut failed = None;
        folder.replay(&mut |past| {
            if let Err(failure) = recovery.step(past) {
                failed.get_or_insert(failure);
            }
        })?;
        failed.map_or(Ok(recovery), Err)
    }

    fn step(&mut self, past: SalvageItem) -> Result<(), SalvageError> {
        match past {
            SalvageItem::Replayed(ReplayItem::Snapshot(row)) => {
                self.names.learn(&row);
                self.lost_offsets.restore(&row);
                self.shard.restore(&row);
            }
            SalvageItem::Replayed(ReplayItem::Entry(at, record)) => self.apply(at, &record),
            SalvageItem::Unreadable(error) => self.unread.push(error.to_string()),
            SalvageItem::Damage { from, to } => {
                self.damaged_ranges += 1;
                for (position, entry) in self.folder.fragments(from, to)? {
                    self.recover_entry(position, entry);
                }
                self.suspects.note_damage(&self.shard, &self.lost_offsets);
            }
        }
        Ok(())
    }

    fn apply(&mut self, at: EntryRange, record: &LogRecord) {
        self.names.learn(record);
        self.lost_offsets.apply(record);
        self.suspects.apply(record);
        let payload = at.payload.unwrap_or(at.position);
        self.shard.apply(RecordPosition { position: at.position, payload }, record);
    }

    /// Applies an entry of a damaged group if it is a batch with a valid checksum that begins at the next offset of its
    /// partition, or the consistent end of a transaction.
    fn recover_entry(&mut self, position: u64, entry: Vec<u8>) {
        let entry = Bytes::from(entry);
        let decoded = decode(&entry).ok();
        let end = LogPosition(position + 4 + entry.len() as u64);
        if let Some(DecodedRecord { record, .. }) = &decoded
            && let LogRecord::Transactions(TransactionRecord::TransactionEnded(ended)) = record
            && is_consistent(ended, &self.shard, &self.lost_offsets)
        {
            return self.apply(EntryRange { position: LogPosition(position), payload: None, end }, record);
        }
        let batch = match &decoded {
            Some(DecodedRecord {
                record: LogRecord::Partitions(PartitionRecord::BatchAppended(batch)),
                payload: Some(payload),
            }) => {
                let next = self.lost_offsets.next(batch.partition);
                (next == Some(batch.base_offset.0)).then_some((batch, *payload))
            }
            _ => None,
        };
        let Some((batch, payload)) = batch else {
            if let Some(kind) = entry.first().and_then(|tag| kind_name(*tag)) {
                *self.dropped.entry(kind).or_default() += 1;
            }
            decoded.iter().for_each(|decoded| self.lose_markers(&decoded.record));
            return;
        };
        let bytes = entry.slice(payload..);
        if check_batch(batch, &bytes).is_err() {
            self.lose_batch(batch, &bytes);
            return;
        }
        self.rescued += 1;
        let at = EntryRange {
            position: LogPosition(position),
            payload: Some(LogPosition(position + 4 + payload as u64)),
            end,
        };
        let record = LogRecord::Partitions(PartitionRecord::BatchAppended(batch.clone()));
        self.apply(at, &record);
    }

    /// Adds the offsets of a marker that is left out: it took the next offset of its partition.
    fn lose_markers(&mut self, record: &LogRecord) {
        let places = match record {
            LogRecord::Transactions(TransactionRecord::TransactionEnded(ended)) => ended.partitions.clone(),
            LogRecord::Partitions(PartitionRecord::MarkerAppended(marker)) => {
                vec![(marker.partition, marker.offset)]
            }
            _ => return,
        };
        for (at, offset) in places {
            if self.lost_offsets.next(at) == Some(offset.0) {
                self.lost_offsets.add(at, (offset.0, offset.0));
            }
        }
    }

    /// Adds the offsets of a damaged batch: its record says that it begins at the next offset, and its own header
    /// agrees in the base offset or in the number of records.
    fn lose_batch(&mut self, batch: &BatchAppended, bytes: &[u8]) {
        let base = batch.base_offset.0;
        let delta = batch.summary.last_offset_delta;
        let is_plausible = BatchHeader::parse(bytes)
            .is_ok_and(|header| header.base_offset == base || header.last_offset_delta == delta);
        if is_plausible && delta >= 0 {
            self.lost_offsets.add(batch.partition, (base, base + i64::from(delta)));
        }
    }

    /// Reads every batch that the state refers to; returns those that cannot be read or are undecided.
    fn unreadable(
        &mut self,
        undecided: &Undecided,
    ) -> Result<BTreeSet<(TopicPartition, Offset)>, SalvageError> {
        let mut found = BTreeSet::new();
        for (at, partition) in self.shard.partitions().iter() {
            for batch in partition.tail() {
                let is_lost = match read(self.folder, &batch)? {
                    Ok(found) => found.is_some_and(|found| undecided.has_batch(at, found.header())),
                    Err(_) => true,
                };
                if is_lost {
                    found.insert((at, batch.base_offset));
                    self.lost_offsets.add(at, (batch.base_offset.0, batch.last_offset.0));
                }
            }
        }
        Ok(found)
    }

    /// Reads every part that the state refers to; returns those that are damaged or adopted, or have undecided batches.
    fn bad_parts(
        &mut self,
        undecided: &Undecided,
    ) -> Result<BTreeSet<(TopicPartition, Offset)>, SalvageError> {
        let runs = self.folder.runs();
        let tables = runs.list().into_iter().map(|run| (run, runs.parts(run).is_ok()));
        let tables: BTreeMap<u64, bool> = tables.collect();
        let is_intact = |at, part: &RunPart| -> Result<bool, SalvageError> {
            let name = Folder::run_name(part.run);
            let faults = runs.verify(RunRow { partition: at, part: *part }).faults;
            let faults = faults.into_iter().map(|error| Damage::of_run(&name, error));
            Ok(faults.collect::<Result<Vec<_>, _>>()?.is_empty() && tables.get(&part.run) == Some(&true))
        };
        let mut salvage = PartSalvage::new(self.folder, undecided);
        let mut found = BTreeSet::new();
        for (at, partition) in self.shard.partitions().iter() {
            for part in partition.parts() {
                if part.adopted().is_some()
                    || undecided.overlaps(at, part.base_offset, part.last_offset)
                    || !is_intact(at, part)?
                {
                    found.insert((at, part.base_offset));
                    let lost = salvage.salvage(at, partition, part, &mut |_| Ok(()))?;
                    lost.into_iter().for_each(|range| self.lost_offsets.add(at, range));
                }
            }
        }
        self.unread.extend(salvage.adopted.damage.into_values());
        Ok(found)
    }
}
