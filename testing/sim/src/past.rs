//! Records the state and the batches of a broker at random instants. Later it restores the history to such an instant,
//! and compares.

use crate::random::Random;
use ottla_broker::host::{
    DrivenHost, HostOptions, PastState, RestorePoint, Snapshots, Timeline, TimelineError, drive,
};
use ottla_core::config::Settings;
use ottla_core::partitions::Isolation;
use ottla_store::{HistoryReader, MemoryMedium, Options};
use ottla_types::record::{LogRecord, OffsetRecord, RegistryRecord};
use ottla_types::{Millis, ProducerId, TopicPartition};
use std::collections::BTreeMap;
use std::error::Error;
use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

/// The log is written in blocks of this size.
const BLOCK: u64 = 4096;

/// What a broker had just before a time.
pub(crate) struct Sample {
    time: Millis,
    /// The end of the log.
    end: u64,
    rows: Vec<LogRecord>,
    /// The bytes of all batches below the high watermark.
    batches: BTreeMap<TopicPartition, Vec<u8>>,
    first_unreserved_id: ProducerId,
}

/// Takes the samples of one process, one at a time.
#[derive(Default)]
pub(crate) struct Sampler {
    last_turn: Option<Millis>,
    /// A crash or a takeover may still undo it.
    pending: Option<Sample>,
}

impl Sampler {
    /// Call this before each turn, with its wall time. Returns an earlier sample that has become a part of the history.
    pub(crate) fn before_turn(&mut self, host: &DrivenHost, wall: Millis, takes_one: bool) -> Option<Sample> {
        // Only a later group proves that the process was still the leader.
        let durable = self.pending.take_if(|sample| sample.end.next_multiple_of(BLOCK) < host.ends().1.0);
        let has_time_passed = self.last_turn.replace(wall).is_some_and(|last| last < wall);
        if takes_one && has_time_passed && self.pending.is_none() {
            // The disk or the bucket may fail.
            self.pending = read_batches(host).ok().map(|batches| Sample {
                time: wall,
                end: host.ends().0.0,
                rows: host.shard().snapshot(),
                batches,
                first_unreserved_id: host.shard().transactions().first_unreserved_id(),
            });
        }
        durable
    }
}

/// The samples of all processes.
pub(crate) struct Past {
    /// `ottla.history.ms`.
    window: Millis,
    pub(crate) samples: Vec<Sample>,
    /// The history has reached back to this time once.
    first_start: Option<Millis>,
    /// After a jump of the clock, a time may stand for another instant than that of its sample.
    pub(crate) has_clock_jumped: bool,
    random: Random,
    pub(crate) restores: u64,
    pub(crate) aborts: u64,
}

impl Past {
    pub(crate) fn new(window: Millis, seed: u64) -> Past {
        Past {
            window,
            samples: Vec::new(),
            first_start: None,
            has_clock_jumped: false,
            random: Random::new(seed),
            restores: 0,
            aborts: 0,
        }
    }

    /// Checks the length of the history, and restores its oldest sample and a random one.
    pub(crate) fn check(&mut self, history: &HistoryReader, now: Millis) -> Result<(), Box<dyn Error>> {
        let timeline = Timeline { history, now };
        let start = match timeline.window() {
            Err(TimelineError::NoHistory) if self.first_start.is_none() => return Ok(()),
            window => *window?.start(),
        };
        let promised = now.since(self.window).after(Millis(1)).max(*self.first_start.get_or_insert(start));
        if start > promised && !self.has_clock_jumped {
            return Err(format!("the history begins at {}, not at {}", start.0, promised.0).into());
        }
        self.samples.retain(|sample| sample.time >= start);
        // An archive is a little behind.
        let count = self.samples.iter().take_while(|sample| sample.end <= history.end()).count();
        for index in [0, self.random.within(0..count as u64) as usize].into_iter().take(count) {
            let sample = &self.samples[index];
            let restored =
                self.restore(timeline, sample).map_err(|why| format!("until {}: {why}", sample.time.0))?;
            self.restores += u64::from(restored.is_some());
            self.aborts += restored.unwrap_or(0) as u64;
        }
        Ok(())
    }

    /// Returns the number of aborted transactions; none if the time no longer stands for the sample.
    fn restore(&self, timeline: Timeline<'_>, sample: &Sample) -> Result<Option<usize>, Box<dyn Error>> {
        let positions = match timeline.position_of(RestorePoint { time: sample.time, position: None }) {
            Err(TimelineError::Ambiguous(positions)) if self.has_clock_jumped => positions,
            Err(TimelineError::Outside(_)) if self.has_clock_jumped => Vec::new(),
            position => vec![position?],
        };
        for position in positions {
            let state = PastState::replay(timeline.history, position)?;
            match difference(&sample.rows, &state.shard().snapshot()) {
                None => return self.check_copy(state, sample).map(Some),
                Some(_) if self.has_clock_jumped => {}
                Some(difference) => return Err(difference.into()),
            }
        }
        Ok(None)
    }

    fn check_copy(&self, state: PastState<'_>, sample: &Sample) -> Result<usize, Box<dyn Error>> {
        let folder = Arc::new(MemoryMedium::new());
        let has_objects = state.shard().partitions().object_bytes() > 0;
        let aborts = state.restore(folder.clone(), sample.time)?.aborted.len();
        let options = HostOptions {
            settings: Settings::default(),
            log: Options::memory(),
            cluster_id: String::new(),
            snapshots: Snapshots::every(u64::MAX),
        };
        let copy = drive(folder, options, sample.time)?;
        let shard = copy.shard();
        let stays = |row: &&LogRecord| match row {
            // The clients are fenced, which the seeds with recoveries check.
            LogRecord::Transactions(_) | LogRecord::Groups(_) | LogRecord::Rewinds(_) => false,
            LogRecord::Registry(RegistryRecord::ContextRestored(_)) => false,
            LogRecord::Offsets(OffsetRecord::StagedRestored(_)) => aborts == 0,
            LogRecord::Partitions(_) => aborts == 0 && !has_objects,
            _ => true,
        };
        let staying = |rows: &[LogRecord]| Vec::from_iter(rows.iter().filter(stays).cloned());
        if let Some(difference) = difference(&staying(&sample.rows), &staying(&shard.snapshot())) {
            return Err(format!("in the copy, {difference}").into());
        }
        let is_unstable = shard.partitions().iter().any(|(_, one)| one.last_stable() != one.next_offset());
        if is_unstable || shard.transactions().open_count() > 0 {
            return Err("a transaction is open in the copy".into());
        }
        if self.samples.iter().any(|one| one.first_unreserved_id > shard.transactions().first_unreserved_id())
        {
            return Err("the copy hands out producer ids again".into());
        }
        let found = read_batches(&copy)?;
        match sample
            .batches
            .iter()
            .find(|(at, bytes)| !found.get(at).is_some_and(|all| all.starts_with(bytes)))
        {
            Some((partition, _)) => Err(format!("the copy has other batches in {partition:?}").into()),
            None => Ok(aborts),
        }
    }
}

fn read_batches(host: &DrivenHost) -> Result<BTreeMap<TopicPartition, Vec<u8>>, String> {
    let mut all = BTreeMap::new();
    for (at, partition) in host.shard().partitions().iter() {
        let plan = partition.read(partition.log_start(), u64::MAX, true, Isolation::Uncommitted);
        let plan = plan.map_err(|error| error.to_string())?;
        match pin!(host.read(&plan)).poll(&mut Context::from_waker(Waker::noop())) {
            Poll::Ready(Ok(chunks)) => all.insert(at, chunks.concat()),
            other => return Err(format!("{at:?} cannot be read: {other:?}")),
        };
    }
    Ok(all)
}

/// The first snapshot row in which two states differ.
pub(crate) fn difference(live: &[LogRecord], replayed: &[LogRecord]) -> Option<String> {
    let place = (0..live.len().max(replayed.len())).find(|row| live.get(*row) != replayed.get(*row))?;
    Some(format!("row {place}: live {:?}, replayed {:?}", live.get(place), replayed.get(place)))
}
