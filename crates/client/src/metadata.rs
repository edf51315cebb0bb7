//! Looking up brokers, topics and leaders: the Metadata request.

use crate::batch::{Batch, BatchResults, Destination, Results, all_ok, only};
use crate::client::Client;
use crate::cluster::{Node, Topic};
use crate::error::{ClientError, check};
use ottla_wire::messages::metadata_request::MetadataRequestTopic;
use ottla_wire::messages::metadata_response::MetadataResponseTopic;
use ottla_wire::messages::{MetadataRequest, MetadataResponse};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

struct FindTopics<'a> {
    client: &'a Client,
    create: bool,
}

impl Client {
    /// A topic by name, from the cache or the broker. With `create` the broker may create it, if it is configured so.
    pub async fn topic(&self, name: &str, create: bool) -> Result<Topic, ClientError> {
        only(self.shared_topics([name.to_owned()], create).await).map(Arc::unwrap_or_clone)
    }

    /// As [`Client::topic`], for many topics in one round trip, and without copying them. Nothing is retried.
    pub async fn shared_topics(
        &self,
        names: impl IntoIterator<Item = String>,
        create: bool,
    ) -> Results<String, Arc<Topic>> {
        let mut topics = Results::new();
        let mut unknown = Vec::new();
        for name in BTreeSet::from_iter(names) {
            match self.view().topics.get(&name) {
                Some(topic) => _ = topics.insert(name, Ok(Arc::clone(topic))),
                None => unknown.push(name),
            }
        }
        let found = self.send_keys(&FindTopics { client: self, create }, Node::Any, &unknown).await;
        let usable = found.values().flatten().map(|topic| (topic.name.clone(), Arc::clone(topic)));
        self.view().topics.extend(usable);
        topics.extend(found);
        topics
    }

    /// As [`Client::topic`], retried until every partition has a leader.
    pub async fn ready_topic(&self, name: &str, create: bool) -> Result<Topic, ClientError> {
        let topics = self.ready_topics(&[name.to_owned()], create).await?;
        Ok(Topic::clone(&topics[name]))
    }

    /// The same for many topics.
    pub(crate) async fn ready_topics(
        &self,
        names: &[String],
        create: bool,
    ) -> Result<BTreeMap<String, Arc<Topic>>, ClientError> {
        let ready = || async move {
            let topics = all_ok(self.shared_topics(names.iter().cloned(), create).await)?;
            for topic in topics.values() {
                topic.partitions.keys().try_for_each(|partition| topic.leader(*partition).map(drop))?;
            }
            Ok(topics)
        };
        let what = match names {
            [name] => format!("topic {name:?} to have leaders"),
            _ => "the topics to have leaders".to_owned(),
        };
        self.retrying(&what, ready).await
    }

    /// All topics, from the broker, sorted by name.
    pub async fn topics(&self) -> Result<Vec<Topic>, ClientError> {
        let request =
            MetadataRequest { topics: None, allow_auto_topic_creation: false, ..Default::default() };
        let found = self.metadata(request).await?.topics;
        let mut topics: Vec<Topic> = found.into_iter().map(Topic::from).collect();
        topics.sort_by(|a, b| a.name.cmp(&b.name));
        // A topic with an error has no partitions, and is not cached.
        let usable = topics.iter().filter(|topic| !topic.partitions.is_empty());
        self.view().topics = usable.map(|topic| (topic.name.clone(), Arc::new(topic.clone()))).collect();
        Ok(topics)
    }

    /// All brokers, as a broker lists them now.
    pub async fn brokers(&self) -> Result<Vec<Node>, ClientError> {
        let request = MetadataRequest {
            topics: Some(Vec::new()),
            allow_auto_topic_creation: false,
            ..Default::default()
        };
        Ok(self.metadata(request).await?.brokers.iter().map(|broker| Node::Id(broker.node_id)).collect())
    }

    async fn metadata(&self, request: MetadataRequest) -> Result<MetadataResponse, ClientError> {
        let response = self.call(Node::Any, request).await?;
        self.note_brokers(&response)?;
        Ok(response)
    }

    fn note_brokers(&self, response: &MetadataResponse) -> Result<(), ClientError> {
        check(response.error_code, "Metadata", || "the cluster".to_owned())?;
        let brokers = response.brokers.iter().map(|b| (b.node_id, format!("{}:{}", b.host, b.port)));
        self.view().brokers = brokers.collect();
        Ok(())
    }
}

impl Batch for FindTopics<'_> {
    type Key = String;
    type Value = Arc<Topic>;
    type Request = MetadataRequest;

    fn destination<'a>(&self, _: &'a String) -> Destination<'a> {
        Destination::Node(Node::Any)
    }

    fn request(&self, names: &[String], _: i16) -> MetadataRequest {
        let topic =
            |name: &String| MetadataRequestTopic { name: Some(name.as_str().into()), ..Default::default() };
        MetadataRequest {
            topics: Some(names.iter().map(topic).collect()),
            allow_auto_topic_creation: self.create,
            ..Default::default()
        }
    }

    fn results(
        &self,
        _: &[String],
        response: MetadataResponse,
        _: i16,
    ) -> Result<BatchResults<Self>, ClientError> {
        self.client.note_brokers(&response)?;
        let result = |found: MetadataResponseTopic| {
            let name = found.name.as_deref().unwrap_or_default().to_owned();
            let checked = check(found.error_code, "Metadata", || format!("topic {name:?}"));
            (name, checked.map(|()| Arc::new(Topic::from(found))))
        };
        Ok(response.topics.into_iter().map(result).collect())
    }
}
