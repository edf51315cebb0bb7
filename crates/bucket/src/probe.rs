//! Checks that a store has every operation and guarantee on which the log depends (C-34). This file has the order of
//! the checks and their limit of time.

mod checks;
mod error;

pub use error::ProbeError;

use crate::bucket::Properties;
use crate::client::Client;
use crate::scratch;
use crate::service::Right;
use checks::Checks;
use std::fmt;
use std::time::Duration;

/// The sizes of the objects in the races, in turn. Each size has at least one race.
const BODY_SIZES: [usize; 2] = [64, 1 << 20];

/// How thoroughly a store is checked.
#[derive(Clone, Copy, Debug)]
pub struct Probe {
    /// The number of races, alternately with 64 bytes and 1 MiB.
    pub rounds: usize,
    /// The number of writers in each race.
    pub writers: u8,
    /// The size of the multipart upload.
    pub upload_bytes: usize,
    /// No step begins later than this. A store that has not had two races by then is refused.
    pub time_limit: Duration,
    /// Whether a store is refused that does not abort uploads. That costs money, but no data.
    pub requires_abort: bool,
    /// Whether this machine's clock must agree with the store's.
    pub checks_clock: bool,
}

/// A step of the probe.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProbeStep {
    /// The first object.
    Create,
    /// Ranges, a missing key, and listings.
    Read,
    /// A delete, after which the key is free.
    Delete,
    /// A multipart upload that is completed.
    Upload,
    /// A multipart upload that is aborted.
    Abort,
    /// A race, counted from 1.
    Race(usize),
}

impl fmt::Display for ProbeStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ProbeStep::Create => f.write_str("creating an object"),
            ProbeStep::Read => f.write_str("reading and listing"),
            ProbeStep::Delete => f.write_str("deleting"),
            ProbeStep::Upload => f.write_str("completing a multipart upload"),
            ProbeStep::Abort => f.write_str("aborting a multipart upload"),
            ProbeStep::Race(number) => write!(f, "race {number}"),
        }
    }
}

/// What is known of a store that has passed.
#[derive(Clone, Debug)]
pub struct ProbeReport {
    /// What its responses have shown.
    pub properties: Properties,
    /// The number of races that began within the time limit.
    pub races: usize,
}

impl Probe {
    /// The probe at each start of a broker.
    pub const SHORT: Probe = Probe {
        rounds: 2,
        writers: 8,
        upload_bytes: 64,
        time_limit: Duration::MAX,
        requires_abort: false,
        checks_clock: true,
    };
    /// The probe of a node that rejoins its cluster. Its clock has passed once, so the store's may be the wrong one.
    pub const REPEATED: Probe = Probe { checks_clock: false, ..Probe::SHORT };
    /// The probe of `ottla bucket probe`. Its upload is as large as the smallest run that is uploaded in parts.
    pub const FULL: Probe = Probe {
        rounds: 20,
        writers: 32,
        upload_bytes: 33 << 20,
        time_limit: Duration::from_secs(45),
        requires_abort: true,
        checks_clock: true,
    };

    /// Writes and deletes objects below `probe/`. The writers use `client` and the `other_endpoints` in turn.
    ///
    /// # Errors
    /// The first check that fails.
    pub fn run(self, client: &Client, other_endpoints: &[Client]) -> Result<Properties, ProbeError> {
        Ok(self.run_with(client, other_endpoints, &mut |_| true)?.properties)
    }

    /// As [`Probe::run`]. `may_begin` is called before each step, and stops the probe by returning false.
    ///
    /// # Errors
    /// The first check that fails, or the probe was stopped. The objects are deleted in either case.
    pub fn run_with(
        self,
        client: &Client,
        other_endpoints: &[Client],
        may_begin: &mut dyn FnMut(ProbeStep) -> bool,
    ) -> Result<ProbeReport, ProbeError> {
        let mut checks = Checks::new(client, other_endpoints);
        let result = self.run_steps(&mut checks, may_begin);
        let deleted = match checks.has_written {
            true => scratch::delete(client, &checks.folder, &checks.keys),
            false => Ok(()),
        };
        if let (Err(_), Err(error)) = (&result, &deleted) {
            tracing::warn!(
                %error,
                folder = checks.folder,
                "the probe's objects will remain until a later probe removes them"
            );
        }
        let races = result?;
        if self.checks_clock {
            // This comes last, when the responses have probably come through all of the store's gateways.
            checks.clock()?;
        }
        deleted.map_err(|error| ProbeError::of(error, "deleting objects", Right::Delete))?;
        Ok(ProbeReport { properties: client.bucket.properties(), races })
    }

    /// Returns the number of races.
    fn run_steps(
        self,
        checks: &mut Checks<'_>,
        may_begin: &mut dyn FnMut(ProbeStep) -> bool,
    ) -> Result<usize, ProbeError> {
        use ProbeStep::{Abort, Create, Delete, Race, Read, Upload};
        let clock = &checks.client.clock;
        let begun = clock.now();
        for step in [Create, Read, Delete, Upload, Abort].into_iter().chain((1..=self.rounds).map(Race)) {
            if !may_begin(step) {
                return Err(ProbeError::Setting("the probe was interrupted".to_owned()));
            }
            let is_late = clock.now() - begun >= self.time_limit;
            match step {
                Race(number) if is_late && number > BODY_SIZES.len() => return Ok(number - 1),
                _ if is_late => {
                    return Err(ProbeError::Setting(format!(
                        "the store is too slow for a log: after {} s the probe had not started {step}; run \
                         it where the broker will run",
                        self.time_limit.as_secs()
                    )));
                }
                Create => checks.create_first()?,
                Read => checks.read_and_list()?,
                Delete => checks.delete()?,
                Upload => checks.upload(self.upload_bytes)?,
                Abort if self.requires_abort => checks.abort()?,
                Abort => checks.abort().unwrap_or_else(
                    |error| tracing::warn!(%error, "the parts of failed uploads will remain in the bucket"),
                ),
                Race(number) => {
                    checks.race(number, self.writers, BODY_SIZES[(number - 1) % BODY_SIZES.len()])?
                }
            }
            // A lifecycle rule may match only objects of some sizes.
            checks.settings()?;
        }
        Ok(self.rounds)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clock::Clock;
    use crate::memory::{Flaw, MemoryBucket};
    use bytes::Bytes;

    #[test]
    fn c_34_a_good_store_passes_and_keeps_no_object() {
        let bucket = MemoryBucket::new(1);
        Probe::SHORT.run(&bucket.client(), &[bucket.client()]).unwrap();
        assert!(bucket.with_objects(|objects| objects.is_empty()));
    }

    #[test]
    fn c_34_a_create_that_takes_effect_late_does_not_fail_a_good_store() {
        let bucket = MemoryBucket::new(1);
        let store = bucket.clone();
        let connection = bucket.connect(move |key| {
            // The first body is there again whenever the probe uses its first key after the deletion.
            if key.ends_with("deleted-0") {
                store.with_objects(|objects| objects.insert(key.to_owned(), Bytes::from_static(b"1")));
            }
        });
        Probe::SHORT.run(&connection.client(), &[]).unwrap();
        assert!(bucket.with_objects(|objects| objects.is_empty()));
    }

    #[test]
    fn c_21_c_34_c_36_each_flaw_is_named() {
        for (flaw, text) in [
            (Flaw::IgnoresCondition, "replaced an object"),
            (Flaw::StaleListing, "not listed"),
            (Flaw::IgnoresOffset, "range"),
            (Flaw::IgnoresDeletes, "deleted key"),
            (Flaw::ExpiresObjects, "lifecycle"),
            (Flaw::WrongClock, "clock"),
        ] {
            let bucket = MemoryBucket::new(1);
            bucket.set_flaw(flaw);
            let error = Probe::SHORT.run(&bucket.client(), &[]).unwrap_err().to_string();
            assert!(error.contains(text), "{flaw:?}: {error}");
        }
    }

    #[test]
    fn c_34_endpoints_that_decide_separately_are_refused() {
        let error =
            Probe::SHORT.run(&MemoryBucket::new(1).client(), &[MemoryBucket::new(2).client()]).unwrap_err();
        assert!(error.to_string().starts_with("2 concurrent creates"), "{error}");
    }

    #[test]
    fn the_races_on_a_slow_store_end_at_the_time_limit() {
        let bucket = MemoryBucket::new(1);
        let clock = bucket.clone();
        // Each request takes 200 ms, so a race of 32 writers takes 6.6 s.
        let slow = bucket.connect(move |_| clock.sleep(Duration::from_millis(100)));
        let report = Probe::FULL.run_with(&slow.client(), &[], &mut |_| true).unwrap();
        assert!((2..10).contains(&report.races), "{report:?}");
        assert!(bucket.with_objects(|objects| objects.is_empty()));
    }

    #[test]
    fn a_store_too_slow_for_two_races_is_refused() {
        let bucket = MemoryBucket::new(1);
        let clock = bucket.clone();
        let slow = bucket.connect(move |_| clock.sleep(Duration::from_secs(2)));
        let error = Probe::FULL.run(&slow.client(), &[]).unwrap_err().to_string();
        assert!(error.contains("too slow"), "{error}");
        assert!(bucket.with_objects(|objects| objects.is_empty()));
    }

    #[test]
    fn a_probe_that_is_stopped_at_any_step_keeps_no_object() {
        for steps in 0..7 {
            let bucket = MemoryBucket::new(1);
            let mut remaining = 0..steps;
            let result = Probe::SHORT.run_with(&bucket.client(), &[], &mut |_| remaining.next().is_some());
            assert!(result.unwrap_err().to_string().contains("interrupted"));
            assert!(bucket.with_objects(|objects| objects.is_empty()));
        }
    }

    #[test]
    fn only_old_objects_of_other_probes_are_deleted() {
        let bucket = MemoryBucket::new(1);
        let running = format!("{}0", scratch::new_folder());
        let keys = ["log/1", "probe/1000000000-00000000000000ff/0", &running];
        bucket.with_objects(|objects| objects.extend(keys.map(|key| (key.to_owned(), Bytes::new()))));
        Probe::SHORT.run(&bucket.client(), &[]).unwrap();
        assert_eq!(
            bucket.with_objects(|objects| Vec::from_iter(objects.keys().cloned())),
            ["log/1", &running]
        );
    }

    #[test]
    fn an_undeletable_object_of_another_probe_does_not_fail_this_one() {
        let bucket = MemoryBucket::new(1);
        let key = "probe/1000000000-00000000000000ff/0".to_owned();
        bucket.with_objects(|objects| objects.insert(key.clone(), Bytes::new()));
        bucket.set_held(vec![key]);
        Probe::SHORT.run(&bucket.client(), &[]).unwrap();
        assert_eq!(bucket.with_objects(|objects| objects.len()), 1);
    }

    #[test]
    fn c_21_the_clock_of_the_store_keeps_no_node_from_rejoining() {
        let bucket = MemoryBucket::new(1);
        bucket.set_flaw(Flaw::WrongClock);
        assert!(Probe::SHORT.run(&bucket.client(), &[]).is_err());
        assert!(Probe::REPEATED.run(&bucket.client(), &[]).is_ok());
    }
}
