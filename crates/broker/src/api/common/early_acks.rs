//! Decides which permit for early acknowledgements a client can earn (T-300).

use crate::context::Context;
use crate::session::{Session, Workaround};
use ottla_core::nodes::REWINDS_LEVEL;
use ottla_core::transactions::EarlyAckTerms;
use ottla_types::record::Permit;

/// The terms for a commit; none if the id is not selected or its client is not known to recover.
pub(crate) fn terms(
    ctx: &Context,
    session: &Session,
    transactional_id: &str,
    is_version_2: bool,
) -> Option<EarlyAckTerms> {
    let early_acks = &ctx.host.settings().early_acks;
    let is_default = !early_acks.selects(transactional_id);
    if is_default
        && !(ctx.role.is_in_cluster()
            && session.needs(Workaround::EarlyAcksByDefault)
            && early_acks.select_streams())
    {
        return None;
    }
    if !ctx.role.is_in_cluster() {
        early_acks.warning.call_once(|| {
            tracing::warn!(
                "ottla.transactions.early.ack.pattern has no effect on a single broker, because no second node can \
                 hold the steps"
            )
        });
        return None;
    }
    if ctx.host.cluster().level() < REWINDS_LEVEL {
        return None;
    }
    let permit = if is_version_2 {
        session.needs(Workaround::EarlyAcksAtVersion2).then_some(Permit::AllSteps)?
    } else if !session.needs(Workaround::EarlyAcksAtVersion1) {
        return None;
    } else if session.needs(Workaround::DurableFirstStep) {
        Permit::AfterFirstStep
    } else {
        Permit::AllStepsAtVersion1
    };
    Some(EarlyAckTerms {
        permit,
        repeats_any_transaction: session.needs(Workaround::KeepPermitWithoutOffsets),
        is_default,
    })
}

/// Whether the setting would speed up a producer that it selects.
pub(crate) fn could_help(ctx: &Context) -> bool {
    ctx.role.is_in_cluster() && ctx.host.cluster().nodes().borrow().len() > 1
}
