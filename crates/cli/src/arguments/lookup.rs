//! Finds the topics and partitions that a command names, and suggests a name after a typo.

use crate::failure::Failure;
use crate::output::out::counted;
use clap::Args;
use ottla_client::{Client, ClientError, Topic, TopicPartition};
use ottla_pattern::{Alphabet, JavaPattern, Re2Pattern};
use ottla_wire::ErrorCode;
use std::collections::BTreeSet;
use std::sync::Arc;

#[derive(Args)]
pub(crate) struct TopicSelection {
    /// Topic names.
    #[arg(required = true, value_name = "TOPIC")]
    topics: Vec<String>,
    /// Treat the names as regular expressions. Each must match a whole topic name; internal topics never match.
    #[arg(short, long, requires = "topics")]
    regex: bool,
}

#[derive(Args)]
pub(crate) struct PartitionFlag {
    /// Only use these partitions (comma-separated).
    #[arg(short, long, value_name = "NUMBERS", value_delimiter = ',', allow_negative_numbers = true)]
    partition: Vec<i32>,
}

impl From<i32> for PartitionFlag {
    fn from(partition: i32) -> PartitionFlag {
        PartitionFlag { partition: vec![partition] }
    }
}

impl TopicSelection {
    pub(crate) fn one(name: &str, regex: bool) -> TopicSelection {
        TopicSelection { topics: vec![name.to_owned()], regex }
    }

    /// The selected topics, sorted by name. Fails if a named topic is missing, or if no topic matches.
    pub(crate) async fn resolve(&self, client: &Client) -> Result<Vec<Topic>, Failure> {
        if !self.regex {
            return topics_or_all(client, &self.topics).await;
        }
        let found = self.existing(client).await?;
        if found.is_empty() {
            return Err(Failure::new(format!("no topic matches {}", self.topics.join(" or "))).remedy(
                "An expression must match the whole name; run `ottla topic list` to see the topics.",
            ));
        }
        Ok(found)
    }

    /// Those of the selected topics that exist.
    pub(crate) async fn existing(&self, client: &Client) -> Result<Vec<Topic>, Failure> {
        let mut topics = client.topics().await?;
        if self.regex {
            let patterns = self.topics.iter().map(|text| whole_match(text)).collect::<Result<Vec<_>, _>>()?;
            topics.retain(|topic| !topic.internal && patterns.iter().any(|pattern| pattern(&topic.name)));
        } else {
            let names = BTreeSet::from_iter(&self.topics);
            topics.retain(|topic| names.contains(&topic.name));
        }
        Ok(topics)
    }
}

pub(crate) type NameFilter = Box<dyn Fn(&str) -> bool + Send>;

/// Takes the dialect of subscriptions, RE2/J. Kafka's tools take that of Java, so it gets what RE2/J refuses.
pub(crate) fn whole_match(text: &str) -> Result<NameFilter, Failure> {
    if let Ok(pattern) = Re2Pattern::compile(text, Alphabet::Ascii) {
        return Ok(Box::new(move |name| pattern.matches(name)));
    }
    let pattern = JavaPattern::compile(text)
        .map_err(|error| Failure::usage(format!("{text:?} is not a valid regular expression: {error}")))?;
    Ok(Box::new(move |name| pattern.matches(name) == Ok(true)))
}

impl PartitionFlag {
    pub(crate) fn is_set(&self) -> bool {
        !self.partition.is_empty()
    }

    /// The given partitions, or all, sorted.
    pub(crate) fn resolve(&self, topic: &Topic) -> Result<Vec<i32>, Failure> {
        if let Some(missing) = self.partition.iter().find(|number| !topic.partitions.contains_key(number)) {
            let count = counted(topic.partitions.len(), "partition");
            return Err(Failure::new(format!("topic {:?} has no partition {missing}", topic.name))
                .remedy(format!("It has {count}, numbered from 0.")));
        }
        Ok(topic
            .partitions
            .keys()
            .copied()
            .filter(|number| !self.is_set() || self.partition.contains(number))
            .collect())
    }

    /// The same for each of the topics.
    pub(crate) fn resolve_all(&self, topics: &[Topic]) -> Result<Vec<TopicPartition>, Failure> {
        let mut partitions = Vec::new();
        for topic in topics {
            partitions.extend(TopicPartition::list(&topic.name, self.resolve(topic)?));
        }
        Ok(partitions)
    }
}

/// The named topics, or all if there is no name, sorted.
pub(crate) async fn topics_or_all(client: &Client, names: &[String]) -> Result<Vec<Topic>, Failure> {
    if names.is_empty() {
        return Ok(client.topics().await?);
    }
    let mut topics = Vec::new();
    for (name, found) in client.shared_topics(names.to_vec(), false).await {
        match found {
            Ok(topic) => topics.push(Arc::unwrap_or_clone(topic)),
            Err(error) => return Err(suggest_topic(client, &name, error).await),
        }
    }
    Ok(topics)
}

pub(crate) async fn topic(client: &Client, name: &str) -> Result<Topic, Failure> {
    match client.topic(name, false).await {
        Ok(topic) => Ok(topic),
        Err(error) => Err(suggest_topic(client, name, error).await),
    }
}

/// Adds a similar name if the error says that the topic does not exist.
pub(crate) async fn suggest_topic(client: &Client, name: &str, error: ClientError) -> Failure {
    if !error.is(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION) {
        return error.into();
    }
    Failure::from(error).suggest(name, names(&client.topics().await.unwrap_or_default()))
}

pub(crate) fn names(topics: &[Topic]) -> Vec<String> {
    topics.iter().map(|topic| topic.name.clone()).collect()
}
