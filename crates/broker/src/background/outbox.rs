//! Relays outbox tables to topics. Each outbox has a task, which starts over from the stored state after any failure.
//!
//! `docs/internals/outbox.md` explains the design.

mod actions;
mod attempt;
mod batches;
mod checkup;
mod cleaner;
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

use crate::context::Context;
use crate::context::outboxes::ActionRequest;
use halt::Halt;
use ottla_core::Shard;
use ottla_core::config::split_outbox_key;
use ottla_outbox::OutboxConfig;
use ottla_outbox::status::{Action, State};
use ottla_types::record::OutboxPhase;
use publisher::Publisher;
use relay::Relay;
use reporter::Reporter;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc::Receiver;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

const FIRST_PAUSE: Duration = Duration::from_millis(100);
const LONGEST_PAUSE: Duration = Duration::from_secs(5);

/// Runs the relays until it is dropped.
pub(super) async fn run(ctx: &Arc<Context>) {
    let mut configs = read_configs(ctx);
    let Ok(started) = ctx.host.peek(|shard, _, _| started_outboxes(shard)).await else { return };
    for name in started {
        let why = format!(
            "the outbox has a position, but this node has no settings for it, and its slot retains WAL. Restore \
             ottla.outbox.{name}.url, or drop the slot and run `ottla outbox delete {name}`"
        );
        configs.entry(name).or_insert(Err(Halt::Pause(State::Unconfigured, why)));
    }
    let mut tasks = JoinSet::new();
    for (name, config) in configs {
        let (live, requests) = ctx.relays.register(&name, config.as_ref().ok().cloned());
        let reporter = Reporter::new(Arc::clone(ctx), name, live);
        let publisher = Publisher::new(reporter.clone());
        reporter.interrupted();
        let serving = inputs::keep_served(reporter.clone());
        tasks.spawn(async move { _ = serving.await });
        match config {
            Ok(config) => tasks.spawn(supervise(Relay::new(config, reporter, publisher), requests)),
            Err(halt) => tasks.spawn(stand_by(halt, reporter, publisher, requests)),
        };
    }
    while tasks.join_next().await.is_some() {}
}

/// The outboxes whose slots belong to this log.
fn started_outboxes(shard: &Shard) -> Vec<String> {
    let has_slot = |phase: OutboxPhase| phase != OutboxPhase::Deleted && !phase.is_held();
    let started = shard.outboxes().iter().filter(|(_, outbox)| has_slot(outbox.state.phase));
    started.map(|(name, _)| name.clone()).collect()
}

fn read_configs(ctx: &Context) -> BTreeMap<String, Result<Arc<OutboxConfig>, Halt>> {
    let settings = &ctx.given_settings;
    let names =
        BTreeSet::from_iter(settings.all_given().keys().filter_map(|key| Some(split_outbox_key(key)?.0)));
    let mut slots = BTreeMap::new();
    let mut read = |name| {
        let config = OutboxConfig::read(name, &|key| settings.value(key))?;
        let url = settings
            .given(&config.key("url"))
            .ok_or_else(|| format!("set {} on every node", config.key("url")))?;
        match slots.insert((url, config.slot.clone()), name) {
            Some(other) => {
                Err(format!("the outbox {other} uses the same slot: change {}", config.key("slot")))
            }
            None => Ok(Arc::new(config)),
        }
    };
    names.into_iter().map(|name| (name.to_owned(), read(name).map_err(Halt::stopped))).collect()
}

async fn supervise(mut relay: Relay, mut requests: Receiver<ActionRequest>) {
    loop {
        let (action, caller) = tokio::select! {
            biased;
            Some(request) = requests.recv() => request,
            () = retry(&mut relay) => return,
        };
        relay.reporter.interrupted();
        let outcome = relay.act(action).await;
        // A caller that is gone needs no reply.
        let _ = caller.send(outcome.map_err(|halt| halt.to_string()));
    }
}

/// Ends only with the host. Even a stopped relay keeps trying, so that it continues once the cause is fixed.
async fn retry(relay: &mut Relay) {
    let mut pause = FIRST_PAUSE;
    loop {
        let commits = relay.publisher.commits;
        let outcome = relay.attempt().await;
        relay.reporter.interrupted();
        let Err(halt) = outcome else { continue };
        // Consumers must not wait for a half-published transaction while the database is away.
        if matches!(halt, Halt::HostGone) || matches!(relay.publisher.reset().await, Err(Halt::HostGone)) {
            return;
        }
        relay.reporter.halted(&halt);
        pause = if relay.publisher.commits > commits { FIRST_PAUSE } else { LONGEST_PAUSE.min(2 * pause) };
        sleep(pause).await;
    }
}

/// Stands in for the relay of an outbox whose settings are wrong or missing.
async fn stand_by(
    halt: Halt,
    reporter: Reporter,
    mut publisher: Publisher,
    mut requests: Receiver<ActionRequest>,
) {
    // The previous leader may have left a transaction open.
    while !matches!(publisher.reset().await, Err(Halt::HostGone)) {
        reporter.halted(&halt);
        let Ok(Some((action, caller))) = timeout(LONGEST_PAUSE, requests.recv()).await else { continue };
        let outcome = match (action, &halt) {
            (Action::Delete, Halt::Pause(State::Unconfigured, _)) => {
                publisher.forget().await.map_err(|why| why.to_string())
            }
            _ => Err(halt.to_string()),
        };
        if outcome.is_ok() {
            requests.close();
            reporter.enter(State::Deleted, None);
        }
        let _ = caller.send(outcome);
        if requests.is_closed() {
            return;
        }
    }
}
