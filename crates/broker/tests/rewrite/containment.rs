//! A damaged run or a job that panics holds up nothing else.

use crate::rewrite::compaction::{create_compacted, records};
use crate::rewrite::erasure::values_in_files;
use crate::rewrite::world::{World, at, options};
use ottla_broker::host::drive;
use ottla_store::testing::FaultMedium;
use ottla_store::{Medium, MediumFile};
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

const DELETED: u8 = 201;

#[test]
fn a_damaged_run_is_quarantined_and_all_other_work_continues() {
    for place in ["batch", "directory", "header"] {
        let mut world = World::new(&[("ottla.tail.max.batches", "40"), ("ottla.runs.max", "32")]);
        world.create(1, &[]);
        while world.driven.shard().partitions().runs().count() < 3 {
            world.produce(1, 500).unwrap();
        }
        let part = world.driven.shard().partitions().get(at(1)).unwrap().parts()[1];
        let offset = match place {
            "batch" => part.data + 200,
            "directory" => part.directory + 8,
            _ => 20,
        };
        world.run(2);
        world.medium.damage(&world.files("run-")[1].0, offset as usize, b"xyz");
        world.restart(false);
        create_compacted(&mut world, 2, "1");
        world.create(DELETED, &[]);
        for _ in 0..150 {
            world.produce(1, 500).unwrap();
            world.put(2, 0, Some(10), None);
            world.produce(DELETED, 100).unwrap();
        }
        world.delete(DELETED);
        world.run(90);
        let metrics = world.driven.host().metrics();
        assert_eq!(metrics.maintenance.quarantined(), [part.run], "{place}");
        assert_eq!((metrics.rewrites_failed.get(), metrics.waited.get()), (0, 0), "{place}");
        assert_eq!((records(&world, 2).len(), values_in_files(&world, DELETED)), (1, vec![]), "{place}");
        let parts = world.driven.shard().partitions().get(at(1)).unwrap().parts();
        assert!(parts.contains(&part) && parts.len() < 12, "{place}: {} parts", parts.len());
        world.delete_before(1, part.last_offset.0 + 1);
        world.run(5);
        assert_eq!(world.driven.host().metrics().maintenance.quarantined(), [0; 0], "{place}");
        world.expected.remove(&at(2));
        world.check();
    }
}

/// Panics when the first run is about to be published.
struct PanickingMedium {
    inner: FaultMedium,
    has_panicked: AtomicBool,
}

impl Medium for PanickingMedium {
    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        assert!(!to.starts_with("run-") || self.has_panicked.swap(true, Relaxed), "a bug in a job");
        self.inner.rename(from, to)
    }
    fn list(&self) -> io::Result<Vec<String>> {
        self.inner.list()
    }
    fn open(&self, name: &str) -> io::Result<Arc<dyn MediumFile>> {
        self.inner.open(name)
    }
    fn create(&self, name: &str) -> io::Result<Arc<dyn MediumFile>> {
        self.inner.create(name)
    }
    fn remove(&self, name: &str) -> io::Result<()> {
        self.inner.remove(name)
    }
    fn sync_names(&self) -> io::Result<()> {
        self.inner.sync_names()
    }
    fn free_space(&self) -> io::Result<u64> {
        self.inner.free_space()
    }
    fn describe(&self) -> String {
        self.inner.describe()
    }
}

#[test]
fn a_job_that_panics_is_counted_and_retried() {
    let mut world = World::new(&[]);
    world.medium = world.medium.restart();
    let medium = PanickingMedium { inner: world.medium.clone(), has_panicked: AtomicBool::new(false) };
    world.driven = drive(Arc::new(medium), options(&world.more), world.now).unwrap();
    world.create(1, &[]);
    for _ in 0..200 {
        world.produce(1, 3000).unwrap();
    }
    world.run(10);
    assert_eq!(world.driven.host().metrics().rewrites_failed.get(), 1);
    assert_eq!(world.files("run-").len(), world.driven.shard().partitions().runs().count());
    world.check();
}

#[test]
fn a_run_above_the_maximum_size_is_read_whole_and_reclaimed_in_slices() {
    let mut world = World::new(&[("ottla.runs.max", "2")]);
    (1..=20).for_each(|topic| world.create(topic, &[]));
    for number in 0..200 {
        world.produce(number % 20 + 1, 5000).unwrap();
    }
    world.run(10);
    let largest = |world: &World| world.driven.shard().partitions().runs().map(|(_, live)| live.bytes).max();
    assert!(largest(&world) > Some(800_000));
    world.more.insert("ottla.run.max.bytes".to_owned(), "100000".to_owned());
    world.more.insert("ottla.runs.max".to_owned(), "1000".to_owned());
    world.restart(true);
    world.check();
    (1..=12).for_each(|topic| world.delete(topic));
    world.run(60);
    assert!(largest(&world) <= Some(100_000));
    world.check();
}
