//! `ottla outbox`: creates outboxes, and shows and steers their relays.

mod settings;

use crate::connection::Connect;
use crate::connection::channel::Channel;
use crate::failure::{Failure, refused};
use crate::output::advice::with_connection;
use crate::output::out::Out;
use crate::output::terminal::say;
use clap::{Args, Subcommand, ValueEnum};
use ottla_admin::outboxes;
use ottla_client::{Client, Node};
use ottla_outbox::status::{Action, InputPosition, State, Status};
use ottla_wire::ErrorCode;
use ottla_wire::messages::IncrementalAlterConfigsRequest;
use serde_json::json;
use settings::{Alter, Changes, Create, Sql};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// How long `create` and `alter` wait for the result of the relay's first attempt.
const START_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Publish the rows of an outbox table in PostgreSQL exactly once.
///
/// The settings ottla.outbox.NAME.* of `ottla serve` can also declare an outbox. Apache Kafka does not support this.
#[derive(Args)]
pub(crate) struct Outbox {
    #[command(flatten)]
    connect: Connect,
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    Sql(Sql),
    Create(Create),
    Alter(Alter),
    /// Show the state, the lag and the retained WAL, or why a relay has stopped and how to fix it.
    #[command(visible_aliases = ["list", "ls"])]
    Describe {
        /// The outbox, whose settings are then shown too [default: all]
        name: Option<String>,
    },
    /// Leave out the whole database transaction that blocks the relay. Its rows stay in the table.
    Skip {
        /// The outbox.
        name: String,
    },
    /// Stop publishing until `resume`, also across restarts. The slot retains PostgreSQL's log meanwhile.
    Pause {
        /// The outbox.
        name: String,
    },
    /// After a restore, move the positions in ottla.offsets and their groups back to the end of what was restored.
    Repair {
        /// The outbox.
        name: String,
        /// Show which records were lost, without changing anything.
        #[arg(long)]
        dry_run: bool,
    },
    /// Continue after a pause, after a stop that prevented lost or repeated rows, or in a working copy.
    Resume {
        /// The outbox.
        name: String,
        /// Where to continue. Without it, the outbox continues from its own position.
        #[arg(long, value_enum)]
        from: Option<Source>,
    },
    /// Delete the outbox and its position, and drop the replication slot if it is the outbox's own.
    Delete {
        /// The outbox.
        name: String,
        /// Leave the database alone. The slot then retains PostgreSQL's log until you drop it.
        #[arg(long)]
        keep_slot: bool,
    },
}

#[derive(Clone, Copy, ValueEnum)]
enum Source {
    /// Publish all rows in the table. Repeats published rows that were kept, and loses rows that others deleted.
    Table,
    /// Follow the existing slot. Loses rows that it has passed, and may repeat what its last client published.
    Slot,
    /// Publish only new rows. Loses those that are not published yet.
    Now,
}

impl Outbox {
    pub(crate) async fn run(self, out: &mut Out) -> Result<(), Failure> {
        let (name, outcome) = match &self.command {
            Command::Sql(sql) => return sql.run(out),
            Command::Describe { name } => return self.describe(name.as_deref(), out).await,
            Command::Repair { name, dry_run } => {
                let (client, _) = self.find(name).await?;
                return repair(&client, name, *dry_run, self.connect.is_json(), out).await;
            }
            Command::Create(create) => (&create.name, self.create(create).await?),
            Command::Alter(alter) => {
                let (client, _) = self.find(&alter.name).await?;
                let state = configure(&client, &alter.name, Action::Alter, alter.changes()?).await?;
                (&alter.name, format!("altered; it is {state}"))
            }
            Command::Skip { name } => (name, self.act(name, skip).await?),
            Command::Pause { name } => {
                (name, self.act(name, |_| Ok((Action::Pause, "paused".to_owned()))).await?)
            }
            Command::Resume { name, from } => (name, self.act(name, |_| Ok(resume(*from))).await?),
            Command::Delete { name, keep_slot } => {
                (name, self.act(name, |status| Ok(delete(status, *keep_slot))).await?)
            }
        };
        if self.connect.is_json() {
            return Ok(out.json(&json!([{ "name": name, "outcome": outcome }]))?);
        }
        Ok(out.line(with_connection(&format!("outbox {name} {outcome}")))?)
    }

    async fn find(&self, name: &str) -> Result<(Client, Status), Failure> {
        let client = self.connect.client().await?;
        let status = status(&client, name).await?;
        Ok((client, status))
    }

    /// `choose` returns the action, and the words for its success.
    async fn act(
        &self,
        name: &str,
        choose: impl FnOnce(&Status) -> Result<(Action, String), Failure>,
    ) -> Result<String, Failure> {
        let (client, status) = self.find(name).await?;
        let (action, outcome) = choose(&status)?;
        send(&client, name, action, Changes::new()).await?;
        Ok(outcome)
    }

    async fn create(&self, create: &Create) -> Result<String, Failure> {
        let changes = create.changes()?;
        let client = self.connect.client().await?;
        let exists = |status: &Status| status.name == create.name && status.state != State::Unconfigured;
        if statuses(&client).await?.iter().any(exists) && create.if_not_exists {
            return Ok("already exists".to_owned());
        }
        Ok(format!("created; it is {}", configure(&client, &create.name, Action::Create, changes).await?))
    }

    async fn describe(&self, name: Option<&str>, out: &mut Out) -> Result<(), Failure> {
        let json = self.connect.is_json();
        let Some(name) = name else {
            return print(&statuses(&self.connect.client().await?).await?, json, out);
        };
        let (_, status) = self.find(name).await?;
        print(std::slice::from_ref(&status), json, out)?;
        if !json && !status.settings.is_empty() {
            out.line("")?;
            let heading = if status.is_created { "SETTING" } else { "STARTUP-SETTING" };
            out.table(
                &[heading, "VALUE"],
                &Vec::from_iter(status.settings.into_iter().map(|(key, value)| vec![key, value])),
            )?;
        }
        Ok(())
    }
}

async fn send(client: &Client, name: &str, action: Action, changes: Changes) -> Result<(), Failure> {
    send_request(client, name, outboxes::act(name, action, &changes)).await
}

pub(crate) async fn send_request(
    channel: &impl Channel,
    name: &str,
    request: IncrementalAlterConfigsRequest,
) -> Result<(), Failure> {
    for result in channel.send(request).await?.responses {
        match (ErrorCode(result.error_code), result.error_message.as_deref()) {
            (ErrorCode::INVALID_REQUEST, Some(why)) => return Err(Failure::new(why)),
            (code, why) => refused(code.0, "IncrementalAlterConfigs", || format!("outbox {name}"), why)
                .map_err(|failure| failure.remedy("This needs the Alter permission on the cluster."))?,
        }
    }
    Ok(())
}

/// Returns the state of the new relay, in words. One that has stopped is no failure, because it keeps trying.
async fn configure(client: &Client, name: &str, action: Action, changes: Changes) -> Result<String, Failure> {
    send(client, name, action, changes).await?;
    let deadline = Instant::now() + START_TIMEOUT;
    loop {
        let Status { state, reason, .. } = status(client, name).await?;
        if !matches!(state, State::Starting | State::Recovering) || Instant::now() >= deadline {
            return Ok(reason.map_or(state.name().to_owned(), |reason| format!("{}: {reason}", state.name())));
        }
        sleep(POLL_INTERVAL).await;
    }
}

async fn repair(
    client: &Client,
    name: &str,
    dry_run: bool,
    json: bool,
    out: &mut Out,
) -> Result<(), Failure> {
    let response = client.call(Node::Any, outboxes::positions_of_outbox(name)).await?;
    let positions = outboxes::positions(&response).map_err(Failure::new)?;
    let rows = Vec::from_iter(positions.iter().filter_map(|InputPosition { group, topic, partition, offset, lost_from, .. }| {
        Some(json!({ "group": group, "topic": topic, "partition": partition, "previous": offset, "offset": (*lost_from)? }))
    }));
    if rows.is_empty() {
        say("no position is beyond the end of what was restored");
        return if json { Ok(out.json(&json!([]))?) } else { Ok(()) };
    } else if dry_run {
        say("dry run: nothing was changed");
    } else {
        send(client, name, Action::Repair, Changes::new()).await?;
    }
    out.objects(json, &["group", "topic", "partition", "previous", "offset"], &rows)?;
    say(
        "the database has applied the lost records between these two offsets; if their producers write them again, it applies them again",
    );
    Ok(())
}

fn resume(from: Option<Source>) -> (Action, String) {
    let (action, outcome) = match from {
        None => (Action::Resume, "resumes from its stored position"),
        Some(Source::Table) => (
            Action::ResumeFromTable,
            "resumes from the table: published rows that were kept there are repeated, and unpublished rows that were deleted are lost",
        ),
        Some(Source::Slot) => (
            Action::ResumeFromSlot,
            "resumes from the slot: rows that it has passed are not published, and the last transactions of its previous client may be repeated",
        ),
        Some(Source::Now) => (
            Action::ResumeFromNow,
            "resumes from now: the rows that are already in the table are not published",
        ),
    };
    (action, outcome.to_owned())
}

fn skip(status: &Status) -> Result<(Action, String), Failure> {
    match (status.blocking_transaction, status.state) {
        (Some(xid), _) => Ok((
            Action::Skip(xid),
            format!("skips the transaction {xid}; delete its rows, or a recovery will try them again"),
        )),
        (None, State::Blocked) => {
            Err(Failure::new("a recovery cannot skip rows").remedy("Correct or delete the row in the table."))
        }
        (None, state) => {
            Err(Failure::new(format!("no transaction blocks this outbox; it is {}", state.name())))
        }
    }
}

fn delete(status: &Status, keep_slot: bool) -> (Action, String) {
    let outcome = match status.state {
        _ if status.is_held => "deleted from this copy; the original keeps its slot",
        State::Unconfigured => {
            "deleted; it has no settings, so drop its slot yourself with pg_drop_replication_slot"
        }
        _ if keep_slot => {
            "deleted; its slot retains PostgreSQL's log until it has a new client, or until you drop it"
        }
        _ if !status.owns_slot => "deleted; a slot that is not its own stays in place",
        _ if status.is_created => "deleted, and its slot dropped",
        _ => "deleted, and its slot dropped; you can remove its settings",
    };
    (if keep_slot { Action::Forget } else { Action::Delete }, outcome.to_owned())
}

pub(crate) async fn statuses(channel: &impl Channel) -> Result<Vec<Status>, Failure> {
    let response = channel.send(outboxes::describe()).await?;
    if response
        .results
        .iter()
        .any(|result| ErrorCode(result.error_code) == ErrorCode::CLUSTER_AUTHORIZATION_FAILED)
    {
        return Err(Failure::new("you may not describe outboxes")
            .remedy("This needs the Describe permission on the cluster."));
    }
    outboxes::statuses(&response).ok_or_else(|| Failure::new("this broker does not support outboxes"))
}

async fn status(client: &Client, name: &str) -> Result<Status, Failure> {
    let all = statuses(client).await?;
    let unknown = || {
        Failure::new(format!("there is no outbox {name:?}"))
            .remedy("`ottla outbox list` shows the existing ones.")
            .suggest(name, all.iter().map(|status| &status.name))
    };
    all.iter().find(|status| status.name == name).cloned().ok_or_else(unknown)
}

fn print(statuses: &[Status], json: bool, out: &mut Out) -> Result<(), Failure> {
    let columns = [
        "name",
        "state",
        "position",
        "lag_ms",
        "lag_bytes",
        "retained_wal_bytes",
        "can_recover",
        "recoveries",
    ];
    out.objects(json, &columns, &Vec::from_iter(statuses.iter().map(|status| json!(status))))?;
    for Status { name, state, reason, .. } in statuses.iter().filter(|_| !json) {
        if let Some(reason) = reason {
            out.line("")?;
            out.line(with_connection(&format!("{name} is {}: {reason}.", state.name())))?;
        }
    }
    Ok(())
}
