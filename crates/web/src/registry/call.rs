//! A request that was admitted, and the state that the requests of one address share.

use super::admission::{Entrance, User};
use super::answer::{self, Item, SchemaView};
use super::body;
use super::error::ApiError;
use super::memory::Memory;
use super::target::{Query, Target};
use crate::App;
use axum::response::Response;
use ottla_broker::LocalUser;
use ottla_broker::registry::{Registration, Registry};
use ottla_types::registry::SchemaType;
use serde_json::Value;
use std::fmt::Display;
use std::sync::Arc;

/// What a handler returns.
pub(super) type Outcome = Result<Response, ApiError>;

/// The registry at one address.
pub(super) struct Service {
    pub(super) app: Arc<App>,
    pub(super) entrance: Entrance,
    pub(super) registry: Registry,
    pub(super) memory: Memory,
}

impl Service {
    pub(super) fn new(app: &Arc<App>, entrance: Entrance) -> Arc<Service> {
        let registry = Registry::new(&app.broker);
        Arc::new(Service { app: Arc::clone(app), entrance, registry, memory: Memory::default() })
    }
}

/// What a handler receives.
pub(super) struct Call {
    pub(super) service: Arc<Service>,
    pub(super) user: User,
    pub(super) target: Target,
    pub(super) query: Query,
    /// An object, or null.
    pub(super) body: Value,
}

impl Call {
    pub(super) fn registry(&self) -> &Registry {
        &self.service.registry
    }

    /// The registry for a change that the history notes with its user.
    pub(super) fn registry_as_user(&self) -> Registry {
        self.registry().used_by(self.local_user().map(LocalUser::author))
    }

    fn local_user(&self) -> Option<&LocalUser> {
        match &self.user {
            User::Unlimited(Some(local)) | User::Limited(local) => Some(local),
            User::Unlimited(None) | User::AnonymousReader => None,
        }
    }

    pub(super) fn memory(&self) -> &Memory {
        &self.service.memory
    }

    /// The subject of the path; else its context, or nothing.
    pub(super) fn subject(&self) -> &str {
        &self.target.subject
    }

    /// The schema of the body. It frees the body.
    pub(super) fn take_registration(&mut self) -> Result<Registration, ApiError> {
        body::registration(&self.body.take(), self.query.is_true("normalize"))
    }

    /// Applies the parameter `format`.
    pub(super) async fn formatted(&self, mut view: SchemaView) -> Result<SchemaView, ApiError> {
        let is_serialized =
            self.query.text("format").is_some_and(|name| name.eq_ignore_ascii_case("serialized"));
        if is_serialized && view.schema.body.schema_type == SchemaType::Protobuf {
            view.parsed = Some(self.registry().parsed(&view.schema).await?);
        }
        Ok(view)
    }

    pub(super) async fn send_schema(&self, view: SchemaView) -> Outcome {
        answer::one(self.memory(), self.formatted(view).await?).await
    }

    /// Sends the part of a list that the parameters `offset` and `limit` choose.
    pub(super) async fn send_page<T: Item>(&self, items: Vec<T>) -> Outcome {
        answer::list(self.memory(), self.query.page(items)?).await
    }

    /// Writes a change to the audit log. Call it when the change is durable.
    pub(super) fn audit(&self, what: &'static str, subject: impl Display) {
        if let Some(local) = self.local_user() {
            local.audit(what, subject);
        }
    }
}
