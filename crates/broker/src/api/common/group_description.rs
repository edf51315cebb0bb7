//! Shared by the APIs that describe consumer, share and streams groups: errors and authorization (G-06, G-92).

use super::authorization::{Verdict, take_denied};
use crate::context::Context;
use crate::host::HostError;
use crate::security::authorizer::{Resource, Rights};
use crate::session::Session;
use ottla_core::Shard;
use ottla_types::acl::Operation;
use ottla_wire::{ErrorCode, Text};

/// The row of a group in a response.
pub(crate) trait GroupDescription: Sized + Send + 'static {
    /// None if there is no group of this type.
    fn of(shard: &Shard, group_id: &Text) -> Option<Self>;
    fn refused(group_id: Text, code: ErrorCode, error_message: Option<Text>) -> Self;
    /// The topics that the client must be allowed to describe.
    fn topics(&self) -> impl Iterator<Item = &Text>;
    fn with_operations(self, authorized_operations: i32) -> Self;
    /// About how much memory the row owns, in bytes.
    fn heap_bytes(&self) -> usize;
}

/// The memory of a list, in bytes. `heap_bytes` is what an item owns.
pub(crate) fn list_bytes<T>(items: &[T], heap_bytes: impl Fn(&T) -> usize) -> usize {
    size_of_val(items) + items.iter().map(heap_bytes).sum::<usize>()
}

/// The bytes of the texts that are present.
pub(crate) fn text_bytes<const N: usize>(texts: [Option<&Text>; N]) -> usize {
    texts.into_iter().flatten().map(|text| text.len()).sum()
}

/// DESCRIBE on each group. The topics are checked when the group has been read.
pub(crate) fn authorize<G: GroupDescription, R: 'static>(
    group_ids: &mut Vec<Text>,
    rights: &Rights<'_>,
    rows: fn(&mut R) -> &mut Vec<G>,
) -> Verdict<R> {
    let denied = take_denied(group_ids, |group| rights.allows(Operation::Describe, Resource::Group(group)));
    Verdict::without(denied, move |response, denied| {
        rows(response)
            .extend(denied.into_iter().map(|id| G::refused(id, ErrorCode::GROUP_AUTHORIZATION_FAILED, None)));
    })
}

pub(crate) async fn describe<G: GroupDescription>(
    ctx: &Context,
    session: &Session,
    group_ids: Vec<Text>,
    with_operations: bool,
) -> Result<Vec<G>, HostError> {
    let find = |shard: &Shard, group_id: &Text| (G::of(shard, group_id), group_id.clone());
    let heap_bytes =
        |(group, group_id): &(Option<G>, Text)| group_id.len() + group.as_ref().map_or(0, G::heap_bytes);
    let groups = ctx.rows().describe(group_ids, find, heap_bytes).await?;
    let rights = ctx.rights(session);
    let rows = groups.into_iter().map(|(group, group_id)| {
        let (code, why) = match group {
            None if group_id.is_empty() => (ErrorCode::INVALID_GROUP_ID, "the group id is empty"),
            None => (ErrorCode::GROUP_ID_NOT_FOUND, "there is no group of this type with this id"),
            Some(group)
                if !group.topics().all(|name| rights.probes(Operation::Describe, Resource::Topic(name))) =>
            {
                (
                    ErrorCode::TOPIC_AUTHORIZATION_FAILED,
                    "the group uses topics that the client is not authorized to describe",
                )
            }
            Some(group) if with_operations => {
                return group.with_operations(rights.operations(Resource::Group(&group_id)));
            }
            Some(group) => return group,
        };
        G::refused(group_id, code, Some(Text::from_static(why)))
    });
    Ok(rows.collect())
}
