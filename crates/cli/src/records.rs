//! The commands that send and read records.

pub(crate) mod consume;
pub(crate) mod erase;
mod filter;
pub(crate) mod format;
pub(crate) mod produce;
pub(crate) mod range_reader;
pub(crate) mod redrive;
mod selector;
