//! The rules of a shard as tests, each named by the rule it proves.

#![expect(clippy::unwrap_used, reason = "a test that finds something else than expected may panic")]

mod clock;
mod compacting;
mod early_acks;
mod ending;
mod idempotence;
mod law;
mod machine;
mod noting;
mod owning;
mod parts;
mod planning;
mod reading;
mod recovery;
mod refusing;
mod retaining;
mod rewinding;
mod rewriting;
mod undeleting;
mod verifying;
mod witness;
mod world;
