//! How an import shows what it is doing.

/// Receives the number of bytes of each step. Dropping it ends the bar.
pub type ProgressBar = Box<dyn Fn(u64)>;

/// Functions of the caller.
#[derive(Clone, Copy, Debug)]
pub struct Output {
    /// Shows one sentence.
    pub say: fn(&str),
    /// Begins a bar with a verb and a total in bytes. None if bars cannot be shown.
    pub bar: fn(&str, u64) -> Option<ProgressBar>,
}
