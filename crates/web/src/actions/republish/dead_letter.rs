//! Recovers the record that a dead letter stands for.

use super::copy::{self, RecordCopy};
use crate::error::HttpError;
use crate::record::MAX_DECOMPRESSED;
use crate::request::PageRequest;
use crate::user::Right;
use ottla_admin::dead_letter::Origin;
use ottla_types::acl::Operation;

/// `place` names the dead letter in an error.
pub(super) async fn recover(
    request: &PageRequest,
    origin: &Origin,
    mut letter: RecordCopy,
    place: &str,
) -> Result<RecordCopy, HttpError> {
    if origin.is_incomplete() {
        let is_reference = letter.key.is_none() && letter.value.is_none();
        let is_same = |original: &RecordCopy| {
            is_reference || (original.key == letter.key && original.value == letter.value)
        };
        if let Some(original) = original(request, origin).await?.filter(is_same) {
            return Ok(original);
        }
        if is_reference {
            let why = format!(
                "{place} is only a reference to a record that is no longer in topic {:?}",
                origin.topic
            );
            return Err(HttpError::bad_request(why));
        }
    }
    letter.headers.retain(|(name, _)| !origin.has_added(name));
    Ok(letter)
}

async fn original(request: &PageRequest, origin: &Origin) -> Result<Option<RecordCopy>, HttpError> {
    let Some(place) = origin.partition.zip(origin.offset) else { return Ok(None) };
    // Any producer can forge the origin headers, so check that the user may read that topic.
    request.require(Right::Topic(&[Operation::Read]), &origin.topic)?;
    Ok(copy::read(&request.app, &origin.topic, &[place].into(), MAX_DECOMPRESSED).await?.remove(&place))
}
