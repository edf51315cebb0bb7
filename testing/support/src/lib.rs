//! Helpers that the tests of several crates share.
//!
//! It must not know any other crate of Ottla, so that each of them can use it in its tests.

pub mod allocations;
pub mod relay;
pub mod s3;
pub mod tls_cases;
pub mod verdicts;
