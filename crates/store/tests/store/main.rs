//! Tests of the log through its public API, without and with faults.

mod backup;
mod bucket;
mod bulk_reads;
mod common;
mod crash;
mod damage;
mod faults;
mod lagging_readers;
mod log;
mod odd_stores;
mod remnants;
mod run_faults;
mod runs;
mod sync_sizes;
mod takeover;
mod threads;
mod wal;
mod wal_loss;
