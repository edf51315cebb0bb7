//! Where a dead letter came from, by the headers of share groups, Kafka Connect, Kafka Streams and Spring.

use super::copy::{self, RecordCopy};
use crate::error::HttpError;
use crate::record::MAX_DECOMPRESSED;
use crate::request::PageRequest;
use crate::user::Right;
use ottla_types::acl::Operation;

const SHARE_GROUP: &str = "__dlq.errors.";
const SPRING: &str = "kafka_dlt-";
/// How the names of the headers begin that describe the failure.
const CONVENTIONS: [&str; 4] = [SHARE_GROUP, "__connect.errors.", "__streams.errors.", SPRING];

pub(super) struct Origin {
    convention: &'static str,
    pub(super) topic: String,
    pub(super) partition: Option<i32>,
}

impl Origin {
    /// None if the record is not a dead letter.
    pub(super) fn of(record: &RecordCopy) -> Option<Origin> {
        CONVENTIONS.into_iter().find_map(|convention| {
            let infix = if convention == SPRING { "original-" } else { "" };
            let header = |name: &str| record.header(&format!("{convention}{infix}{name}"));
            let topic = String::from_utf8(header("topic")?.to_vec()).ok()?;
            let partition = header("partition").and_then(|bytes| match convention {
                SPRING => bytes.try_into().ok().map(i32::from_be_bytes),
                _ => str::from_utf8(bytes).ok()?.parse().ok(),
            });
            Some(Origin { convention, topic, partition })
        })
    }

    /// The record that failed. `place` names the dead letter in an error.
    pub(super) async fn recover(
        &self,
        request: &PageRequest,
        mut letter: RecordCopy,
        place: &str,
    ) -> Result<RecordCopy, HttpError> {
        // The dead letter of a share group lacks the record's headers, and by default also its key and its value.
        if self.convention == SHARE_GROUP {
            let is_reference = letter.key.is_none() && letter.value.is_none();
            let is_same = |original: &RecordCopy| {
                is_reference || (original.key == letter.key && original.value == letter.value)
            };
            if let Some(original) = self.original(request, &letter).await?.filter(is_same) {
                return Ok(original);
            }
            if is_reference {
                let why = format!(
                    "{place} is only a reference to a record that is no longer in topic {:?}",
                    self.topic
                );
                return Err(HttpError::bad_request(why));
            }
        }
        letter.headers.retain(|(name, _)| !name.starts_with(self.convention.as_bytes()));
        Ok(letter)
    }

    async fn original(
        &self,
        request: &PageRequest,
        letter: &RecordCopy,
    ) -> Result<Option<RecordCopy>, HttpError> {
        let offset = letter.header(&format!("{SHARE_GROUP}offset"));
        let offset = offset.and_then(|bytes| str::from_utf8(bytes).ok()?.parse().ok());
        let Some(place) = self.partition.zip(offset) else { return Ok(None) };
        // Any producer can write such headers.
        request.require(Right::Topic(&[Operation::Read]), &self.topic)?;
        Ok(copy::read(&request.app, &self.topic, &[place].into(), MAX_DECOMPRESSED).await?.remove(&place))
    }
}
