//! The requests that find the schema of an id or a GUID, and its subjects.

use super::cache::{CachedSchema, Lookup};
use crate::registry::client::{RegistryClient, RegistryError, Request};
use crate::registry::schemas::SchemaBody;
use ottla_registry_formats::framing::SchemaKey;
use ottla_types::registry::SchemaId;
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Deserialize)]
struct Usage {
    subject: String,
    version: i32,
}

#[derive(Deserialize)]
struct ContextId {
    id: i32,
    context: Option<String>,
}

/// An id, and the subject from which the registry infers its context.
struct IdPlace {
    id: i32,
    subject: Option<String>,
}

impl IdPlace {
    fn request(&self, detail: Option<&str>) -> Request {
        let id = self.id.to_string();
        let path: Vec<&str> = ["schemas", "ids", &id].into_iter().chain(detail).collect();
        self.subject.iter().fold(Request::get(&path), |request, subject| request.query("subject", subject))
    }
}

pub(super) async fn fetch(client: &RegistryClient, lookup: &Lookup) -> Result<CachedSchema, RegistryError> {
    let (body, place): (SchemaBody, _) = match lookup.key {
        SchemaKey::Id(SchemaId(id)) => {
            let mut place = IdPlace { id, subject: Some(lookup.subject.clone()) };
            if let Some(body) = client.try_call(place.request(None)).await? {
                (body, Some(place))
            } else {
                // Some registries refuse an id that is not in the subject.
                place.subject = None;
                (client.call(place.request(None)).await?, Some(place))
            }
        }
        SchemaKey::Guid(guid) => {
            let guid = guid.to_string();
            let body = client.call(Request::get(&["schemas", "guids", &guid])).await?;
            let ids: Option<Vec<ContextId>> =
                client.try_call(Request::get(&["schemas", "guids", &guid, "ids"])).await?;
            let place = |ContextId { id, context }| IdPlace {
                id,
                subject: context.filter(|name| name != ".").map(|name| format!(":{name}:")),
            };
            (body, ids.into_iter().flatten().next().map(place))
        }
    };
    let versions = match &place {
        Some(place) => usages(client, place).await?,
        None => BTreeMap::new(),
    };
    let schema = client.parse(&body, versions.keys().next().map_or("", String::as_str)).await?;
    Ok(CachedSchema { id: place.map(|place| place.id), schema, versions })
}

/// The highest version of each subject that has an id. Deleted versions count if there are no others.
async fn usages(client: &RegistryClient, place: &IdPlace) -> Result<BTreeMap<String, i32>, RegistryError> {
    let mut usages: Vec<Usage> = Vec::new();
    for with_deleted in [false, true] {
        let request = place.request(Some("versions")).flag("deleted", with_deleted);
        usages = client.try_call(request).await?.unwrap_or_default();
        if !usages.is_empty() {
            break;
        }
    }
    usages.sort_by_key(|usage| usage.version);
    Ok(usages.into_iter().map(|usage| (usage.subject, usage.version)).collect())
}

/// The ids of the subjects whose names begin with that of a topic; none if the registry does not list them.
pub(super) async fn keys_of_topic(client: &RegistryClient, topic: &str) -> BTreeSet<SchemaKey> {
    let request = Request::get(&["schemas"]).query("subjectPrefix", topic).flag("deleted", true);
    let schemas: Vec<ContextId> = client.call(request).await.unwrap_or_default();
    schemas.into_iter().map(|schema| SchemaKey::Id(SchemaId(schema.id))).collect()
}
