//! `ottla cluster nodes`: asks each node of a cluster whether it answers, and which level it supports.

use super::{LEVEL_FEATURE, features_request};
use crate::failure::{Failure, refused};
use crate::output::out::Out;
use crate::output::terminal::say;
use ottla_admin::configs::{self, ConfigResourceType};
use ottla_client::{Client, ClientError, Node};
use ottla_types::spare::Spare;
use ottla_wire::ErrorCode;
use ottla_wire::messages::DescribeClusterRequest;
use ottla_wire::messages::describe_cluster_response::DescribeClusterBroker;
use serde_json::{Value, json};

pub(super) async fn list(client: &Client, json: bool, out: &mut Out) -> Result<(), Failure> {
    let request = DescribeClusterRequest { include_fenced_brokers: true, ..Default::default() };
    let mut cluster = client.call(Node::Any, request).await?;
    refused(
        cluster.error_code,
        "DescribeCluster",
        || "the cluster".to_owned(),
        cluster.error_message.as_deref(),
    )?;
    cluster.brokers.sort_by_key(|broker| broker.broker_id);
    // Only an Ottla cluster has a leader. Apache Kafka names a random broker as its controller.
    let has_leader = client.finalized_feature(LEVEL_FEATURE).await? > 0;
    client.brokers().await?;
    let probe = |broker: &DescribeClusterBroker| {
        (!broker.is_fenced).then(|| tokio::spawn(highest_level(client.clone(), broker.broker_id)))
    };
    let probes: Vec<_> = cluster.brokers.iter().map(probe).collect();
    let mut objects = Vec::new();
    for (broker, probe) in cluster.brokers.iter().zip(probes) {
        let id = broker.broker_id;
        let (state, highest_level) = match probe {
            None => ("fenced", None),
            Some(probe) => match probe.await.map_err(|error| Failure::new(error.to_string()))? {
                Ok(level) => ("live", level),
                Err(error) => {
                    say(format!("node {id}: {}", Failure::from(error)));
                    ("unreachable", None)
                }
            },
        };
        let role = match has_leader {
            true if id == cluster.controller_id => "leader",
            true => "replica",
            false => "broker",
        };
        objects.push(json!({
            "node": id,
            "role": role,
            "state": state,
            "host": &*broker.host,
            "port": broker.port,
            "zone": broker.rack.as_deref(),
            "highest_level": highest_level,
        }));
    }
    if has_leader {
        objects.extend(spares(client).await?.into_iter().map(spare_row));
    }
    Ok(out.objects(json, &["node", "role", "state", "host", "port", "zone", "highest_level"], &objects)?)
}

/// A leader of an earlier version knows no spares.
async fn spares(client: &Client) -> Result<Vec<Spare>, Failure> {
    let request = configs::describe(ConfigResourceType::Spares, "");
    let result = client.call(Node::Any, request).await?.results.pop().unwrap_or_default();
    if ErrorCode(result.error_code) == ErrorCode::CLUSTER_AUTHORIZATION_FAILED {
        say("spares are not listed, because that requires DESCRIBE on the cluster");
    }
    Ok(result.configs.iter().filter_map(|row| Spare::parse(&row.name, row.value.as_deref()?)).collect())
}

/// A spare has no id, and no address for clients, so its row shows the internal one.
fn spare_row(Spare { internal, highest_level, zone }: Spare) -> Value {
    let (host, port) = internal.rsplit_once(':').unwrap_or((&internal, ""));
    json!({
        "node": null,
        "role": "spare",
        "state": "ready",
        "host": host,
        "port": port.parse::<u16>().ok(),
        "zone": zone,
        "highest_level": highest_level,
    })
}

async fn highest_level(client: Client, id: i32) -> Result<Option<i16>, ClientError> {
    let features = client.call(Node::Id(id), features_request()).await?.supported_features;
    Ok(features.iter().find(|one| &*one.name == LEVEL_FEATURE).map(|one| one.max_version))
}
