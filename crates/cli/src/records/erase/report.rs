//! What an erasure has removed, and every place that may still have matching records.

use super::search::{Matches, Search};
use crate::arguments::deleted_topics;
use crate::arguments::position::time_text;
use crate::failure::Failure;
use crate::output::out::{Out, counted};
use ottla_client::Client;
use ottla_types::Millis;
use serde_json::{Value, json};

/// Its records are positions, which are not worth reading.
const OFFSETS_TOPIC: &str = "__consumer_offsets";

#[derive(Default)]
pub(super) struct Report {
    pub(super) is_dry_run: bool,
    pub(super) topics: Vec<ErasedTopic>,
    /// The window of the history; 0 without one.
    pub(super) history: Millis,
    /// None if they were not searched.
    pub(super) others: Option<OtherTopics>,
}

pub(super) struct ErasedTopic {
    keys: usize,
    /// Before the compaction.
    pub(super) matches: Matches,
    /// After it.
    pub(super) remaining: Option<Matches>,
}

#[derive(Default)]
pub(super) struct OtherTopics {
    matching: Vec<Matches>,
    /// The name of each topic that could not be read, and the reason.
    unsearched: Vec<(String, String)>,
}

impl ErasedTopic {
    pub(super) fn new(keys: usize, matches: Matches) -> ErasedTopic {
        ErasedTopic { keys, matches, remaining: None }
    }

    fn remaining_values(&self) -> usize {
        self.remaining.as_ref().map_or(0, |remaining| remaining.values)
    }
}

impl Report {
    pub(super) async fn search_others(
        &mut self,
        client: &Client,
        search: &mut Search<'_>,
        named: &[String],
    ) -> Result<(), Failure> {
        let mut others = OtherTopics::default();
        let mut topics = client.topics().await?;
        topics.retain(|topic| topic.name != OFFSETS_TOPIC && !named.contains(&topic.name));
        // Topics that cannot be searched are singled out by halving.
        let mut pending = vec![&topics[..]];
        while let Some(topics) = pending.pop() {
            match (search.matches(topics).await, topics) {
                (Ok(all), _) => {
                    others.matching.extend(all.into_iter().filter(|matches| matches.newest.is_some()))
                }
                (Err(failure), [topic]) if !failure.is_outage() => {
                    others.unsearched.push((topic.name.clone(), failure.what().to_owned()));
                }
                (Err(failure), [_, _, ..]) if !failure.is_outage() => {
                    let (first, second) = topics.split_at(topics.len() / 2);
                    pending.extend([second, first]);
                }
                (Err(failure), _) => return Err(failure),
            }
        }
        let deleted = match deleted_topics::candidates(client).await {
            Ok(deleted) => deleted,
            Err(failure) if failure.is_outage() => return Err(failure),
            // This broker keeps no deleted topics.
            Err(_) => Vec::new(),
        };
        let reason = "it is deleted, but can be undeleted";
        others.unsearched.extend(deleted.into_iter().map(|one| (one.topic.name, reason.to_owned())));
        self.others = Some(others);
        Ok(())
    }

    /// Fails if a named topic has a matching value after the erasure.
    pub(super) fn print(&self, json: bool, out: &mut Out) -> Result<(), Failure> {
        if json {
            out.json(&self.to_json())?;
        } else {
            self.lines().iter().try_for_each(|line| out.line(line))?;
        }
        let Some(topic) = self.topics.iter().find(|topic| topic.remaining_values() > 0) else {
            return Ok(());
        };
        let ErasedTopic { matches: Matches { topic: name, .. }, .. } = topic;
        Err(Failure::new(format!(
            "topic {name:?} still has {}",
            counted(topic.remaining_values(), "matching record")
        ))
        .remedy("Stop the application that is still writing them, and run this command again."))
    }

    fn lines(&self) -> Vec<String> {
        let mut lines = Vec::from_iter(self.topics.iter().map(|topic| self.line_of(topic)));
        if self.topics.iter().any(|topic| topic.keys > 0) && !self.is_dry_run {
            lines.push("the keys remain in their tombstones for delete.retention.ms".to_owned());
        }
        if self.history > Millis(0) {
            let window = jiff::SignedDuration::from_millis(self.history.0);
            lines.push(format!(
                "the history keeps the erased records for another {window:#}, and up to an eighth more"
            ));
        }
        let Some(OtherTopics { matching, unsearched }) = &self.others else { return lines };
        for Matches { topic, values, tombstones, newest, .. } in matching {
            let records = counted(values + tombstones, "matching record");
            lines.push(format!(
                "{topic} still has {records}; the newest is from {}",
                time_text(newest.unwrap_or(0))
            ));
        }
        lines.extend(unsearched.iter().map(|(topic, why)| format!("{topic} was not searched: {why}")));
        if matching.is_empty() && unsearched.is_empty() {
            lines.push("no other topic has a matching record".to_owned());
        }
        lines
    }

    fn line_of(&self, topic: &ErasedTopic) -> String {
        let Matches { topic: name, values, ends, .. } = &topic.matches;
        if *values == 0 && topic.keys == 0 {
            return format!("{name}: no matching record");
        }
        let verb = if self.is_dry_run { "would erase" } else { "erased" };
        let records = counted(values.saturating_sub(topic.remaining_values()), "record");
        format!(
            "{name}: {verb} {records} from {}, and {}",
            counted(ends.len(), "partition"),
            counted(topic.keys, "key")
        )
    }

    fn to_json(&self) -> Value {
        let erased = |topic: &ErasedTopic| {
            json!({
                "topic": topic.matches.topic,
                "keys": topic.keys,
                "records": topic.matches.values,
                "partitions": Vec::from_iter(topic.matches.ends.keys()),
                "remaining_records": topic.remaining.as_ref().map(|remaining| remaining.values),
            })
        };
        let matching = |Matches { topic, values, tombstones, newest, .. }: &Matches| json!({ "topic": topic, "records": values + tombstones, "newest": newest.map(time_text) });
        let unsearched = |(topic, why): &(String, String)| json!({ "topic": topic, "reason": why });
        let others = self.others.as_ref();
        json!({
            "dry_run": self.is_dry_run,
            "topics": Vec::from_iter(self.topics.iter().map(erased)),
            "history_ms": (!self.is_dry_run).then_some(self.history.0),
            "other_topics": others.map(|others| Vec::from_iter(others.matching.iter().map(matching))),
            "unsearched_topics": others.map(|others| Vec::from_iter(others.unsearched.iter().map(unsearched))),
        })
    }
}
