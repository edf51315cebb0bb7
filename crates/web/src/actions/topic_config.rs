//! Reviews the change of a topic's key, and says what retention would delete afterwards.

use super::change::Change;
use super::forms::{find_key, find_topic};
use super::input::{setting_text, unless_ticked};
use super::proposal::{ChangeTable, Premise, Proposal};
use crate::error::HttpError;
use crate::format::{moment, plural, size};
use crate::guard::Form;
use crate::request::PageRequest;
use crate::shard::config::{self, KeyRow};
use crate::shard::records::search_ranges;
use crate::shard::topics::TopicDetail;
use jiff::Timestamp;
use ottla_admin::units::without_unit;

const RETENTION_KEYS: [&str; 3] = ["cleanup.policy", "retention.ms", "retention.bytes"];

pub(super) async fn propose(request: &PageRequest, form: &Form) -> Result<Proposal<Change>, HttpError> {
    let topic = request.text("topic");
    let detail = find_topic(request).await?;
    let KeyRow { name: key, value: current, .. } = find_key(request).await?;
    let current = current.unwrap_or_default();
    let value = unless_ticked(form, "inherit", without_unit(&key, form.text("value")?.trim()), &current)?;
    let (effective, shown) = match &value {
        Some(value) => (value.clone(), setting_text(&key, value)),
        None => {
            let default = config::topic_default(&request.app.broker, key.clone()).await?.unwrap_or_default();
            let shown = format!("the broker's default: {}", setting_text(&key, &default));
            (default, shown)
        }
    };
    let remarks = match RETENTION_KEYS.contains(&&*key) {
        true => deletions(request, &detail, &key, &effective).await?,
        false => Vec::new(),
    };
    let table = ChangeTable::new(
        ["Key", "Current value", "New value"],
        [[key.clone(), setting_text(&key, &current), shown]],
    );
    let premise = Premise::topic(&topic, &detail.id);
    let proposal = Proposal::new(Change::ConfigureTopic { topic, key, value }, table);
    Ok(Proposal { remarks, ..proposal }.relying_on([premise]).relying_on_table())
}

/// What retention will delete of the present records once `key` has this value.
async fn deletions(
    request: &PageRequest,
    detail: &TopicDetail,
    key: &str,
    value: &str,
) -> Result<Vec<String>, HttpError> {
    let broker = &request.app.broker;
    let keys = config::of_topic(broker, request.text("topic")).await?.unwrap_or_default();
    let [policy, retention_ms, retention_bytes] =
        RETENTION_KEYS.map(|name| if name == key { value } else { config::value_in(&keys, name) });
    let limit = |text: &str| text.parse::<u64>().ok().filter(|_| policy.contains("delete"));
    let mut remarks = Vec::new();
    if let Some(millis) = limit(retention_ms) {
        let oldest = Timestamp::now().as_millisecond().saturating_sub_unsigned(millis);
        let kept = search_ranges(broker, request.text("topic"), Some(oldest)).await?.unwrap_or_default();
        let older =
            kept.iter().zip(&detail.partitions).map(|(kept, all)| (kept.offsets.start - all.start).max(0));
        remarks.extend(Some(older.sum::<i64>()).filter(|count| *count > 0).map(|count| {
            format!("this will delete about {} from before {} UTC", plural(count, "record"), moment(oldest))
        }));
    }
    if let Some(bytes) = limit(retention_bytes) {
        let excess: u64 = detail.partitions.iter().map(|one| one.bytes.saturating_sub(bytes)).sum();
        remarks.extend(
            (excess > 0).then(|| format!("this will delete about {} of the oldest records", size(excess))),
        );
    }
    Ok(remarks)
}
