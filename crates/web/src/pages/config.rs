//! The configuration of the broker and of a topic: every key with its effective value and the source of the value.

use crate::error::HttpError;
use crate::layout::Layout;
use crate::request::PageRequest;
use crate::shard::config::{self, KeySection};
use askama::Template;
use serde::Serialize;

#[derive(Template, Serialize)]
#[template(path = "config.html")]
pub(crate) struct ConfigPage {
    #[serde(skip)]
    layout: Layout,
    #[serde(skip)]
    filter: String,
    /// None on the page of the broker.
    topic: Option<String>,
    sections: Vec<KeySection>,
}

pub(crate) async fn broker(request: PageRequest) -> Result<ConfigPage, HttpError> {
    let sections = config::of_broker(&request.app.broker).await?;
    Ok(ConfigPage::new(&request, None, sections))
}

pub(crate) async fn topic(request: PageRequest) -> Result<ConfigPage, HttpError> {
    let name = request.path_param("topic").to_owned();
    let keys = config::of_topic(&request.app.broker, name.clone()).await?;
    let keys = keys.ok_or_else(|| HttpError::no_topic(&name))?;
    Ok(ConfigPage::new(&request, Some(name), vec![KeySection { scope: "Topic", keys }]))
}

impl ConfigPage {
    /// Keys that were set come first, and keys without effect last.
    fn new(request: &PageRequest, topic: Option<String>, mut sections: Vec<KeySection>) -> ConfigPage {
        let filter = request.text("q").trim().to_lowercase();
        sections.retain_mut(|KeySection { keys, .. }| {
            keys.retain(|key| key.name.contains(&filter) || key.meaning.to_lowercase().contains(&filter));
            keys.sort_by_key(|key| (key.is_default(), !key.has_effect));
            !keys.is_empty()
        });
        let layout = match &topic {
            Some(name) => request.layout(format!("Topic {name}"), "Topics"),
            None => request.layout("Configuration", "Configuration"),
        };
        ConfigPage { layout: Layout { refresh: false, ..layout }, filter, topic, sections }
    }
}
