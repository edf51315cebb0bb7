//! `ottla serve --apply`: applies the files before the node accepts clients. It removes nothing.

use super::diff::Diff;
use super::files::Declarations;
use super::grants_topic;
use super::plan::Plan;
use super::registry::Registry;
use super::target::Target;
use crate::failure::Failure;
use ottla_broker::{Context, LocalUser, NodeHealth};
use ottla_node::{BadConfig, Broker, Config, Preparation, StartError};
use std::sync::Arc;

/// Starts a broker, and applies the files that its configuration names.
pub(crate) fn start(config: &Config, health: NodeHealth) -> Result<Broker, StartError> {
    let Some(path) = &config.apply else { return Broker::start_prepared(config, None, health) };
    let refusal = |failure: Failure| BadConfig::new("--apply", failure.to_string());
    let declarations = Arc::new(Declarations::read(std::slice::from_ref(path)).map_err(refusal)?);
    let preparation: &Preparation = &move |context| {
        let declarations = Arc::clone(&declarations);
        Box::pin(async move { apply(&context, &declarations).await.map_err(refusal) })
    };
    Broker::start_prepared(config, Some(preparation), health)
}

async fn apply(context: &Arc<Context>, declarations: &Declarations) -> Result<(), Failure> {
    let user = LocalUser::startup(context);
    let registry = ottla_broker::registry::Registry::new(context).used_by(Some(user.author()));
    let target = Target::Node(user);
    let mut diff = Diff::at_startup(grants_topic::load(context).await?);
    Plan::new(&target, Some(Registry::Node(registry)), declarations, &mut diff).await?.execute().await?;
    if let Some(grants) = &diff.grants {
        grants_topic::store(grants, &target).await?;
    }
    diff.notes.iter().for_each(|note| tracing::warn!("{note}"));
    diff.changes.iter().for_each(|change| tracing::info!(change = change.to_string(), "applied"));
    Ok(())
}
