//! The freed ranges of a run.

use std::collections::BTreeMap;
use std::ops::Range;

/// The end of each hole by its start. Holes that touch are merged.
#[derive(Default)]
pub(crate) struct Holes(BTreeMap<u64, u64>);

impl Holes {
    pub(crate) fn add(&mut self, mut range: Range<u64>) {
        while let Some((&start, &end)) = self.0.range(..=range.end).next_back()
            && end >= range.start
        {
            self.0.remove(&start);
            range = start.min(range.start)..end.max(range.end);
        }
        self.0.insert(range.start, range.end);
    }

    pub(crate) fn overlaps(&self, range: &Range<u64>) -> bool {
        self.0.range(..range.end).next_back().is_some_and(|(_, end)| range.start < *end)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn holes_that_touch_become_one() {
        let mut holes = Holes::default();
        for range in [10..20, 30..40, 60..70, 20..35, 12..14] {
            holes.add(range);
        }
        assert_eq!(holes.0, BTreeMap::from([(10, 40), (60, 70)]));
        assert!([0..11, 39..41, 15..16, 50..99].iter().all(|range| holes.overlaps(range)));
        assert!(![0..10, 40..60, 70..99].iter().any(|range| holes.overlaps(range)));
    }
}
