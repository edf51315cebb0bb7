//! `ottla group config`: the keys that a group sets for itself.

use super::find;
use crate::admin::configs::{self, Resource};
use crate::arguments::config_entry;
use crate::failure::{Failure, refused};
use crate::output::out::Out;
use crate::output::terminal::say;
use clap::Args;
use ottla_admin::configs::ConfigResourceType;
use ottla_client::{Client, Node};
use ottla_wire::ErrorCode;
use ottla_wire::messages::ListConfigResourcesRequest;
use serde_json::json;

/// The source of a key that a group has set.
const OWN: &str = "group";

/// Show or change a group's configuration, even before its first member joins.
///
/// Without flags, shows the keys that are set on the group. Run `ottla config --group` for a description of every key.
#[derive(Args)]
pub(super) struct GroupConfig {
    /// Name of the group [default: show the keys that are set on any group]
    group: Option<String>,
    /// Show these keys.
    #[arg(value_name = "NAME", conflicts_with_all = ["set", "delete", "all"])]
    names: Vec<String>,
    /// Include keys that are inherited from the broker.
    #[arg(short, long, requires = "group", conflicts_with_all = ["set", "delete"])]
    all: bool,
    /// Set a key; may be repeated.
    #[arg(long, requires = "group", value_name = "NAME=VALUE", value_parser = config_entry)]
    set: Vec<(String, String)>,
    /// Reset a key to the broker's value; may be repeated.
    #[arg(long, requires = "group", value_name = "NAME")]
    delete: Vec<String>,
}

impl GroupConfig {
    pub(super) async fn run(self, client: &Client, json: bool, out: &mut Out) -> Result<(), Failure> {
        let Some(group) = &self.group else { return print_all_groups(client, json, out).await };
        let resource = Resource::Group(group);
        if self.set.is_empty() && self.delete.is_empty() {
            let mut settings = resource.describe_with(client, &self.names).await?;
            settings.retain(|setting| match self.names.is_empty() {
                true => self.all || setting.source == OWN,
                false => self.names.contains(&setting.name),
            });
            return configs::print(&settings, json, out);
        }
        resource.check_deletions(client, &self.delete).await?;
        resource.alter(client, &self.set, &self.delete).await?;
        if !self.set.is_empty()
            && let Err(failure) = find(client, group).await
            && failure.code() == Some(ErrorCode::GROUP_ID_NOT_FOUND)
        {
            say(failure
                .without_code()
                .also("The configuration will apply once the group is created.")
                .to_string());
        }
        match json {
            true => Ok(out.json(&json!({ "group": group, "altered": true }))?),
            false => Ok(out.line(format!("configuration of {resource} altered"))?),
        }
    }
}

async fn print_all_groups(client: &Client, json: bool, out: &mut Out) -> Result<(), Failure> {
    let resource_types = [ConfigResourceType::Group as i8].into();
    let request = ListConfigResourcesRequest { resource_types, ..Default::default() };
    let answer = client.call(Node::Any, request).await?;
    refused(answer.error_code, "ListConfigResources", || "all groups".to_owned(), None)?;
    let mut objects = Vec::new();
    let groups = answer.config_resources.iter().map(|resource| Resource::Group(&resource.resource_name));
    for (resource, settings) in configs::describe_all(client, groups).await {
        let Resource::Group(group) = resource else { continue };
        let settings = match settings {
            Err(error) if error.is(ErrorCode::GROUP_AUTHORIZATION_FAILED) => continue,
            settings => settings?,
        };
        let own = settings.iter().filter(|setting| setting.source == OWN);
        objects.extend(own.map(|key| json!({ "group": group, "name": key.name, "value": key.value })));
    }
    Ok(out.objects(json, &["group", "name", "value"], &objects)?)
}
