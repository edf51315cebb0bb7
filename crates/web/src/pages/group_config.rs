//! The configuration of one group, and the list of the groups that have one. A group need not exist to have it.

use crate::admin::{self, SettingRow};
use crate::error::HttpError;
use crate::kafka::send;
use crate::layout::Layout;
use crate::request::PageRequest;
use askama::Template;
use ottla_admin::configs::ConfigResourceType;
use ottla_wire::messages::ListConfigResourcesRequest;
use serde::Serialize;

#[derive(Template, Serialize)]
#[template(path = "group_config.html")]
pub(crate) struct GroupConfigPage {
    #[serde(skip)]
    layout: Layout,
    id: String,
    /// The keys that the group has set come first.
    keys: Vec<SettingRow>,
}

pub(crate) async fn group_config(request: PageRequest) -> Result<GroupConfigPage, HttpError> {
    let id = request.text("id");
    if id.is_empty() {
        return Err(HttpError::bad_request("specify a group: /group/config?id=NAME"));
    }
    let mut keys = admin::settings(&request.user.local, ConfigResourceType::Group, &id).await?;
    keys.sort_by_key(|key| !key.is_set_on_group());
    let layout = request.layout(format!("Configuration of group {id}"), "Groups");
    Ok(GroupConfigPage { layout: Layout { refresh: false, ..layout }, id, keys })
}

#[derive(Template, Serialize)]
#[template(path = "group_configs.html")]
pub(crate) struct ConfiguredGroupsPage {
    #[serde(skip)]
    layout: Layout,
    groups: Vec<String>,
    left_out: usize,
}

pub(crate) async fn configured_groups(request: PageRequest) -> Result<ConfiguredGroupsPage, HttpError> {
    let resource_types = [ConfigResourceType::Group as i8].into();
    let list = ListConfigResourcesRequest { resource_types, ..Default::default() };
    let resources = send(&request.user.local, list, 1, |_| None).await?.config_resources;
    let (groups, left_out) =
        super::truncate(resources.iter().map(|one| one.resource_name.to_string()).collect());
    let layout = Layout { refresh: false, ..request.layout("Configured groups", "Groups") };
    Ok(ConfiguredGroupsPage { layout, groups, left_out })
}
