//! The commands that send and read records.

pub(crate) mod consume;
pub(crate) mod format;
pub(crate) mod produce;
