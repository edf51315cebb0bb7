//! The parts of a partition as one slice that is cheap to shorten at its front, and that a snapshot can share.

use ottla_types::record::RunPart;
use ottla_types::{debug_check, debug_check_eq};
use std::ops::Range;
use std::sync::Arc;

/// A list of parts. It never holds memory for more than one and a half times as many.
#[derive(Clone, Debug, Default)]
pub(super) struct PartList {
    /// None while the list is empty.
    slots: Option<Arc<Vec<RunPart>>>,
    /// The slots before this one are unused.
    start: usize,
}

impl PartList {
    pub(super) fn as_slice(&self) -> &[RunPart] {
        self.slots.as_ref().map_or(&[], |slots| &slots[self.start..])
    }

    /// Replaces the parts in `range` with `new`, and returns the old ones.
    pub(super) fn replace(&mut self, range: Range<usize>, new: &[RunPart]) -> Vec<RunPart> {
        let old = self.as_slice()[range.clone()].to_vec();
        let len = self.as_slice().len() - old.len() + new.len();
        if self.capacity() > len + len / 2 || !self.replace_in_place(range.clone(), new) {
            let mut slots = Vec::with_capacity(len + len / 4);
            slots.extend_from_slice(&self.as_slice()[..range.start]);
            slots.extend_from_slice(new);
            slots.extend_from_slice(&self.as_slice()[range.end..]);
            *self = PartList { slots: (len > 0).then(|| Arc::new(slots)), start: 0 };
        }
        debug_check_eq!(self.as_slice().len(), len);
        debug_check!(self.capacity() <= len + len / 2);
        old
    }

    /// Moves the parts before the range or those after it, preferably the fewer. False, without any change, if the
    /// slots are shared or too few.
    fn replace_in_place(&mut self, range: Range<usize>, new: &[RunPart]) -> bool {
        if new.is_empty() && (range.start == 0 || range.is_empty()) {
            self.start += range.len();
            return true;
        }
        let Some(slots) = self.slots.as_mut().and_then(Arc::get_mut) else { return false };
        let replaced = self.start + range.start..self.start + range.end;
        if range.start < slots.len() - replaced.end
            && let Some(start) = (self.start + range.len()).checked_sub(new.len())
        {
            slots.copy_within(self.start..replaced.start, start);
            slots[start + range.start..replaced.end].copy_from_slice(new);
            self.start = start;
            return true;
        }
        let fits = slots.len() - range.len() + new.len() <= slots.capacity();
        if fits {
            slots.splice(replaced, new.iter().copied());
        }
        fits
    }

    fn capacity(&self) -> usize {
        self.slots.as_ref().map_or(0, |slots| slots.capacity())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_types::{Millis, Offset};
    use proptest::prelude::*;

    fn parts(runs: Range<u64>) -> Vec<RunPart> {
        let part = |run| RunPart {
            run,
            base_offset: Offset(0),
            last_offset: Offset(0),
            bytes: 1,
            max_timestamp: Millis::NONE,
            appended: Millis::NONE,
            data: 0,
            directory: 0,
            pages: 1,
            clean: false,
            horizon: Millis::NONE,
        };
        runs.map(part).collect()
    }

    proptest! {
        #[test]
        fn it_changes_as_a_vector_does_and_its_clones_do_not(
            changes in prop::collection::vec((0..100_usize, 0..7_usize, 0..7_u64, any::<bool>()), 0..100),
        ) {
            let mut list = PartList::default();
            let mut model = Vec::new();
            for (first, (start, removed, added, is_shared)) in (0..).step_by(10).zip(changes) {
                let shared = is_shared.then(|| (list.clone(), model.clone()));
                let start = start % (model.len() + 1);
                let range = start..model.len().min(start + removed);
                let new = parts(first..first + added);
                let old = list.replace(range.clone(), &new);
                prop_assert_eq!(old, model.splice(range, new).collect::<Vec<_>>());
                prop_assert_eq!(list.as_slice(), &model);
                prop_assert!(shared.is_none_or(|(list, model)| list.as_slice() == model));
            }
        }
    }

    #[test]
    fn retention_merges_and_appends_rarely_move_a_long_list() {
        let mut list = PartList::default();
        list.replace(0..0, &parts(0..100_000));
        let mut moves = 0;
        for _ in 0..50_000 {
            let middle = &raw const list.as_slice()[50_000];
            list.replace(0..1, &[]);
            list.replace(5..7, &parts(0..1));
            list.replace(99_998..99_998, &parts(0..2));
            moves += usize::from(!std::ptr::eq(middle, &list.as_slice()[49_998]));
        }
        assert!(moves <= 4, "{moves}");
    }
}
