//! A model of PostgreSQL: a WAL of commits, a synchronous standby, a publication and one slot.
//!
//! The slot sends a commit at once, but it becomes visible only when the standby has it or the primary restarts.

use crate::random::Random;
use ottla_outbox::{Event, InputOffset, Origin, Record, Row};
use ottla_types::record::{Lsn, OutboxPosition};
use std::collections::BTreeMap;
use std::sync::Weak;

pub(crate) const TOPIC: &str = "outbox";
pub(crate) const GROUP: &str = "outbox-readers";
/// All commits have the same size, so a history that has diverged has other commits at the same positions.
const COMMIT_BYTES: u64 = 100;

#[derive(Clone, Debug, Default)]
pub(crate) struct Commit {
    pub(crate) xid: u32,
    /// The key of each row, by its number in the table's sequence, which is also its id.
    pub(crate) rows: BTreeMap<u64, String>,
    pub(crate) deleted: Vec<u64>,
    /// An application's commit sets the group's offset to the number of such commits.
    pub(crate) offset: Option<i64>,
    /// A projection's commit stores a position, and the records that it has applied.
    pub(crate) position: Option<InputOffset>,
    pub(crate) applied: Vec<String>,
    pub(crate) is_heartbeat: bool,
    /// The table was missing from the publication at the time.
    pub(crate) is_hidden: bool,
}

#[derive(Debug)]
pub(crate) struct ModelSlot {
    pub(crate) confirmed: Lsn,
    /// A crash takes the slot back to here.
    pub(crate) saved: Lsn,
    pub(crate) holder: Weak<()>,
}

#[derive(Debug)]
pub(crate) struct Model {
    /// Where the rows go.
    pub(crate) topic: &'static str,
    pub(crate) wal: Vec<Commit>,
    /// How many commits the standby has, and how many are visible.
    pub(crate) replicated: usize,
    pub(crate) visible: usize,
    pub(crate) forks: BTreeMap<u32, Lsn>,
    pub(crate) slot: Option<ModelSlot>,
    pub(crate) publication: u32,
    pub(crate) hides_next_commit: bool,
    /// Connections from before the last increment are broken.
    pub(crate) generation: u64,
    pub(crate) next_xid: u32,
    pub(crate) next_row: u64,
    /// How many of a thousand calls fail.
    pub(crate) faults: u64,
    pub(crate) random: Random,
}

/// The position after this many commits.
pub(crate) fn lsn(commits: usize) -> Lsn {
    Lsn((commits as u64 + 1) * COMMIT_BYTES)
}

fn row(topic: &str, id: u64, key: &str) -> Event {
    let value = Some(vec![0; id as usize % 300].into());
    Event::Row(Row {
        id: id.to_string(),
        record: Ok(Record {
            topic: topic.to_owned(),
            key: Some(key.to_owned().into()),
            value,
            headers: Vec::new(),
        }),
    })
}

impl Commit {
    /// The rows of `ottla.offsets` that it has written.
    fn positions(&self) -> impl Iterator<Item = InputOffset> {
        let of_writers =
            |offset| InputOffset { group: GROUP.to_owned(), topic: TOPIC.to_owned(), partition: 0, offset };
        self.offset.map(of_writers).into_iter().chain(self.position.clone())
    }
}

impl Model {
    pub(crate) fn new(seed: u64) -> Model {
        Model {
            topic: TOPIC,
            wal: Vec::new(),
            replicated: 0,
            visible: 0,
            forks: BTreeMap::new(),
            slot: None,
            publication: 0,
            hides_next_commit: false,
            generation: 0,
            // The ids wrap around during the run.
            next_xid: u32::MAX - 50,
            next_row: 0,
            faults: 0,
            random: Random::new(seed),
        }
    }

    pub(crate) fn timeline(&self) -> u32 {
        self.forks.len() as u32 + 1
    }

    /// Returns the number of commits that the standby must have for this one to return.
    pub(crate) fn commit(&mut self, commit: Commit) -> usize {
        self.wal.push(Commit { xid: self.next_xid, ..commit });
        self.next_xid = self.next_xid.wrapping_add(1);
        self.wal.len()
    }

    pub(crate) fn insert(&mut self, rows: BTreeMap<u64, String>) {
        let is_hidden = std::mem::take(&mut self.hides_next_commit);
        self.publication += u32::from(is_hidden);
        self.commit(Commit {
            rows,
            offset: Some(self.offset().unwrap_or(0) + 1),
            is_hidden,
            ..Commit::default()
        });
    }

    pub(crate) fn offset(&self) -> Option<i64> {
        self.wal.iter().rev().find_map(|commit| commit.offset)
    }

    /// The rows of `ottla.offsets`.
    pub(crate) fn positions(&self) -> Vec<InputOffset> {
        let rows = self.wal.iter().flat_map(Commit::positions);
        BTreeMap::from_iter(rows.map(|row| ((row.group.clone(), row.partition), row))).into_values().collect()
    }

    /// Each row after this many commits, with the commit that inserted it.
    pub(crate) fn table(&self, commits: usize) -> BTreeMap<u64, &Commit> {
        let mut table = BTreeMap::new();
        for commit in &self.wal[..commits] {
            table.extend(commit.rows.keys().map(|id| (*id, commit)));
            commit.deleted.iter().for_each(|id| _ = table.remove(id));
        }
        table
    }

    /// What the slot sends for the commit with this index.
    pub(crate) fn decode(&self, index: usize) -> Vec<Event> {
        let commit = &self.wal[index];
        if commit.is_hidden {
            return Vec::new();
        }
        let commit_micros = i64::from(commit.xid);
        let mut events =
            vec![Event::Begin(Origin { xid: commit.xid, commit_lsn: lsn(index), commit_micros })];
        events.extend(commit.rows.iter().map(|(id, key)| row(self.topic, *id, key)));
        events.extend(commit.positions().map(Event::Offset));
        events.extend(commit.is_heartbeat.then_some(Event::Heartbeat));
        events
            .push(Event::Commit(OutboxPosition { lsn: lsn(index + 1), commit_micros: Some(commit_micros) }));
        events
    }

    /// What a new slot's snapshot shows. It includes commits that are waiting for the standby.
    pub(crate) fn read_table(&self) -> Vec<Event> {
        let mut events = Vec::new();
        let mut last_of_open = None;
        for (id, commit) in self.table(self.wal.len()) {
            events.push(row(self.topic, id, &commit.rows[&id]));
            last_of_open = last_of_open.max(commit.rows.keys().next_back().copied());
            events.extend((last_of_open == Some(id)).then_some(Event::Boundary));
        }
        events.extend(self.positions().into_iter().map(Event::Offset));
        events.push(Event::Commit(OutboxPosition { lsn: lsn(self.wal.len()), commit_micros: None }));
        events
    }

    pub(crate) fn replicate(&mut self) {
        self.replicated = self.random.within(self.replicated as u64..self.wal.len() as u64 + 1) as usize;
        self.visible = self.visible.max(self.replicated);
    }

    pub(crate) fn restart(&mut self) {
        self.generation += 1;
        self.visible = self.wal.len();
        if let Some(slot) = &mut self.slot {
            slot.confirmed = slot.saved;
            slot.holder = Weak::new();
        }
    }

    /// Goes back to the first commits, on the same timeline.
    pub(crate) fn restore(&mut self, commits: usize) {
        self.wal.truncate(commits);
        self.replicated = commits;
        self.slot.iter_mut().for_each(|slot| slot.saved = slot.saved.min(lsn(commits)));
        self.restart();
    }

    /// Promotes a standby that has this many commits.
    pub(crate) fn fail_over(&mut self, commits: usize, keeps_slot: bool) {
        self.forks.insert(self.timeline(), lsn(commits));
        self.slot.take_if(|_| !keeps_slot);
        self.restore(commits);
    }
}
