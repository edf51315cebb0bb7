//! The replication factor that follows from an assignment of replicas. It decides only what Metadata lists.

use crate::context::{Context, Role};
use crate::host::HostError;
use ottla_core::catalog::{AlterConfigs, ConfigChange, ConfigTarget};
use ottla_wire::Text;

/// Stores the replication factors that manual assignments give to topics. One that was deleted meanwhile needs none.
pub(crate) async fn declare_replicas(ctx: &Context, topics: Vec<(&Text, usize)>) -> Result<(), HostError> {
    if topics.is_empty() || matches!(ctx.role, Role::Single) {
        return Ok(());
    }
    let change = |(name, count): (&Text, usize)| ConfigChange {
        target: ConfigTarget::Replicas(String::from(name), i16::try_from(count).unwrap_or(i16::MAX)),
        replace: false,
        ops: Vec::new(),
    };
    let changes = topics.into_iter().map(change).collect();
    ctx.host.submit(AlterConfigs { changes, validate_only: false }).await.map(drop)
}
