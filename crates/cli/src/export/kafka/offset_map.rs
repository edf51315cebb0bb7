//! Which offset each copied record had in the source.

use serde::{Deserialize, Serialize};

/// Consecutive records of the copy. It is in the journal before they are sent, so only some of them may have arrived.
/// A later stretch then begins where they ended, and replaces the rest.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Stretch {
    /// The offset of its first record in the copy.
    pub(super) start: i64,
    /// The offsets in the source. Each run is the number of offsets that are skipped, and the number of records that
    /// follow them. The first run counts from zero.
    runs: Vec<(i64, i64)>,
}

impl Stretch {
    /// `sources` must ascend.
    pub(super) fn new(start: i64, sources: impl IntoIterator<Item = i64>) -> Stretch {
        let mut runs: Vec<(i64, i64)> = Vec::new();
        let mut next = 0;
        for source in sources {
            assert!(source >= next, "offset {source} follows {next}");
            match runs.last_mut() {
                Some((_, count)) if source == next => *count += 1,
                _ => runs.push((source - next, 1)),
            }
            next = source + 1;
        }
        Stretch { start, runs }
    }

    /// The offset after its last record in the copy.
    pub(super) fn end(&self) -> i64 {
        self.start + self.runs.iter().map(|(_, count)| count).sum::<i64>()
    }

    /// For each run: its first offset in the source and in the copy, and its length.
    fn spans(&self) -> impl Iterator<Item = (i64, i64, i64)> {
        self.runs.iter().scan((0, self.start), |(source, copy), (skipped, count)| {
            let span = (*source + skipped, *copy, *count);
            *source += skipped + count;
            *copy += count;
            Some(span)
        })
    }

    /// Where to continue in the source if the copy ends at this offset. None if this stretch cannot have led to that.
    pub(super) fn resume_at(&self, end: i64) -> Option<i64> {
        let (source, copy, count) = self.spans().take_while(|(_, copy, _)| *copy <= end).last()?;
        (end <= copy + count).then(|| source + (end - copy))
    }

    /// The offset in the copy of its first record at or after this offset of the source.
    fn translate(&self, position: i64) -> Option<i64> {
        let (source, copy, _) = self.spans().find(|(source, _, count)| position < source + count)?;
        Some(copy + (position - source).max(0))
    }
}

/// The search for one position, through the stretches of its partition in the order of the journal.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Translation(Option<i64>);

impl Translation {
    pub(super) fn consider(&mut self, position: i64, stretch: &Stretch) {
        self.0 = self.0.filter(|found| *found < stretch.start).or_else(|| stretch.translate(position));
    }

    /// The position in a copy that ends at `end`.
    pub(super) fn within(self, end: i64) -> i64 {
        self.0.unwrap_or(end).min(end)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn an_end_outside_the_stretch_has_no_place_in_the_source() {
        let stretch = Stretch::new(10, [20, 21, 25]);
        assert_eq!(
            [9, 10, 11, 12, 13, 14].map(|end| stretch.resume_at(end)),
            [None, Some(20), Some(21), Some(25), Some(26), None]
        );
    }

    proptest! {
        /// Each round plans some records, of which a kill lets only the first ones arrive. Then compaction removes one.
        #[test]
        fn a_position_leads_to_the_first_copied_record_at_or_after_it(
            mut source in prop::collection::btree_set(0..200_i64, 0..100),
            rounds in prop::collection::vec((1..20_usize, 0..25_usize, 0..200_i64), 0..20),
        ) {
            let mut copy: Vec<i64> = Vec::new();
            let mut stretches: Vec<Stretch> = Vec::new();
            for (planned, arrived, compacted) in rounds {
                let next = stretches.last().map_or(0, |last| last.resume_at(copy.len() as i64).unwrap());
                let records = Vec::from_iter(source.range(next..).take(planned).copied());
                if !records.is_empty() {
                    stretches.push(Stretch::new(copy.len() as i64, records.iter().copied()));
                    copy.extend(records.iter().take(arrived));
                }
                source.remove(&compacted);
            }
            prop_assert!(copy.is_sorted_by(|one, next| one < next), "a record was doubled");
            let last = copy.last().copied().unwrap_or(-1);
            prop_assert!(source.range(..=last).all(|offset| copy.contains(offset)), "a record was lost");
            for position in 0..=200 {
                let mut translation = Translation::default();
                stretches.iter().for_each(|stretch| translation.consider(position, stretch));
                prop_assert_eq!(translation.within(copy.len() as i64), copy.partition_point(|offset| *offset < position) as i64);
            }
        }
    }
}
