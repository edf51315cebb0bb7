//! Notices dead letters that were sent back before, and remembers those that are sent.

use super::places::Places;
use crate::error::HttpError;
use crate::format::plural;
use crate::kafka::send;
use crate::request::PageRequest;
use crate::shard::redriven;
use axum::http::StatusCode;
use ottla_admin::redriven::{commit, group_of};
use ottla_broker::Resource;
use ottla_types::acl::Operation;
use std::collections::BTreeSet;

/// Removes the records that were already sent back from `places`. Returns a message if there were any.
pub(super) async fn remove(
    request: &PageRequest,
    topic: &str,
    places: &mut Places,
) -> Result<Option<String>, HttpError> {
    let redriven = redriven::of_topic(&request.app.broker, topic.to_owned()).await?;
    let is_repeat =
        |(partition, offset): &(i32, i64)| redriven.get(partition).is_some_and(|sent| sent.contains(*offset));
    let repeats: Vec<_> = places.extract_if(.., is_repeat).collect();
    let is_uncertain = repeats.iter().any(|(partition, offset)| redriven[partition].is_uncertain(*offset));
    let verb = if is_uncertain { "may already have sent" } else { "has already sent" };
    Ok((!repeats.is_empty())
        .then(|| format!("an earlier redrive {verb} {}", plural(repeats.len(), "selected message"))))
}

pub(super) fn refusal(repeats: &str) -> HttpError {
    HttpError::new(
        StatusCode::CONFLICT,
        format!("nothing was sent, because {repeats}; to repeat it, tick the box in the form"),
    )
}

pub(super) fn may_remember(request: &PageRequest, topic: &str) -> bool {
    request.user.may(Operation::Read, Resource::Group(&group_of(topic)))
}

pub(super) async fn remember(request: &PageRequest, topic: &str, sent: Places) -> Result<(), HttpError> {
    let mut redriven = redriven::of_topic(&request.app.broker, topic.to_owned()).await?;
    for (partition, offset) in &sent {
        redriven.entry(*partition).or_default().add(*offset..offset + 1);
    }
    let changed = BTreeSet::from_iter(sent.iter().map(|(partition, _)| *partition));
    if !changed.is_empty() {
        let offsets = changed.into_iter().map(|partition| (partition, &redriven[&partition]));
        send(&request.user.local, commit(topic, offsets), 9, |_| None).await?;
    }
    Ok(())
}
