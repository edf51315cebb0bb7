//! `ottla group`: groups of all types, their members and their offsets.

mod config;
mod database_positions;
mod description;
mod inspection;
mod lag;
mod reset;
mod saved_offsets;
pub(crate) mod share_offsets;
mod skip;

use crate::connection::Connect;
use crate::failure::{Failure, refused};
use crate::output::advice::with_connection;
use crate::output::out::Out;
use clap::{Args, Subcommand};
use inspection::Inspection;
use lag::Totals;
use ottla_client::{Client, ClientError, Coordinator, without_refused};
use ottla_wire::ErrorCode;
use ottla_wire::messages::list_groups_response::ListedGroup;
use ottla_wire::messages::{DeleteGroupsRequest, ListGroupsRequest};
use serde_json::{Value, json};

/// List, describe and delete groups, and view or change their offsets and configuration.
#[derive(Args)]
pub(crate) struct Group {
    #[command(flatten)]
    connect: Connect,
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// List all groups with their state, member count and total lag.
    #[command(visible_alias = "ls")]
    List,
    /// Show a group's state and members, and the lag and assigned member of each partition.
    Describe {
        /// Name of the group.
        group: String,
    },
    /// Delete a group and its committed offsets. The group must have no members.
    Delete {
        /// Name of the group.
        group: String,
    },
    /// Show a group's committed offsets and its lag on each partition.
    Offsets {
        /// Name of the group.
        group: String,
    },
    #[command(visible_alias = "seek")]
    Reset(reset::Reset),
    Skip(skip::Skip),
    DeleteOffsets(reset::DeleteOffsets),
    Config(config::GroupConfig),
}

impl Group {
    pub(crate) async fn run(self, out: &mut Out) -> Result<(), Failure> {
        let client = self.connect.client().await?;
        let json = self.connect.is_json();
        match self.command {
            Command::List => {
                let columns = ["group", "state", "type", "protocol_type", "members", "lag", "held_back"];
                lag::print_objects(&columns, &summaries(&client).await?, json, out)
            }
            Command::Config(config) => config.run(&client, json, out).await,
            Command::DeleteOffsets(delete) => delete.run(&client, json, out).await,
            Command::Describe { group } => describe(&client, &group, json, out).await,
            Command::Delete { group } => {
                find(&client, &group).await?;
                delete(&client, &group).await?;
                match json {
                    true => Ok(out.json(&json!({ "group": group, "deleted": true }))?),
                    false => Ok(out.line(format!("group {group} deleted"))?),
                }
            }
            Command::Offsets { group } => offsets(&client, &group, json, out).await,
            Command::Reset(reset) => reset.run(&client, json, out).await,
            Command::Skip(skip) => skip.run(&client, json, out).await,
        }
    }
}

async fn list(client: &Client) -> Result<Vec<ListedGroup>, Failure> {
    let mut groups: Vec<ListedGroup> = Vec::new();
    for answer in client.call_all(ListGroupsRequest::default()).await? {
        refused(answer.error_code, "ListGroups", || "all groups".to_owned(), None)?;
        groups.extend(answer.groups);
    }
    groups.sort_by(|a, b| a.group_id.cmp(&b.group_id));
    Ok(groups)
}

/// A group by name. If it is missing, the failure suggests a similar name.
async fn find(client: &Client, group: &str) -> Result<ListedGroup, Failure> {
    // The list omits groups that the principal may not describe; this request fails for them with the true reason.
    client.retrying("the group's coordinator", || client.coordinator(Coordinator::Group, group)).await?;
    let groups = list(client).await?;
    groups.iter().find(|one| one.group_id == group).cloned().ok_or_else(|| {
        let code = ErrorCode::GROUP_ID_NOT_FOUND;
        let error = ClientError::Kafka { code, api: "ListGroups", about: quoted(group), message: None };
        Failure::from(error).suggest(group, groups.iter().map(|one| &*one.group_id))
    })
}

/// An object for each group, with its number of members and total lag.
pub(super) async fn summaries(client: &Client) -> Result<Vec<Value>, Failure> {
    let groups = list(client).await?;
    let (inspections, ends) = Inspection::of_all(client, &groups).await?;
    // A group may have been deleted meanwhile, or the principal may only list it.
    let inspections = without_refused(inspections)?;
    let summary = |group: &ListedGroup| {
        let inspection = inspections.get(&*group.group_id);
        let totals = inspection.map(|inspection| inspection.totals(&ends)).unwrap_or_default();
        json!({
            "group": &*group.group_id,
            "state": &*group.group_state,
            "type": &*group.group_type,
            "protocol_type": &*group.protocol_type,
            "members": inspection.map(|inspection| inspection.description.member_count()),
            "lag": totals.lag,
            "held_back": totals.held_back,
        })
    };
    Ok(groups.iter().map(summary).collect())
}

fn is_share(group: &ListedGroup) -> bool {
    group.group_type == "share"
}

async fn describe(client: &Client, name: &str, json: bool, out: &mut Out) -> Result<(), Failure> {
    let group = find(client, name).await?;
    let (description, mut lags) = Inspection::of_one(client, &group).await?;
    let totals = Totals::of(&lags);
    lag::add_seconds(client, &mut lags).await;
    let in_database =
        if is_share(&group) { Ok(Vec::new()) } else { database_positions::read(client, name).await };
    if json {
        let mut object = description.json(name);
        database_positions::add_to(&mut object, &in_database);
        object["lag"] = totals.lag.into();
        object["held_back"] = totals.held_back.into();
        object["offsets"] = lag::objects(&lags, is_share(&group)).into();
        return Ok(out.json(&object)?);
    }
    description.print(name, out)?;
    if !lags.is_empty() {
        out.line("")?;
        lag::print(&lags, is_share(&group), false, out)?;
    }
    database_positions::print(&in_database, out)?;
    for row in lags.iter().filter(|row| row.end.is_some() && row.offset > row.end) {
        out.line(format!(
            "The offset of {}[{}] is beyond its end, so a restart skips or repeats records.",
            row.topic, row.partition
        ))?;
    }
    if totals.held_back > Some(0) {
        out.line("")?;
        out.line(
            "Part of the lag is held back by an open transaction: read_committed consumers cannot read it yet.",
        )?;
        out.line(with_connection("Run `ottla txn find-hanging --older-than 0s` to find the transaction."))?;
    }
    Ok(())
}

async fn offsets(client: &Client, name: &str, json: bool, out: &mut Out) -> Result<(), Failure> {
    let group = find(client, name).await?;
    let (_, lags) = Inspection::of_one(client, &group).await?;
    lag::print(&lags, is_share(&group), json, out)
}

/// Deletes a group that has no members.
pub(crate) async fn delete(client: &Client, group: &str) -> Result<(), Failure> {
    let node = client.coordinator(Coordinator::Group, group).await?;
    let request = DeleteGroupsRequest { groups_names: vec![group.into()], ..Default::default() };
    let answer = client.call(node, request).await?;
    for result in &answer.results {
        refused(result.error_code, "DeleteGroups", || quoted(group), result.error_message.as_deref())
            .map_err(database_positions::explain)?;
    }
    Ok(())
}

fn quoted(group: &str) -> String {
    format!("group {group:?}")
}
