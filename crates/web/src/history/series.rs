//! A bounded table of time series with common sample times. It takes about 3 MB when it is full.

use std::collections::{HashMap, VecDeque};

/// An hour of samples.
const MAX_SAMPLES: usize = 720;
const MAX_SERIES: usize = 1000;

/// A series that is zero throughout takes no room.
#[derive(Default)]
pub(super) struct SeriesTable {
    /// The time of each sample, and the value of the series that are not in the table: 0, or NaN for unknown if the
    /// table had no room for a value of that sample.
    samples: VecDeque<(i64, f32)>,
    series: HashMap<u64, VecDeque<f32>>,
}

impl SeriesTable {
    /// Adds a sample in which every series is zero.
    pub(super) fn begin_sample(&mut self, at_ms: i64) {
        let expired = usize::from(self.samples.len() == MAX_SAMPLES);
        self.samples.drain(..expired);
        self.samples.push_back((at_ms, 0.0));
        self.series.retain(|_, values| {
            values.drain(..expired);
            values.push_back(0.0);
            values.iter().any(|value| *value != 0.0)
        });
    }

    /// Sets a value of the latest sample; NaN is unknown. An essential series is kept even if the table is full.
    pub(super) fn set(&mut self, key: u64, value: f32, is_essential: bool) {
        if value == 0.0 {
            return;
        }
        if !is_essential && self.series.len() >= MAX_SERIES && !self.series.contains_key(&key) {
            if let Some((_, absent)) = self.samples.back_mut() {
                *absent = f32::NAN;
            }
            return;
        }
        let values = self.series.entry(key).or_insert_with(|| {
            let mut values = VecDeque::with_capacity(MAX_SAMPLES);
            values.extend(self.samples.iter().map(|(_, absent)| *absent));
            values
        });
        if let Some(latest) = values.back_mut() {
            *latest = value;
        }
    }

    pub(super) fn points(&self, key: u64) -> impl DoubleEndedIterator<Item = (i64, Option<f64>)> {
        let values = self.series.get(&key);
        self.samples.iter().enumerate().map(move |(index, (at_ms, absent))| {
            let value = *values.and_then(|values| values.get(index)).unwrap_or(absent);
            (*at_ms, value.is_finite().then_some(value.into()))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_table_reports_unknown_values_and_has_room_again_after_an_idle_hour() {
        let mut table = SeriesTable::default();
        table.begin_sample(0);
        (0..2000).for_each(|key| table.set(key, 1.0, key == 1999));
        assert_eq!(table.series.len(), MAX_SERIES + 1);
        assert_eq!(
            [0, 1500, 1999].map(|key| table.points(key).next().unwrap().1),
            [Some(1.0), None, Some(1.0)]
        );
        (1..=720).for_each(|at_ms| table.begin_sample(at_ms));
        table.set(1500, 2.0, false);
        let points: Vec<_> = table.points(1500).collect();
        assert_eq!((table.series.len(), points.len()), (1, MAX_SAMPLES));
        assert_eq!((points[0], points[719]), ((1, Some(0.0)), (720, Some(2.0))));
    }
}
