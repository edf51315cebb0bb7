//! Relays outbox tables to topics. Each outbox has a task, which starts over from the stored state after any failure.
//! This file starts and ends those tasks as the outboxes are created, altered and deleted.
//!
//! `docs/internals/outbox.md` explains the design.

mod actions;
mod attempt;
mod batches;
mod checkup;
mod cleaner;
mod declarations;
mod encoding;
mod halt;
mod inputs;
mod leftovers;
mod offsets;
mod publisher;
mod pump;
mod relay;
mod reporter;
mod slot;
mod supervisor;

use crate::context::Context;
use crate::host::HostError;
use declarations::Declaration;
use reporter::Reporter;
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::task::{AbortHandle, JoinSet};

/// Runs the relays until it is dropped, or until the host ends.
pub(super) async fn run(ctx: &Arc<Context>) {
    let Some(mut requests) = ctx.relays.take_change_requests() else { return };
    let mut tasks = Tasks { ctx, running: BTreeMap::new(), set: JoinSet::new() };
    while tasks.update().await.is_ok() {
        ctx.relays.note_start();
        tokio::select! {
            biased;
            Some(_) = tasks.set.join_next() => {}
            request = requests.recv() => {
                let Some((change, caller)) = request else { return };
                let name = change.name.clone();
                let outcome = declarations::change(ctx, change).await;
                if outcome == Ok(true) {
                    tasks.stop(&name).await;
                    // The caller expects to find the new relay. The loop notices a host that has ended.
                    let _ = tasks.update().await;
                }
                // A caller that is gone needs no reply.
                let _ = caller.send(outcome.map(drop));
            }
        }
    }
}

struct Tasks<'a> {
    ctx: &'a Arc<Context>,
    running: BTreeMap<String, (AbortHandle, Reporter)>,
    set: JoinSet<()>,
}

impl Tasks<'_> {
    /// Gives each outbox a task, and removes the traces of those that were deleted.
    async fn update(&mut self) -> Result<(), HostError> {
        let declared = declarations::all(self.ctx).await?;
        let is_gone = |name: &&String| !declared.iter().any(|(known, _)| known == *name);
        for name in Vec::from_iter(self.running.keys().filter(is_gone).cloned()) {
            self.stop(&name).await;
        }
        for (name, declaration) in declared {
            if !self.running.contains_key(&name) {
                self.start(name, &declaration);
            }
        }
        Ok(())
    }

    fn start(&mut self, name: String, declaration: &Declaration) {
        let config = declaration.read(self.ctx, &name).map(Arc::new);
        let (live, requests) = self.ctx.relays.register(&name, config.as_ref().ok().cloned());
        let reporter = Reporter::new(Arc::clone(self.ctx), name.clone(), live);
        reporter.update(|status| declaration.describe(status));
        let task = self.set.spawn(supervisor::run(config, reporter.clone(), requests));
        self.running.insert(name, (task, reporter));
    }

    /// A relay may end at any point, as it does in a crash. Its successor aborts what it has left open.
    async fn stop(&mut self, name: &str) {
        let Some((task, reporter)) = self.running.remove(name) else { return };
        task.abort();
        while !task.is_finished() && self.set.join_next().await.is_some() {}
        reporter.resolve_findings();
        self.ctx.relays.remove(name);
    }
}
