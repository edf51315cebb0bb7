//! Ottla against the recorded verdicts of Apache Kafka. `cargo xtask logins` checks the records.
#![cfg(test)]

mod jaas;
#[cfg(feature = "tls")]
mod mapping_rules;
#[cfg(feature = "tls")]
mod tokens;
