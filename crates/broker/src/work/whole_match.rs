//! Matches a client's pattern of RE2/J against many names, within the time of its request. Kafka matches it against a
//! whole name, not against a part of it.

use crate::work::{self, Pool, Work};
use ottla_pattern::{Alphabet, Re2Pattern};

/// The greatest product of the bytes of a program and of a name. One match cannot be interrupted.
const MAX_MATCH_COST: usize = 256 << 20;

/// Why a pattern is refused.
#[derive(Debug, thiserror::Error)]
pub(crate) enum PatternError {
    #[error(transparent)]
    Syntax(#[from] ottla_pattern::PatternError),
    #[error("matching the pattern takes too long: use a shorter one, or fewer repetitions")]
    TooSlow,
}

/// The items whose name matches a pattern. The request continues in the pool of patterns.
pub(crate) async fn filter<T>(
    work: &Work,
    pattern: &str,
    items: Vec<T>,
    name: fn(&T) -> &str,
) -> Result<Vec<T>, PatternError> {
    work::move_to(Pool::Patterns).await;
    let mut clock = work.clock();
    let is_ascii = items.iter().all(|item| name(item).is_ascii());
    let alphabet = if is_ascii { Alphabet::Ascii } else { Alphabet::Unicode };
    let mut items = items.into_iter();
    let mut matching = Vec::new();
    loop {
        // The pattern is compiled for each slice, so that requests that wait hold no program.
        let program = clock.prepare(|| Re2Pattern::compile(pattern, alphabet))?;
        while !clock.needs_pause() {
            let Some(item) = items.next() else { return Ok(matching) };
            if clock.is_exhausted()
                || program.program_bytes().saturating_mul(name(&item).len()) > MAX_MATCH_COST
            {
                return Err(PatternError::TooSlow);
            }
            if clock.measure(|| program.matches(name(&item))) {
                matching.push(item);
            }
        }
        drop(program);
        clock.pause().await;
    }
}
