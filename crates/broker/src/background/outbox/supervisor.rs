//! The task of one outbox: it repeats the relay's attempts, and interrupts them for an operator's actions.

use super::halt::Halt;
use super::inputs;
use super::publisher::Publisher;
use super::relay::Relay;
use super::reporter::Reporter;
use crate::context::outboxes::ActionRequest;
use ottla_outbox::OutboxConfig;
use ottla_outbox::status::{Action, State};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc::Receiver;
use tokio::time::{sleep, timeout};

const FIRST_PAUSE: Duration = Duration::from_millis(100);
const LONGEST_PAUSE: Duration = Duration::from_secs(5);

/// Ends with the host, or once the outbox is deleted and has no startup settings.
pub(super) async fn run(
    config: Result<Arc<OutboxConfig>, Halt>,
    reporter: Reporter,
    requests: Receiver<ActionRequest>,
) {
    reporter.interrupted();
    let publisher = Publisher::new(reporter.clone());
    let serving = inputs::keep_served(reporter.clone());
    let relaying = async {
        match config {
            Ok(config) => supervise(Relay::new(config, reporter, publisher), requests).await,
            Err(halt) => stand_by(halt, reporter, publisher, requests).await,
        }
    };
    tokio::select! {
        biased;
        () = relaying => {}
        _ = serving => {}
    }
}

async fn supervise(mut relay: Relay, mut requests: Receiver<ActionRequest>) {
    while !requests.is_closed() {
        let (action, caller) = tokio::select! {
            biased;
            Some(request) = requests.recv() => request,
            () = retry(&mut relay) => return,
        };
        relay.reporter.interrupted();
        let outcome = relay.act(action).await;
        if relay.config.is_created && matches!(action, Action::Delete | Action::Forget) && outcome.is_ok() {
            requests.close();
        }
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
    let is_unconfigured = matches!(halt, Halt::Pause(State::Unconfigured, _));
    let has_startup_settings = !is_unconfigured && !reporter.update(|status| status.is_created);
    // The previous leader may have left a transaction open.
    while !requests.is_closed() && !matches!(publisher.reset().await, Err(Halt::HostGone)) {
        reporter.halted(&halt);
        let Ok(Some((action, caller))) = timeout(LONGEST_PAUSE, requests.recv()).await else { continue };
        let needs_database =
            !is_unconfigured && publisher.position().is_some_and(|stored| !stored.phase.is_held());
        let outcome = match action {
            Action::Delete if needs_database => Err(reporter.advise_to_keep_slot(&halt)),
            Action::Delete | Action::Forget => publisher.forget().await.map_err(|why| why.to_string()),
            _ => Err(halt.to_string()),
        };
        if outcome.is_ok() && !has_startup_settings {
            requests.close();
        }
        let _ = caller.send(outcome);
    }
}
