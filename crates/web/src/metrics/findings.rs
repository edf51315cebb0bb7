//! The number of current findings about applications.

use super::MetricsEncoder;
use ottla_doctor::{Code, Finding, Severity};
use std::fmt;

/// Every series exists from the start, so that an alert sees the first finding as a rise.
pub(super) fn write(findings: &[Finding], encoder: &mut MetricsEncoder<'_>) -> fmt::Result {
    let row = |code: Code, severity: Severity| {
        let count =
            findings.iter().filter(|finding| finding.code == code && finding.severity == severity).count();
        (vec![("code", code.name().into()), ("severity", severity.name().into())], count as i64)
    };
    encoder.gauges(
        "ottla_findings",
        "Transaction and offset mistakes detected in applications in the last hour",
        Code::ALL.iter().flat_map(|code| [row(*code, Severity::Warning), row(*code, Severity::Note)]),
    )
}
