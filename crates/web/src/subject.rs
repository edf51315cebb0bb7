//! Subjects of the schema registry: what their names say, and which of them belong to a topic.
//!
//! Serializers name a subject `TOPIC-key`, `TOPIC-value` or `TOPIC-RECORD`, and rights follow the same rule.
//! Outside of the default context, a name begins with `:.CONTEXT:`.

use crate::format::url_encode;
use ottla_broker::registry::{Registry, RegistryError, SubjectFilter, Visibility};
use ottla_broker::{Resource, SubjectRight};

/// The prefix that selects the subjects of all contexts.
pub(crate) const ALL_CONTEXTS: &str = ":*:";

/// Splits a name after its context, such as `:.staging:`. The first part is empty in the default context.
pub(crate) fn split_context(subject: &str) -> (&str, &str) {
    let end = subject.strip_prefix(":.").and_then(|rest| rest.find(':')).map_or(0, |at| at + 3);
    subject.split_at(end)
}

/// The topic that a subject belongs to, and the remainder of its name: `key`, `value` or the name of a record.
pub(crate) fn split_topic(subject: &str) -> Option<(&str, &str)> {
    let (_, Resource::Topic(topic)) = SubjectRight::Read.acl(subject) else { return None };
    Some((topic, split_context(subject).1.strip_prefix(topic)?.strip_prefix('-')?))
}

/// The subjects that belong to a topic, in all contexts.
pub(crate) async fn of_topic(
    registry: &Registry,
    topic: &str,
    visibility: Visibility,
) -> Result<Vec<String>, RegistryError> {
    let filter = SubjectFilter { prefix: format!("{ALL_CONTEXTS}{topic}-"), visibility };
    let mut subjects = registry.subjects(&filter).await?;
    subjects.retain(|subject| split_topic(subject).is_some_and(|(owner, _)| owner == topic));
    Ok(subjects)
}

/// The address of the page of a subject.
pub(crate) fn link(subject: &str) -> String {
    format!("/schema?subject={}", url_encode(subject))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_has_a_context_and_a_topic() {
        assert_eq!(split_context(":.eu-west:a:b"), (":.eu-west:", "a:b"));
        assert_eq!([split_context("a:.b:"), split_context(":.a")], [("", "a:.b:"), ("", ":.a")]);
        assert_eq!(split_topic(":.eu:orders-eu-value"), Some(("orders-eu", "value")));
        assert_eq!(split_topic("orders-shop.Order"), Some(("orders", "shop.Order")));
        assert_eq!([split_topic(":.eu-west:shop.Order"), split_topic("orders-archive")], [None, None]);
    }
}
