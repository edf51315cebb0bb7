//! The audit log: decisions of the authorizer, failed logins, changes of settings, and changes that destroy data or
//! progress (S-400, S-401).
//!
//! Each is a `tracing` event with the target [`AUDIT_TARGET`]. Denials, failures and changes have the level INFO,
//! allowed operations DEBUG, and probes TRACE. No event has a secret.

use super::caller::Caller;
use crate::observe::log_limit::LogLimit;
use crate::observe::loggers::AUDIT_TARGET;
use ottla_core::acls::Access;
use ottla_wire::ApiKey;
use siphasher::sip::SipHasher13;
use std::collections::BTreeMap;
use std::fmt::Display;
use std::hash::{Hash, Hasher};
use std::time::Instant;
use tracing::Level;

/// The number of rate limits. Events are spread over them by a hash, so that a flood of one event hides few others.
const LIMITS: usize = 256;
/// Bytes that are logged of a name that a client chose.
const MAX_NAME_BYTES: usize = 256;
/// The most partitions in one event.
const MAX_PARTITIONS: usize = 100;

/// Writes an event with the fields that describe the connection.
macro_rules! audit {
    ($level:expr, $caller:expr, $($fields:tt)*) => {
        tracing::event!(
            target: AUDIT_TARGET, $level,
            principal = &*$caller.principal, host = %$caller.host, listener = &*$caller.listener,
            $($fields)*
        )
    };
}

/// A decision of the authorizer.
pub(crate) struct DecisionEvent<'a> {
    pub(crate) access: Access<'a>,
    /// The API and version of the request.
    pub(crate) api: Option<(ApiKey, i16)>,
    pub(crate) is_allowed: bool,
    /// The check filters a list or fills in authorized operations: the client did not attempt the operation.
    pub(crate) is_probe: bool,
}

/// Writes the events that any client can cause, within rate limits.
#[derive(Debug)]
pub(crate) struct AuditLog([LogLimit; LIMITS]);

impl Default for AuditLog {
    fn default() -> AuditLog {
        AuditLog(std::array::from_fn(|_| LogLimit::default()))
    }
}

impl AuditLog {
    /// Logs a decision. `rule` names what decided, and is called only if the event is written.
    pub(crate) fn decision(&self, caller: &Caller, event: &DecisionEvent<'_>, rule: impl Fn() -> String) {
        let Access { principal, operation, resource_type, resource_name, .. } = event.access;
        macro_rules! write_at {
            ($level:expr, $suppressed:expr) => {
                audit!(
                    $level, caller, %operation, %resource_type, resource = truncate(resource_name),
                    api = event.api.map(|(key, _)| key.name()), version = event.api.map(|(_, version)| version),
                    rule = rule(), suppressed = $suppressed,
                    "{}", if event.is_allowed { "allowed" } else { "denied" }
                )
            };
        }
        if event.is_probe {
            write_at!(Level::TRACE, 0);
        } else if event.is_allowed {
            write_at!(Level::DEBUG, 0);
        } else if let Some(suppressed) = self.admit((principal, operation.number(), resource_name)) {
            write_at!(Level::INFO, suppressed);
        }
    }

    /// Logs a failed login. `user` is the name that the client claimed.
    pub(crate) fn login_failure(&self, caller: &Caller, mechanism: &str, user: &str, reason: &str) {
        if let Some(suppressed) = self.admit((caller.host, user)) {
            audit!(Level::INFO, caller, mechanism, user = truncate(user), reason, suppressed, "login failed");
        }
    }

    fn admit(&self, key: impl Hash) -> Option<u64> {
        let mut hasher = SipHasher13::new();
        key.hash(&mut hasher);
        self.0[hasher.finish() as usize % LIMITS].admit(Instant::now())
    }
}

/// Logs a change that a client has made. Call it when the change is durable.
pub(crate) fn change(caller: &Caller, what: &'static str, subject: impl Display) {
    audit!(Level::INFO, caller, subject = subject.to_string(), "{what}");
}

/// Logs a change of partitions of one topic, if there are any. `subject` is the group or the producer that it belongs
/// to, or the topic. Each partition has a text that says how it has changed. Call it when the change is durable.
pub(crate) fn partition_changes(
    caller: &Caller,
    what: &'static str,
    subject: &str,
    topic: &str,
    partitions: impl Iterator<Item = (i32, String)>,
) {
    // A request may name a partition many times.
    let distinct: BTreeMap<i32, String> = partitions.collect();
    let texts: Vec<String> =
        distinct.iter().map(|(number, how)| format!("{number} {how}").trim_end().into()).collect();
    for chunk in texts.chunks(MAX_PARTITIONS) {
        audit!(
            Level::INFO,
            caller,
            subject = truncate(subject),
            topic,
            partitions = chunk.join(", "),
            "{what}"
        );
    }
}

/// The part of a name that is logged.
pub(crate) fn truncate(name: &str) -> &str {
    &name[..name.floor_char_boundary(MAX_NAME_BYTES)]
}
