//! Commands on their way to the state machine, and the callers that await their replies.

use super::unproven_duplicates::UnprovenDuplicates;
use super::{HostError, NoRoom, ProduceOutcome, TraceNotes, reach};
use crate::observe::trace::Stage;
use ottla_core::partitions::{Produce, ProduceReply};
use ottla_core::{Command, Input, Reply, Shard, Ticket, TicketId};
use ottla_store::Kick;
use ottla_types::Millis;
use std::sync::Arc;
use tokio::sync::oneshot;

/// A command of any type with the caller that awaits its reply.
pub(super) trait Submission: Send {
    /// Splits the submission into the state machine's input and the caller.
    fn begin(self: Box<Self>, id: TicketId, shard: &Shard) -> (Input, Box<dyn Caller>);
}

/// A caller that awaits the reply to its command.
pub(super) trait Caller: Send {
    /// Sends the reply; a caller that is gone gets none.
    fn send(self: Box<Self>, reply: Reply);

    /// Tells the caller that there will be no reply.
    fn fail(self: Box<Self>, error: HostError);
}

/// A command of one type with its caller.
pub(super) struct Submitted<C: Command> {
    pub(super) command: C,
    pub(super) caller: oneshot::Sender<Result<C::Reply, HostError>>,
}

impl<C: Command> Submission for Submitted<C> {
    fn begin(self: Box<Self>, id: TicketId, _: &Shard) -> (Input, Box<dyn Caller>) {
        let ticket = Ticket::new(id);
        let Submitted { command, caller } = *self;
        (command.into_input(ticket), Box::new(CommandCaller { ticket, caller }))
    }
}

/// Builds a command from the state just before the command runs.
pub(super) struct LateSubmission<F>(pub(super) F);

impl<C: Command, F: FnOnce(&Shard) -> Submitted<C> + Send> Submission for LateSubmission<F> {
    fn begin(self: Box<Self>, id: TicketId, shard: &Shard) -> (Input, Box<dyn Caller>) {
        Box::new(self.0(shard)).begin(id, shard)
    }
}

struct CommandCaller<R> {
    ticket: Ticket<R>,
    caller: oneshot::Sender<Result<R, HostError>>,
}

impl<R: Send + 'static> Caller for CommandCaller<R> {
    fn send(self: Box<Self>, reply: Reply) {
        if let Ok(reply) = self.ticket.open(reply) {
            // A caller that is gone needs no reply.
            let _ = self.caller.send(Ok(reply));
        }
    }

    fn fail(self: Box<Self>, error: HostError) {
        let _ = self.caller.send(Err(error));
    }
}

/// Where the outcome of a Produce goes.
pub(super) type ProduceCaller = oneshot::Sender<ProduceAnswer>;
/// The outcome of a Produce, unless it was not admitted or got no reply.
pub(super) type ProduceAnswer = Result<Result<ProduceOutcome, NoRoom>, HostError>;

/// What is known of the connection that has sent a Produce.
#[derive(Default)]
pub(crate) struct BatchSender {
    /// Its unproven duplicates, if this request's batches could be mistaken for duplicates.
    pub(crate) unproven: Option<Arc<UnprovenDuplicates>>,
    /// The client keeps sending without waiting for the response.
    pub(crate) is_streaming: bool,
}

/// A Produce with the caller that awaits its outcome.
pub(super) struct ProduceSubmission {
    pub(super) produce: Produce,
    pub(super) caller: ProduceCaller,
    pub(super) sender: BatchSender,
    /// A command that directly follows the Produce, unless that is not admitted.
    pub(super) sequel: Option<Box<dyn Submission>>,
    pub(super) traced: TraceNotes,
}

/// The caller of a command that was submitted to the core.
pub(super) enum Pending {
    /// The caller of a command that carries no data.
    Command(Box<dyn Caller>),
    /// The caller of a Produce, and how long to mute its connection.
    Produce { ticket: Ticket<ProduceReply>, caller: ProduceCaller, mute: Millis, sender: BatchSender },
}

impl Pending {
    /// How soon the caller needs the write that its reply waits for.
    pub(super) fn kick(&self) -> Kick {
        match self {
            Pending::Produce { sender, .. } if sender.is_streaming => Kick::Shareable,
            _ => Kick::Urgent,
        }
    }

    /// Sends the reply, which is durable or early.
    pub(super) fn send(self, reply: Reply, traced: &TraceNotes) {
        reach(traced, Stage::Durable);
        match self {
            Pending::Command(caller) => caller.send(reply),
            Pending::Produce { ticket, caller, mute, .. } => {
                if let Ok(results) = ticket.open(reply) {
                    // A caller that is gone needs no reply.
                    let _ = caller.send(Ok(Ok(ProduceOutcome { results, mute })));
                }
            }
        }
    }

    /// Tells the caller that the log has refused a record of its command.
    pub(super) fn refuse(self) {
        match self {
            Pending::Command(caller) => caller.fail(HostError::RecordRefused),
            Pending::Produce { caller, .. } => drop(caller.send(Err(HostError::RecordRefused))),
        }
    }
}
