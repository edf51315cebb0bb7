//! `ottla quota`: the limits of users, client ids and addresses (KIP-546).

use crate::arguments::name_and_value;
use crate::connection::Connect;
use crate::connection::channel::Channel;
use crate::failure::{Failure, refused};
use crate::output::out::Out;
use clap::{Args, Subcommand};
use indicatif::HumanBytes;
use ottla_admin::quotas::{self, CLIENT_ID, DEFAULT_NAME, ENTITY_TYPES, Entity, IP, Limits, USER};
use ottla_client::{Client, Node};
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// The name of the group of [`EntityFlags`], for arguments that require one of them.
const ENTITY: &str = "entity";

/// List, set and delete quotas for users, client ids and IP addresses.
#[derive(Args)]
pub(crate) struct Quota {
    #[command(flatten)]
    connect: Connect,
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// List all quotas, or only those of entities with the given user, client id or IP address.
    #[command(visible_alias = "ls")]
    List(EntityFlags),
    Set(Set),
    Delete(Delete),
}

/// Set quotas for one entity: a user, a client id, a combination of the two, or an IP address.
///
/// Users and client ids support producer_byte_rate, consumer_byte_rate, request_percentage and
/// controller_mutation_rate. IP addresses support connection_creation_rate.
#[derive(Args)]
struct Set {
    /// The quotas to set, such as producer_byte_rate=10MiB. Rates are per second.
    #[arg(value_name = "QUOTA=LIMIT", required = true, requires = ENTITY, value_parser = name_and_value)]
    limits: Vec<(String, String)>,
    /// Accept a name that looks like a pattern or a principal, for a client that really has that name.
    #[arg(long)]
    literal: bool,
    #[command(flatten)]
    entity: EntityFlags,
}

/// Delete quotas from exactly one entity, and print the deleted quotas.
#[derive(Args)]
struct Delete {
    /// The quotas to delete [default: all of the entity's quotas]
    #[arg(value_name = "QUOTA")]
    keys: Vec<String>,
    #[command(flatten)]
    entity: EntityFlags,
}

#[derive(Args)]
#[group(id = ENTITY)]
struct EntityFlags {
    /// A user name, without the "User:" prefix.
    #[arg(long, value_name = "NAME", help_heading = "Entity")]
    user: Option<String>,
    /// The default for users that have no quota of their own.
    #[arg(long, conflicts_with = "user", help_heading = "Entity")]
    default_user: bool,
    /// A client id.
    #[arg(long, value_name = "ID", help_heading = "Entity")]
    client_id: Option<String>,
    /// The default for client ids that have no quota of their own.
    #[arg(long, conflicts_with = "client_id", help_heading = "Entity")]
    default_client_id: bool,
    /// An IP address.
    #[arg(long, value_name = "ADDRESS", help_heading = "Entity")]
    #[arg(conflicts_with_all = ["user", "default_user", "client_id", "default_client_id"])]
    ip: Option<String>,
    /// The default for IP addresses that have no quota of their own.
    #[arg(long, help_heading = "Entity")]
    #[arg(conflicts_with_all = ["ip", "user", "default_user", "client_id", "default_client_id"])]
    default_ip: bool,
}

impl EntityFlags {
    fn entity(&self) -> Entity {
        let components = [
            (USER, &self.user, self.default_user),
            (CLIENT_ID, &self.client_id, self.default_client_id),
            (IP, &self.ip, self.default_ip),
        ];
        let given = components.into_iter().filter(|(_, name, is_default)| name.is_some() || *is_default);
        given.map(|(entity_type, name, _)| (entity_type.to_owned(), name.clone())).collect()
    }
}

impl Quota {
    pub(crate) async fn run(self, out: &mut Out) -> Result<(), Failure> {
        let client = self.connect.client().await?;
        let quotas = match self.command {
            Command::List(flags) => {
                let filter = flags.entity();
                let mut quotas = describe(&client).await?;
                quotas.retain(|entity, _| filter.iter().all(|(kind, name)| entity.get(kind) == Some(name)));
                quotas
            }
            Command::Set(set) => BTreeMap::from([set.run(&client).await?]),
            Command::Delete(delete) => BTreeMap::from([delete.run(&client).await?]),
        };
        print(&quotas, self.connect.is_json(), out)
    }
}

impl Set {
    async fn run(self, client: &Client) -> Result<(Entity, Limits), Failure> {
        let entity = self.entity.entity();
        for (entity_type, name) in entity.iter().filter(|(kind, _)| *kind != IP && !self.literal) {
            if let Some(cause) = name.as_deref().and_then(|name| quotas::suspicious_name(entity_type, name)) {
                return Err(Failure::new(cause).remedy(format!(
                    "Specify a single name, use --default-{entity_type} for all, or add --literal if a \
                     client has exactly this name."
                )));
            }
        }
        let mut limits = Limits::new();
        for (key, text) in &self.limits {
            check_key(&entity, key)?;
            let limit = quotas::parse_limit(key, text)
                .map_err(|why| Failure::new(why).remedy("Use `ottla quota delete` to remove a limit."))?;
            if limits.insert(key.clone(), limit).is_some() {
                return Err(Failure::usage(format!("{key} is specified twice")));
            }
        }
        let changes: Vec<_> = limits.iter().map(|(key, limit)| (key.clone(), Some(*limit))).collect();
        alter(client, &entity, &changes).await?;
        Ok((entity, limits))
    }
}

impl Delete {
    async fn run(self, client: &Client) -> Result<(Entity, Limits), Failure> {
        let entity = self.entity.entity();
        if entity.is_empty() {
            return Err(Failure::usage("no entity was specified")
                .remedy("Use --user, --client-id or --ip, or one of their --default-* flags."));
        }
        let mut limits = describe(client).await?.remove(&entity).unwrap_or_default();
        let missing = |what: &str| {
            Failure::new(format!("{} has no {what}", quotas::entity_text(&entity)))
                .remedy("Run `ottla quota list` to see the quotas.")
        };
        if let Some(key) = self.keys.iter().find(|key| !limits.contains_key(*key)) {
            return Err(missing(key).suggest(key, limits.keys()));
        }
        limits.retain(|key, _| self.keys.is_empty() || self.keys.contains(key));
        if limits.is_empty() {
            return Err(missing("quota"));
        }
        let changes: Vec<_> = limits.keys().map(|key| (key.clone(), None)).collect();
        alter(client, &entity, &changes).await?;
        Ok((entity, limits))
    }
}

pub(crate) fn check_key(entity: &Entity, key: &str) -> Result<(), Failure> {
    let keys = quotas::keys_of(entity);
    if keys.contains(&key) {
        return Ok(());
    }
    Err(Failure::new(format!("{key:?} is not a valid quota for {}", quotas::entity_text(entity)))
        .remedy(format!("Valid quotas: {}.", keys.join(", ")))
        .suggest(key, keys))
}

pub(crate) async fn describe(channel: &impl Channel) -> Result<BTreeMap<Entity, Limits>, Failure> {
    let answer = channel.send(quotas::describe_all()).await?;
    let about = || "all quotas".to_owned();
    refused(answer.error_code, "DescribeClientQuotas", about, answer.error_message.as_deref())?;
    Ok(quotas::read(&answer))
}

async fn alter(client: &Client, entity: &Entity, changes: &[(String, Option<f64>)]) -> Result<(), Failure> {
    let answer = client.call(Node::Any, quotas::alter(entity, changes)).await?;
    let result = answer.entries.first().ok_or_else(|| Failure::new("the broker sent no result"))?;
    let about = || quotas::entity_text(entity);
    refused(result.error_code, "AlterClientQuotas", about, result.error_message.as_deref())
}

fn print(quotas: &BTreeMap<Entity, Limits>, json: bool, out: &mut Out) -> Result<(), Failure> {
    let all = quotas
        .iter()
        .flat_map(|(entity, limits)| limits.iter().map(move |(key, limit)| (entity, key, *limit)));
    if json {
        let objects =
            all.map(|(entity, key, limit)| json!({ "entity": entity, "quota": key, "limit": limit }));
        return Ok(out.json(&Value::Array(objects.collect()))?);
    }
    let rows = all.map(|(entity, key, limit)| {
        let name = |kind| entity.get(kind).map_or("-", |name| name.as_deref().unwrap_or(DEFAULT_NAME));
        let mut row = ENTITY_TYPES.map(|kind| name(kind).to_owned()).to_vec();
        row.extend([key.clone(), limit_text(key, limit)]);
        row
    });
    Ok(out.table(&["USER", "CLIENT-ID", "IP", "QUOTA", "LIMIT"], &rows.collect::<Vec<_>>())?)
}

fn limit_text(key: &str, limit: f64) -> String {
    match limit.to_string().parse() {
        Ok(bytes @ 1024..) if quotas::is_byte_rate(key) => format!("{limit} ({}/s)", HumanBytes(bytes)),
        _ => limit.to_string(),
    }
}
