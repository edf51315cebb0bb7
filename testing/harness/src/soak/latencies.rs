//! A histogram of acknowledgement latencies.

use std::collections::BTreeMap;

/// The number of records by their latency in microseconds.
#[derive(Default, serde::Deserialize)]
pub(super) struct Latencies(pub(super) BTreeMap<u64, u64>);

impl Latencies {
    pub(super) fn add(&mut self, other: &Latencies) {
        for (micros, count) in &other.0 {
            *self.0.entry(*micros).or_default() += count;
        }
    }

    /// The quantile 1 is the maximum. An empty histogram gives 0.
    pub(super) fn millis(&self, quantile: f64) -> f64 {
        let rank = quantile * self.0.values().sum::<u64>() as f64;
        let mut records = 0;
        for (micros, count) in &self.0 {
            records += count;
            if records as f64 >= rank {
                return *micros as f64 / 1000.0;
            }
        }
        0.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quantiles_cover_the_records_of_all_added_histograms() {
        let mut latencies = Latencies([(1000, 500), (2000, 10)].into());
        latencies.add(&Latencies([(1000, 480), (3000, 9), (9000, 1)].into()));
        assert_eq!([0.5, 0.99, 0.999, 1.0].map(|quantile| latencies.millis(quantile)), [1.0, 2.0, 3.0, 9.0]);
    }
}
