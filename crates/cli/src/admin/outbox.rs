//! `ottla outbox`: sets up outbox tables in PostgreSQL, and shows and steers their relays.

use crate::connection::Connect;
use crate::failure::{Failure, in_one_line, refused};
use crate::output::advice::with_connection;
use crate::output::out::Out;
use crate::output::terminal::say;
use clap::{Args, Subcommand, ValueEnum};
use ottla_admin::outboxes;
use ottla_client::{Client, Node};
use ottla_core::config::split_outbox_key;
use ottla_node::Config;
use ottla_outbox::status::{Action, InputPosition, State, Status};
use ottla_outbox::{OutboxConfig, sql};
use ottla_wire::ErrorCode;
use serde_json::json;

/// Publish the rows of an outbox table in PostgreSQL exactly once.
///
/// The settings ottla.outbox.NAME.* of `ottla serve` define an outbox. Apache Kafka does not support this.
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
    /// Show the state, the lag and the retained WAL, or why a relay has stopped and how to fix it.
    #[command(visible_aliases = ["list", "ls"])]
    Describe {
        /// The outbox [default: all]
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
    /// Forget the position, and drop the replication slot if it is the outbox's own. Run this before you remove the
    /// settings.
    Delete {
        /// The outbox.
        name: String,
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

/// Print the SQL that creates the table, the publication and ottla.advance_offset. This needs no broker.
#[derive(Args)]
struct Sql {
    /// The outbox.
    name: String,
    /// The database role that the relay logs in with.
    #[arg(long, default_value = "ottla")]
    role: String,
    /// A setting that differs from its default, as for `ottla serve`; may be repeated.
    #[arg(long, value_name = "KEY=VALUE")]
    set: Vec<String>,
}

impl Outbox {
    pub(crate) async fn run(self, out: &mut Out) -> Result<(), Failure> {
        let name = match &self.command {
            Command::Sql(sql) => return sql.run(out),
            Command::Describe { name } => name.as_deref(),
            Command::Skip { name }
            | Command::Pause { name }
            | Command::Repair { name, .. }
            | Command::Resume { name, .. }
            | Command::Delete { name } => Some(name.as_str()),
        };
        let client = self.connect.client().await?;
        let statuses = statuses(&client, name).await?;
        let (action, outcome) = match self.command {
            Command::Sql(_) | Command::Describe { .. } => {
                return describe(&statuses, self.connect.is_json(), out);
            }
            Command::Skip { .. } => skip(&statuses[0])?,
            Command::Pause { .. } => (Action::Pause, "paused".to_owned()),
            Command::Repair { dry_run, .. } => {
                return repair(&client, &statuses[0].name, dry_run, self.connect.is_json(), out).await;
            }
            Command::Resume { from: Some(from), .. } => from.action(),
            Command::Resume { from: None, .. } => {
                (Action::Resume, "resumes from its stored position".to_owned())
            }
            Command::Delete { .. } => delete(&statuses[0]),
        };
        let name = &statuses[0].name;
        act(&client, name, action).await?;
        if self.connect.is_json() {
            return Ok(out.json(&json!([{ "name": name, "outcome": outcome }]))?);
        }
        Ok(out.line(format!("outbox {name} {outcome}"))?)
    }
}

async fn act(client: &Client, name: &str, action: Action) -> Result<(), Failure> {
    for result in client.call(Node::Any, outboxes::act(name, action)).await?.responses {
        match (ErrorCode(result.error_code), result.error_message.as_deref()) {
            (ErrorCode::INVALID_REQUEST, Some(why)) => return Err(Failure::new(why)),
            (code, why) => refused(code.0, "IncrementalAlterConfigs", || format!("outbox {name}"), why)
                .map_err(|failure| failure.remedy("This needs the Alter permission on the cluster."))?,
        }
    }
    Ok(())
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
        act(client, name, Action::Repair).await?;
    }
    out.objects(json, &["group", "topic", "partition", "previous", "offset"], &rows)?;
    say(
        "the database has applied the lost records between these two offsets; if their producers write them again, it applies them again",
    );
    Ok(())
}

impl Sql {
    fn run(&self, out: &mut Out) -> Result<(), Failure> {
        if split_outbox_key(&format!("ottla.outbox.{}.url", self.name))
            .is_none_or(|(name, _)| name != self.name)
        {
            return Err(Failure::usage(
                "the name of an outbox has 1 to 57 letters, digits, hyphens and underscores",
            ));
        }
        let mut config = Config::default();
        for setting in &self.set {
            let (key, value) =
                setting.split_once('=').ok_or_else(|| Failure::usage("--set takes KEY=VALUE"))?;
            config.set("--set", key, value).map_err(|error| Failure::usage(in_one_line(error)))?;
        }
        let settings = config.settings().map_err(|error| Failure::usage(in_one_line(error)))?;
        let outbox = OutboxConfig::read(&self.name, &|key| settings.value(key)).map_err(Failure::usage)?;
        Ok(out.text(&sql::setup(&outbox, &self.role))?)
    }
}

impl Source {
    fn action(self) -> (Action, String) {
        let (action, outcome) = match self {
            Source::Table => (
                Action::ResumeFromTable,
                "resumes from the table: published rows that were kept there are repeated, and unpublished rows that were deleted are lost",
            ),
            Source::Slot => (
                Action::ResumeFromSlot,
                "resumes from the slot: rows that it has passed are not published, and the last transactions of its previous client may be repeated",
            ),
            Source::Now => (
                Action::ResumeFromNow,
                "resumes from now: the rows that are already in the table are not published",
            ),
        };
        (action, outcome.to_owned())
    }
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

fn delete(status: &Status) -> (Action, String) {
    let outcome = match status.state {
        _ if status.is_held => "deleted from this copy; the original keeps its slot",
        State::Unconfigured => {
            "deleted; it has no settings, so drop its slot yourself with pg_drop_replication_slot"
        }
        _ if !status.owns_slot => "deleted; a slot that is not its own stays in place",
        _ => "deleted, and its slot dropped; you can remove its settings",
    };
    (Action::Delete, outcome.to_owned())
}

/// With a name, the result has exactly one status.
async fn statuses(client: &Client, name: Option<&str>) -> Result<Vec<Status>, Failure> {
    let response = client.call(Node::Any, outboxes::describe()).await?;
    if response
        .results
        .iter()
        .any(|result| ErrorCode(result.error_code) == ErrorCode::CLUSTER_AUTHORIZATION_FAILED)
    {
        return Err(Failure::new("you may not describe outboxes")
            .remedy("This needs the Describe permission on the cluster."));
    }
    let all =
        outboxes::statuses(&response).ok_or_else(|| Failure::new("this broker does not support outboxes"))?;
    let Some(name) = name else { return Ok(all) };
    let unknown = || {
        Failure::new(format!("there is no outbox {name:?}"))
            .remedy(format!("Start the broker with ottla.outbox.{name}.url."))
            .suggest(name, all.iter().map(|status| &status.name))
    };
    Ok(vec![all.iter().find(|status| status.name == name).ok_or_else(unknown)?.clone()])
}

fn describe(statuses: &[Status], json: bool, out: &mut Out) -> Result<(), Failure> {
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
