//! Finds where the last records of partitions begin.

use super::SHORT_WAIT;
use crate::failure::Failure;
use crate::records::selector::Selector;
use ottla_client::{Consumer, TopicPartition};
use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;

/// The maximum number of offsets that one step of a backward search covers.
const MAX_WINDOW_OFFSETS: i64 = 1 << 20;

/// The search in one partition.
struct Search {
    unread: Range<i64>,
    /// The lowest offset that has been selected.
    first: i64,
    missing: usize,
    /// The last matches in the present window, no more than are missing.
    matches: VecDeque<i64>,
}

/// Narrows each range to its last `count` matching records. Markers, aborted records and compaction leave gaps in the
/// offsets, so this reads backwards in growing windows, in all partitions at once.
pub(super) async fn keep_last(
    mut consumer: Consumer,
    ranges: &mut BTreeMap<TopicPartition, Range<i64>>,
    count: u32,
    selector: &mut Selector<'_>,
) -> Result<(), Failure> {
    let search = |range: &Range<i64>| Search {
        unread: range.clone(),
        first: range.end,
        missing: count as usize,
        matches: VecDeque::new(),
    };
    let mut searches = BTreeMap::from_iter(ranges.iter().map(|(at, range)| (at.clone(), search(range))));
    let mut window = i64::from(count);
    loop {
        window = (window * 4).min(MAX_WINDOW_OFFSETS);
        consumer.unassign();
        for (at, search) in searches.iter_mut().filter(|(_, search)| search.missing > 0) {
            let start = (search.unread.end - window).max(search.unread.start);
            consumer.assign_range(at.clone(), start..search.unread.end);
            search.unread.end = start;
        }
        if consumer.is_empty() {
            break;
        }
        while !consumer.at_end() {
            for record in consumer.poll(SHORT_WAIT).await? {
                if selector.select(&record).await?.is_some()
                    && let Some(search) = searches.get_mut(&record.topic_partition())
                {
                    search.add_match(record.offset);
                }
            }
        }
        searches.values_mut().for_each(Search::end_window);
    }
    ranges.iter_mut().for_each(|(at, range)| range.start = searches[at].first);
    Ok(())
}

impl Search {
    fn add_match(&mut self, offset: i64) {
        self.matches.push_back(offset);
        if self.matches.len() > self.missing {
            self.matches.pop_front();
        }
    }

    fn end_window(&mut self) {
        let matches = std::mem::take(&mut self.matches);
        self.first = matches.front().copied().unwrap_or(self.first);
        self.missing -= matches.len();
    }
}
