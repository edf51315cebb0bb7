//! What commands print: results on standard output, remarks and progress on standard error.

pub(crate) mod advice;
pub(crate) mod out;
pub(crate) mod pretty;
pub(crate) mod progress;
pub(crate) mod terminal;
