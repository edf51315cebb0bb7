//! A registry on a medium in memory, and Avro schemas in a few words.

use ottla_broker::host::{self, Host, HostOptions, Snapshots};
use ottla_broker::registry::{
    Deletion, Registration, Registry, RegistryCode, RegistryError, SchemaBody, SubjectConfig, SubjectFilter,
    Visibility,
};
use ottla_broker::{AdvertisedAddress, Context, ContextOptions, Limits};
use ottla_core::config::Settings;
use ottla_registry_formats::framing::SchemaKey;
use ottla_store::{Medium, MemoryMedium, Options};
use ottla_types::registry::{Compatibility, SchemaId, SchemaReference};
use std::fmt::Debug;
use std::ops::Deref;
use std::sync::Arc;

pub(crate) struct Node {
    registry: Registry,
    pub(crate) host: Host,
}

impl Deref for Node {
    type Target = Registry;

    fn deref(&self) -> &Registry {
        &self.registry
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        self.host.stop();
    }
}

impl Node {
    pub(crate) async fn new() -> Node {
        Node::on(Arc::new(MemoryMedium::new()), Limits::default()).await
    }

    pub(crate) async fn on(medium: Arc<dyn Medium>, limits: Limits) -> Node {
        let options = HostOptions {
            settings: Settings::default(),
            log: Options { segment_size: 1 << 20, ..Options::memory() },
            cluster_id: "ottla-test-cluster-id0".to_owned(),
            snapshots: Snapshots { piece: 4, ..Snapshots::every(1 << 30) },
        };
        let started = host::start(medium, options).unwrap();
        let advertised = AdvertisedAddress { host: "localhost".to_owned(), port: 1 };
        let options = ContextOptions { limits, ..ContextOptions::new(advertised, "memory") };
        let context = Context::new(started.host.clone(), started.reader, options).await.unwrap();
        Node { registry: Registry::new(&Arc::new(context)), host: started.host }
    }

    /// The version and the id.
    pub(crate) async fn add(&self, subject: &str, request: Registration) -> (i32, i32) {
        let version = self.register(subject, request).await.unwrap();
        (version.version, version.schema.id.0)
    }

    pub(crate) async fn set_level(&self, scope: &str, level: Compatibility) {
        self.set_config(scope, SubjectConfig { compatibility: Some(level), ..Default::default() })
            .await
            .unwrap();
    }

    pub(crate) async fn purge(&self, subject: &str) {
        self.delete_subject(subject, Deletion::Soft).await.unwrap();
        self.delete_subject(subject, Deletion::Permanent).await.unwrap();
    }

    pub(crate) async fn names(&self, prefix: &str, visibility: Visibility) -> Vec<String> {
        self.subjects(&SubjectFilter { prefix: prefix.to_owned(), visibility }).await.unwrap()
    }
}

pub(crate) fn code<T: Debug>(result: Result<T, RegistryError>) -> RegistryCode {
    result.unwrap_err().code
}

pub(crate) fn id(id: i32) -> SchemaKey {
    SchemaKey::Id(SchemaId(id))
}

pub(crate) fn text(text: &str) -> Registration {
    Registration { body: SchemaBody { text: text.into(), ..Default::default() }, ..Default::default() }
}

/// A record with fields of the form `name:type`, or `name:type=default`.
pub(crate) fn named(name: &str, fields: &[&str]) -> Registration {
    let field = |field: &&str| {
        let (name, rest) = field.split_once(':').unwrap();
        match rest.split_once('=') {
            Some((kind, default)) => {
                format!(r#"{{"name": "{name}", "type": "{kind}", "default": {default}}}"#)
            }
            None => format!(r#"{{"name": "{name}", "type": "{rest}"}}"#),
        }
    };
    let fields = fields.iter().map(field).collect::<Vec<_>>().join(", ");
    text(&format!(r#"{{"type": "record", "name": "{name}", "fields": [{fields}]}}"#))
}

pub(crate) fn record(fields: &[&str]) -> Registration {
    named("R", fields)
}

/// A record with one field of a type, which a version of a subject defines.
pub(crate) fn using(name: &str, used: &str, subject: &str, version: i32) -> Registration {
    let mut request = named(name, &[&format!("used:{used}")]);
    request.body.references =
        vec![SchemaReference { name: used.to_owned(), subject: subject.to_owned(), version }];
    request
}

pub(crate) fn imported(request: Registration, id: i32, version: Option<i32>) -> Registration {
    Registration { id: Some(SchemaId(id)), version, ..request }
}
