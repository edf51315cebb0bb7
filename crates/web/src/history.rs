//! Rates, latency and lag of the last hour, in memory, for the charts.

mod progress;
mod series;

use crate::shard::lag::{self, GroupLag};
use crate::shard::topics;
use jiff::Timestamp;
use ottla_broker::host::HostError;
use ottla_broker::{Context, HistogramView, Metrics};
use ottla_sync::{Mutex, MutexGuard};
use ottla_types::TopicId;
use ottla_wire::ApiKey;
use series::SeriesTable;
use std::collections::HashMap;
use std::hash::{BuildHasher, RandomState};
use std::mem::{Discriminant, discriminant};
use std::time::{Duration, Instant};

/// The time between two samples.
pub(crate) const INTERVAL: Duration = Duration::from_secs(5);

/// What a series describes.
#[derive(Clone, Copy, Hash, PartialEq, Eq)]
pub(crate) enum Subject<'a> {
    Broker,
    Topic(&'a str),
    Group(&'a str),
}

/// The quantity that a series measures. All except lag and latency are rates per second.
#[derive(Clone, Copy, Hash, PartialEq, Eq)]
pub(crate) enum Measure {
    RecordsIn,
    RecordsOut,
    BytesIn,
    BytesOut,
    Commits,
    Aborts,
    /// The advance of a group's offsets.
    Progress,
    Lag,
    ProduceP99Ms,
    FetchP99Ms,
}

impl Measure {
    const ALL: [Measure; 10] = [
        Measure::RecordsIn,
        Measure::RecordsOut,
        Measure::BytesIn,
        Measure::BytesOut,
        Measure::Commits,
        Measure::Aborts,
        Measure::Progress,
        Measure::Lag,
        Measure::ProduceP99Ms,
        Measure::FetchP99Ms,
    ];
}

/// Series compete for room only with those of the same kind of subject and the same measure.
type TableKey = (Discriminant<Subject<'static>>, Measure);

impl Subject<'_> {
    const KINDS: [Subject<'static>; 3] = [Subject::Broker, Subject::Topic(""), Subject::Group("")];

    fn table(self, measure: Measure) -> TableKey {
        let kind = match self {
            Subject::Broker => Subject::Broker,
            Subject::Topic(_) => Subject::Topic(""),
            Subject::Group(_) => Subject::Group(""),
        };
        (discriminant(&kind), measure)
    }
}

type Sample<'a> = HashMap<(Subject<'a>, Measure), f64>;

#[derive(Default)]
pub(crate) struct History {
    /// Series are found by a hash, so that their size does not depend on the names that clients choose.
    hasher: RandomState,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    progress: progress::Progress,
    tables: HashMap<TableKey, SeriesTable>,
    /// The time, the counters and the histograms of the previous sample.
    sampled: Option<Instant>,
    counters: HashMap<u64, u64>,
    histograms: HashMap<Measure, HistogramView>,
}

impl History {
    /// Adds a sample. The first one only notes the counters.
    pub(crate) async fn sample(&self, broker: &Context) -> Result<(), HostError> {
        let topics = topics::names(broker).await?;
        let groups = lag::of_groups(broker, lag::LagQuery::default()).await?;
        let mut state = self.lock();
        let elapsed = state.sampled.replace(Instant::now()).map(|previous| previous.elapsed());
        let seconds = elapsed.unwrap_or(INTERVAL).as_secs_f64().max(0.001);
        state.progress.sample(Instant::now(), &groups);
        let mut sample = lags(&groups);
        let previous = std::mem::take(&mut state.counters);
        for (subject, measure, count) in counters(broker.metrics(), &topics, &groups) {
            let key = self.key(subject, measure);
            state.counters.insert(key, count);
            // The offsets of a new group do not start at zero.
            let first = if measure == Measure::Progress { count } else { 0 };
            let rate = count.saturating_sub(previous.get(&key).copied().unwrap_or(first)) as f64 / seconds;
            sample.insert((subject, measure), rate);
            if let Subject::Topic(_) = subject {
                *sample.entry((Subject::Broker, measure)).or_default() += rate;
            }
        }
        for (api, measure) in [(ApiKey::PRODUCE, Measure::ProduceP99Ms), (ApiKey::FETCH, Measure::FetchP99Ms)]
        {
            let p99 = broker.metrics().api(api).and_then(|api| state.p99_since_previous(measure, api.work()));
            sample.insert((Subject::Broker, measure), p99.unwrap_or(f64::NAN));
        }
        if elapsed.is_some() {
            let mut values: HashMap<TableKey, HashMap<u64, f32>> = HashMap::new();
            for ((subject, measure), value) in sample {
                values
                    .entry(subject.table(measure))
                    .or_default()
                    .insert(self.key(subject, measure), value as f32);
            }
            let now_ms = Timestamp::now().as_millisecond();
            for table in
                Subject::KINDS.into_iter().flat_map(|kind| Measure::ALL.map(|measure| kind.table(measure)))
            {
                state.tables.entry(table).or_default().add(now_ms, values.remove(&table).unwrap_or_default());
            }
        }
        Ok(())
    }

    /// The samples of a series, oldest first: milliseconds since 1970, and the value if it is known.
    pub(crate) fn points(&self, subject: Subject<'_>, measure: Measure) -> Vec<(i64, Option<f64>)> {
        let state = self.lock();
        let table = state.tables.get(&subject.table(measure));
        table.into_iter().flat_map(|table| table.points(self.key(subject, measure))).collect()
    }

    /// How long a group with members has stayed at this partition and offset although it has lag there.
    pub(crate) fn standstill(&self, group: &str, topic: &str, position: (i32, i64)) -> Option<Duration> {
        self.lock().progress.standstill(Instant::now(), group, topic, position)
    }

    pub(crate) fn latest(&self, subject: Subject<'_>, measure: Measure) -> Option<f64> {
        self.lock().tables.get(&subject.table(measure))?.latest(self.key(subject, measure))
    }

    fn key(&self, subject: Subject<'_>, measure: Measure) -> u64 {
        self.hasher.hash_one((subject, measure))
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }
}

impl State {
    fn p99_since_previous(&mut self, measure: Measure, mut view: HistogramView) -> Option<f64> {
        let previous = self.histograms.insert(measure, view.clone())?;
        view.above -= previous.above;
        view.buckets.iter_mut().zip(previous.buckets).for_each(|((_, count), (_, before))| *count -= before);
        quantile_ms(&view, 0.99)
    }
}

fn lags(groups: &[GroupLag]) -> Sample<'_> {
    let mut sample = Sample::new();
    for group in groups {
        for one in &group.topics {
            for subject in [Subject::Broker, Subject::Topic(&one.topic), Subject::Group(&group.id)] {
                *sample.entry((subject, Measure::Lag)).or_default() += one.lag as f64;
            }
        }
    }
    sample
}

fn counters<'a>(
    metrics: &Metrics,
    topics: &'a [(TopicId, String)],
    groups: &'a [GroupLag],
) -> Vec<(Subject<'a>, Measure, u64)> {
    let mut all = vec![
        (Subject::Broker, Measure::Commits, metrics.committed.get()),
        (Subject::Broker, Measure::Aborts, metrics.aborted.get()),
    ];
    let traffic: HashMap<_, _> = metrics.topics().into_iter().collect();
    for (id, name) in topics {
        let Some(topic) = traffic.get(id) else { continue };
        let counters = [
            (Measure::RecordsIn, &topic.produced_records),
            (Measure::RecordsOut, &topic.fetched_records),
            (Measure::BytesIn, &topic.produced_bytes),
            (Measure::BytesOut, &topic.fetched_bytes),
        ];
        all.extend(counters.map(|(measure, counter)| (Subject::Topic(name), measure, counter.get())));
    }
    for group in groups {
        let sum = group.topics.iter().map(|one| one.offset_sum).fold(0, u64::saturating_add_signed);
        if sum > 0 {
            all.push((Subject::Group(&group.id), Measure::Progress, sum));
        }
    }
    all
}

/// A quantile of a histogram of nanoseconds, interpolated within its bucket; none if the histogram is empty.
pub(crate) fn quantile_ms(view: &HistogramView, quantile: f64) -> Option<f64> {
    let mut rank = Some(view.count()).filter(|count| *count > 0)? as f64 * quantile;
    let mut lower = 0.0;
    for (upper, count) in view.buckets.iter().map(|(bound, count)| (*bound as f64 / 1e6, *count as f64)) {
        if rank <= count {
            return Some(lower + (upper - lower) * rank / count);
        }
        rank -= count;
        lower = upper;
    }
    Some(lower)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn latency_covers_only_the_requests_since_the_previous_sample() {
        let view = |fast, slow| HistogramView {
            buckets: vec![(100_000_000, fast), (200_000_000, slow)],
            above: 0,
            sum: 0,
        };
        let mut state = State::default();
        let views = [view(0, 0), view(0, 100), view(100, 100), view(100, 100)];
        let p99 = views.map(|view| state.p99_since_previous(Measure::FetchP99Ms, view));
        assert_eq!(p99, [None, Some(199.0), Some(99.0), None]);
    }
}
