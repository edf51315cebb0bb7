//! Background work leaves little in the page cache for one sync, because the log's own syncs would wait for it.

use crate::common::{open, quiet};
use crate::runs::{mixed, write};
use ottla_store::Runs;
use ottla_store::testing::FaultMedium;
use ottla_types::record::{GroupDeleted, GroupRecord, LogRecord};

#[test]
fn a_large_snapshot_is_synced_in_steps() {
    let medium = FaultMedium::new(1);
    let log = open(&medium, quiet()).unwrap().0.log;
    let row = LogRecord::Groups(GroupRecord::Deleted(GroupDeleted { group_id: "g".repeat(10_000) }));
    log.snapshotter().write(log.end(), &mut std::iter::repeat_n(row, 1300)).unwrap();
    let largest = medium.take_largest_sync().bytes;
    assert!((3 << 20..6 << 20).contains(&largest), "{largest} bytes");
}

#[test]
fn each_hole_in_a_run_is_synced_by_itself() {
    let medium = FaultMedium::new(1);
    let mut log = open(&medium, quiet()).unwrap().0.log;
    let parts = write(&log.runs(), 1, &vec![mixed(20, 9000); 6]).unwrap();
    log.drive();
    medium.take_largest_sync();
    for part in parts.iter().step_by(2) {
        log.runs().punch(1, Runs::extent(part));
    }
    log.drive();
    assert_eq!(medium.take_largest_sync().ranges, 1);
}
