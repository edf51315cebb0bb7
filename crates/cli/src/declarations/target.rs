//! The cluster that the files are applied to.

use crate::connection::channel::Channel;
use crate::connection::{ClusterAccess, security};
use crate::failure::{Failure, refused};
use ottla_admin::outboxes;
use ottla_admin::users::Mechanism;
use ottla_broker::LocalUser;
use ottla_client::{Client, Node, Security};
use ottla_wire::messages::{MetadataRequest, MetadataResponse};
use ottla_wire::{ErrorCode, Request};

pub(super) enum Target {
    Cluster {
        client: Client,
        access: ClusterAccess,
    },
    /// The node in this process, before it accepts clients.
    Node(LocalUser),
}

impl Channel for Target {
    async fn send<R: Request>(&self, request: R) -> Result<R::Response, Failure> {
        match self {
            Target::Cluster { client, .. } => client.send(request).await,
            Target::Node(user) => user.send(request).await,
        }
    }
}

impl Target {
    pub(super) async fn connect(access: ClusterAccess) -> Result<Target, Failure> {
        Ok(Target::Cluster { client: access.client().await?, access })
    }

    /// The cluster with all its topics.
    pub(super) async fn metadata(&self) -> Result<MetadataResponse, Failure> {
        let request =
            MetadataRequest { topics: None, allow_auto_topic_creation: false, ..Default::default() };
        let response = self.send(request).await?;
        refused(response.error_code, "Metadata", || "the cluster".to_owned(), None)?;
        Ok(response)
    }

    /// The principal of this run, if its settings tell.
    pub(super) fn principal(&self) -> Option<String> {
        match self {
            Target::Cluster { access, .. } => security::principal(&access.properties),
            Target::Node(_) => None,
        }
    }

    pub(super) fn logs_in_with(&self, mechanism: Mechanism) -> bool {
        matches!(self, Target::Cluster { client, .. } if client.options().security.mechanism() == Some(mechanism.name()))
    }

    /// False for Apache Kafka.
    pub(super) async fn has_outboxes(&self) -> Result<bool, Failure> {
        let Target::Cluster { client, .. } = self else { return Ok(true) };
        let Some(&Node::Id(id)) = client.brokers().await?.first() else { return Ok(false) };
        Ok(!outboxes::is_unsupported(&client.call(Node::Id(id), outboxes::probe(id)).await?))
    }

    /// Whether the user can log in with this password. No API reveals a credential, so this tries. None if the
    /// listener doesn't offer the mechanism.
    pub(super) async fn accepts_login(
        &self,
        user: &str,
        mechanism: Mechanism,
        password: &str,
    ) -> Result<Option<bool>, Failure> {
        let Target::Cluster { access, .. } = self else { return Ok(None) };
        let (_, has_sasl) = Security::protocol(&access.properties)?;
        if !has_sasl {
            return Ok(None);
        }
        let mut access = access.clone();
        access.properties.retain(|key, _| !key.starts_with("sasl."));
        let login =
            [("sasl.mechanism", mechanism.name()), ("sasl.username", user), ("sasl.password", password)];
        access.properties.extend(login.map(|(key, value)| (key.to_owned(), value.to_owned())));
        match access.client().await {
            Ok(_) => Ok(Some(true)),
            Err(failure) if failure.code() == Some(ErrorCode::SASL_AUTHENTICATION_FAILED) => Ok(Some(false)),
            Err(failure) if failure.code() == Some(ErrorCode::UNSUPPORTED_SASL_MECHANISM) => Ok(None),
            Err(failure) => Err(failure),
        }
    }
}
