//! The commands for data folders and buckets.

pub(crate) mod backup;
pub(crate) mod bucket;
mod copy;
pub(crate) mod cost;
pub(crate) mod fenced;
pub(crate) mod history;
pub(crate) mod log;
pub(crate) mod promote;
pub(crate) mod restore;
mod source;
pub(crate) mod wal;
