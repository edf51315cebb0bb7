//! Divides freeing into steps, and decides how long to pause between them.
//!
//! A file system that discards freed blocks keeps the device busy for about a second per gigabyte, and the log's syncs
//! queue behind that. Retention releases many gigabytes at once, so without pauses producers fall behind for seconds.
//!
//! Only the steps during which the log was slow count here. A step can also take long without harm: a file with many
//! holes is freed in many small requests, between which the log gets its turn.

use std::ops::Range;
use std::time::{Duration, Instant};

/// The most bytes that one step frees. A sync that is queued behind a step waits for all of it.
pub(super) const FREEING_STEP: u64 = 8 << 20;
/// At first, freeing gets a third of the time in which the log is slow.
const PAUSE_FACTOR: u32 = 2;
/// Quicker steps are added up until they have taken this long.
const MIN_WORK: Duration = Duration::from_millis(10);
/// A step that begins later than this after the previous one starts a new burst.
const BURST_GAP: Duration = Duration::from_millis(250);
/// A long burst means that freeing is falling behind, so its pauses halve at this interval. Ending them all at once
/// would hand the device to the whole backlog.
const HALVING_TIME: Duration = Duration::from_secs(30);

/// Splits a range at the multiples of [`FREEING_STEP`]. A block would not be freed if two steps shared it.
pub(super) fn freeing_steps(range: &Range<u64>) -> impl Iterator<Item = Range<u64>> {
    let indexes = range.start / FREEING_STEP..range.end.div_ceil(FREEING_STEP);
    indexes.map(|index| range.start.max(index * FREEING_STEP)..range.end.min((index + 1) * FREEING_STEP))
}

#[derive(Debug, Default)]
pub(super) struct FreeingPace {
    burst: Option<Burst>,
}

/// Steps that closely follow each other.
#[derive(Debug)]
struct Burst {
    begun: Instant,
    /// When the pause after the last step ends.
    resumes: Instant,
    /// The duration of the steps since the last pause.
    work: Duration,
}

impl FreeingPace {
    /// Notes a step during which the log was slow, and returns when the next one may begin.
    pub(super) fn resume_time(&mut self, begun: Instant, ended: Instant) -> Instant {
        let mut burst = match self.burst.take() {
            Some(burst) if begun <= burst.resumes + BURST_GAP => burst,
            _ => Burst { begun, resumes: begun, work: Duration::ZERO },
        };
        burst.work += ended - begun;
        burst.resumes = ended;
        if burst.work >= MIN_WORK {
            let halvings = (ended - burst.begun).as_secs() / HALVING_TIME.as_secs();
            let pause = std::mem::take(&mut burst.work) * PAUSE_FACTOR / (1 << halvings.min(31));
            burst.resumes += pause;
        }
        self.burst.insert(burst).resumes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The pause after each step, which is given as the idle time before it and its duration. All in milliseconds.
    fn pauses<const N: usize>(steps: [(u64, u64); N]) -> [u128; N] {
        let mut pace = FreeingPace::default();
        let mut now = Instant::now();
        steps.map(|(idle, duration)| {
            let begun = now + Duration::from_millis(idle);
            let ended = begun + Duration::from_millis(duration);
            now = pace.resume_time(begun, ended);
            (now - ended).as_millis()
        })
    }

    #[test]
    fn steps_cover_a_range_and_meet_at_block_boundaries() {
        const STEP: u64 = FREEING_STEP;
        let steps =
            |range: Range<u64>| Vec::from_iter(freeing_steps(&range).map(|step| (step.start, step.end)));
        assert_eq!(steps(5..9), [(5, 9)]);
        assert_eq!(steps(STEP..2 * STEP), [(STEP, 2 * STEP)]);
        assert_eq!(steps(5..2 * STEP + 1), [(5, STEP), (STEP, 2 * STEP), (2 * STEP, 2 * STEP + 1)]);
    }

    #[test]
    fn a_slow_step_is_followed_by_twice_its_time() {
        assert_eq!(pauses([(0, 400), (0, 30)]), [800, 60]);
    }

    #[test]
    fn quick_steps_add_up_only_within_a_burst() {
        assert_eq!(pauses([(0, 4); 4]), [0, 0, 24, 0]);
        assert_eq!(pauses([(1000, 4); 4]), [0; 4]);
    }

    #[test]
    fn the_pauses_of_a_long_burst_shrink_until_it_has_caught_up() {
        let steps = [(0, 8000), (0, 4000), (0, 8000), (0, 8000), (0, 8000), (0, 16_000), (1000, 100)];
        assert_eq!(pauses(steps), [16_000, 8000, 8000, 4000, 4000, 4000, 200]);
    }
}
