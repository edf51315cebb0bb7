//! The changes of all kinds, and their order.

use super::acls::AclPlan;
use super::diff::{Diff, Kind};
use super::files::Declarations;
use super::outboxes::OutboxPlan;
use super::quotas::QuotaPlan;
use super::registry::Registry;
use super::schemas::SchemaPlan;
use super::target::Target;
use super::topics::TopicPlan;
use super::users::UserPlan;
use crate::failure::Failure;

pub(super) struct Plan<'a> {
    target: &'a Target,
    cluster_id: String,
    topics: TopicPlan,
    users: UserPlan,
    acls: AclPlan,
    quotas: QuotaPlan,
    schemas: Option<(Registry<'a>, SchemaPlan<'a>)>,
    outboxes: OutboxPlan,
}

impl<'a> Plan<'a> {
    /// Compares, and has the broker validate what it can. It changes nothing. A kind without a section is not even
    /// read, so a team's file needs no rights beyond what it declares.
    pub(super) async fn new(
        target: &'a Target,
        registry: Option<Registry<'a>>,
        declarations: &'a Declarations,
        diff: &mut Diff,
    ) -> Result<Plan<'a>, Failure> {
        let metadata = target.metadata().await?;
        let mut plan = Plan {
            target,
            cluster_id: metadata.cluster_id.as_deref().unwrap_or_default().to_owned(),
            topics: TopicPlan::default(),
            users: UserPlan::default(),
            acls: AclPlan::default(),
            quotas: QuotaPlan::default(),
            schemas: None,
            outboxes: OutboxPlan::default(),
        };
        let has = |kind| declarations.sections.contains(&kind);
        if has(Kind::Topics) {
            plan.topics = TopicPlan::new(target, &metadata, &declarations.topics, diff).await?;
        }
        if has(Kind::Users) {
            plan.users = UserPlan::new(target, &declarations.users, diff).await?;
        }
        if has(Kind::Acls) {
            plan.acls = AclPlan::new(target, &declarations.acls, diff).await?;
        }
        if has(Kind::Quotas) {
            plan.quotas = QuotaPlan::new(target, &declarations.quotas, diff).await?;
        }
        if let Some(registry) = registry.filter(|_| has(Kind::Schemas)) {
            let schemas = SchemaPlan::new(&registry, &declarations.schemas, diff).await?;
            plan.schemas = Some((registry, schemas));
        }
        if has(Kind::Outboxes) {
            plan.outboxes = OutboxPlan::new(target, &declarations.outboxes, diff).await?;
        }
        Ok(plan)
    }

    pub(super) async fn execute(&self) -> Result<(), Failure> {
        let target = self.target;
        // Schemas come first, because some of them could not be checked.
        if let Some((registry, schemas)) = &self.schemas {
            schemas.create_and_update(registry).await?;
        }
        self.topics.create_and_update(target).await?;
        self.quotas.execute(target).await?;
        self.acls.create(target).await?;
        // A relay would create the topics that it misses, with the broker's defaults.
        self.outboxes.remove(target).await?;
        self.outboxes.create_and_update(target).await?;
        self.topics.remove(target).await?;
        if let Some((registry, schemas)) = &self.schemas {
            schemas.remove(registry).await?;
        }
        // These can take away the run's own rights, or its session.
        self.users.remove(target).await?;
        self.acls.remove(target).await?;
        self.users.create_and_update(target, &self.cluster_id).await
    }
}
