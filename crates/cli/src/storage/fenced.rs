//! Tells the user which clients a recovery interrupts.

use crate::output::out::counted;
use ottla_core::FencedClients;

/// For a recovery that has fenced the clients itself.
pub(crate) fn report(fenced: &FencedClients) -> String {
    let (transactions, groups) = counts(fenced);
    format!("aborted {transactions}, made {groups} rejoin, and skipped producer ids and schema ids")
}

/// For a copy on which the first broker will do so.
pub(crate) fn forecast(fenced: &FencedClients) -> String {
    let (transactions, groups) = counts(fenced);
    format!(
        "the first start will abort {transactions}, make {groups} rejoin, and skip producer ids and schema ids"
    )
}

fn counts(fenced: &FencedClients) -> (String, String) {
    (counted(fenced.aborted.len(), "open transaction"), counted(fenced.groups.len(), "group"))
}
