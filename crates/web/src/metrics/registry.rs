//! The size of the schema registry. Its memory is a part of `ottla_state_bytes`.

use super::MetricsEncoder;
use ottla_broker::registry::RegistryCounts;
use std::fmt;

pub(super) fn write(counts: RegistryCounts, encoder: &mut MetricsEncoder<'_>) -> fmt::Result {
    encoder.gauge(
        "ottla_registry_subjects",
        "Subjects with at least one version that is not deleted",
        counts.subjects,
    )?;
    encoder.gauge("ottla_registry_versions", "Subject versions that are not deleted", counts.versions)?;
    encoder.gauge("ottla_registry_schemas", "Resolvable schema ids across all contexts", counts.schemas)
}
