//! Topic ids: new ones, and their form on the wire.

use crate::host::randomness::{NoRandomness, Randomness};
use ottla_types::TopicId;
use ottla_wire::Uuid;

/// A topic id as the wire has it.
pub(crate) fn to_uuid(id: TopicId) -> Uuid {
    Uuid(id.0)
}

/// A topic id from the wire.
pub(crate) fn to_topic_id(id: Uuid) -> TopicId {
    TopicId(id.0)
}

/// A random id for a new topic: a UUID whose base64 text does not begin with '-', because command lines would take it
/// for a flag.
///
/// # Errors
/// The system gives no random bytes.
pub(crate) fn random_topic_id(randomness: &Randomness) -> Result<TopicId, NoRandomness> {
    let mut bytes = randomness.uuid()?;
    bytes[0] &= 0x7f;
    Ok(TopicId(bytes))
}
