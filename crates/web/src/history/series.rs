//! Time series of one measure with common sample times. Only the busiest have a past; all have their latest value.

use std::collections::{HashMap, VecDeque};

/// An hour of samples.
const MAX_SAMPLES: usize = 720;
/// They take about 0.7 MB.
const MAX_SERIES: usize = 250;
/// The weight of a new sample in a series' level. A sample counts half after about a minute.
const SMOOTHING: f32 = 0.05;
/// A newcomer must exceed a level by this factor, so that similar series do not keep replacing each other.
const REPLACEMENT_FACTOR: f32 = 2.0;

/// A series that is zero throughout takes no room.
#[derive(Default)]
pub(super) struct SeriesTable {
    /// The time of each sample, and the value of the series that are not in the table: 0, or NaN for unknown if the
    /// table had no room for a value of that sample.
    samples: VecDeque<(i64, f32)>,
    series: HashMap<u64, Series>,
    /// The values of the last sample that are not zero.
    latest: HashMap<u64, f32>,
}

struct Series {
    values: VecDeque<f32>,
    /// A moving average of the values.
    level: f32,
}

impl SeriesTable {
    /// Adds a sample. A series without a value is zero, and NaN is unknown.
    pub(super) fn add(&mut self, at_ms: i64, mut values: HashMap<u64, f32>) {
        values.retain(|_, value| *value != 0.0);
        let expired = usize::from(self.samples.len() == MAX_SAMPLES);
        self.samples.drain(..expired);
        self.series.retain(|key, series| {
            let value = values.get(key).copied().unwrap_or(0.0);
            series.values.drain(..expired);
            series.values.push_back(value);
            series.level += SMOOTHING * (value.max(0.0) - series.level);
            series.values.iter().any(|value| *value != 0.0)
        });
        let mut newcomers: Vec<_> = values.iter().filter(|(key, _)| !self.series.contains_key(key)).collect();
        newcomers.sort_by(|(_, left), (_, right)| right.total_cmp(left));
        let is_complete = newcomers.into_iter().all(|(key, value)| self.admit(*key, *value));
        self.samples.push_back((at_ms, if is_complete { 0.0 } else { f32::NAN }));
        self.latest = values;
    }

    /// Begins a series, unless the table is full of others that are about as busy.
    fn admit(&mut self, key: u64, value: f32) -> bool {
        if self.series.len() >= MAX_SERIES {
            let quietest =
                self.series.iter().min_by(|(_, left), (_, right)| left.level.total_cmp(&right.level));
            let quietest = quietest.filter(|(_, series)| value > REPLACEMENT_FACTOR * series.level);
            let Some(replaced) = quietest.map(|(key, _)| *key) else { return false };
            self.series.remove(&replaced);
            // The past of that series is unknown from here on, and was not zero.
            self.samples.iter_mut().for_each(|(_, absent)| *absent = f32::NAN);
        }
        let mut values = VecDeque::with_capacity(MAX_SAMPLES);
        values.extend(self.samples.iter().map(|(_, absent)| *absent).chain([value]));
        self.series.insert(key, Series { values, level: value.max(0.0) });
        true
    }

    /// None before the first sample, and if the value is unknown.
    pub(super) fn latest(&self, key: u64) -> Option<f64> {
        let value = self.latest.get(&key).copied().unwrap_or(0.0);
        (!self.samples.is_empty() && value.is_finite()).then_some(value.into())
    }

    pub(super) fn points(&self, key: u64) -> impl Iterator<Item = (i64, Option<f64>)> {
        let series = self.series.get(&key);
        self.samples.iter().enumerate().map(move |(index, (at_ms, absent))| {
            if index + 1 == self.samples.len() {
                return (*at_ms, self.latest(key));
            }
            let value = *series.and_then(|series| series.values.get(index)).unwrap_or(absent);
            (*at_ms, value.is_finite().then_some(value.into()))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn values(table: &SeriesTable, key: u64) -> Vec<Option<f64>> {
        table.points(key).map(|(_, value)| value).collect()
    }

    #[test]
    fn a_busy_series_replaces_a_quiet_one_and_every_series_has_its_latest_value() {
        let mut table = SeriesTable::default();
        let quiet = || (0..2000).map(|key| (key, 1.0));
        table.add(0, quiet().collect());
        for at_ms in [1, 2] {
            table.add(at_ms, quiet().chain([(5000, 900.0)]).collect());
        }
        assert_eq!(table.series.len(), MAX_SERIES);
        assert_eq!(values(&table, 5000), [None, Some(900.0), Some(900.0)]);
        assert!((0..2000).all(|key| table.latest(key) == Some(1.0)));
        assert_eq!(table.latest(6000), Some(0.0));
    }

    #[test]
    fn a_full_table_has_room_again_after_an_idle_hour() {
        let mut table = SeriesTable::default();
        table.add(0, (0..2000).map(|key| (key, 1.0)).collect());
        (1..720).for_each(|at_ms| table.add(at_ms, HashMap::new()));
        table.add(720, [(5000, 2.0)].into());
        let points: Vec<_> = table.points(5000).collect();
        assert_eq!((table.series.len(), points.len()), (1, MAX_SAMPLES));
        assert_eq!((points[0], points[719]), ((1, Some(0.0)), (720, Some(2.0))));
    }
}
