//! The responses to requests that arrive between SaslHandshake and the end of the login (S-105).
//!
//! The APIs that clients send while they connect are answered with ILLEGAL_SASL_STATE. The requests of other APIs are
//! not decoded for a client that has not authenticated. In both cases the connection closes.

use crate::security::login::Inadmissible;
use bytes::Bytes;
use ottla_wire::messages::metadata_response::MetadataResponseTopic;
use ottla_wire::messages::{ApiVersionsResponse, MetadataRequest, MetadataResponse, SaslHandshakeResponse};
use ottla_wire::{ApiKey, ErrorCode, Message, Reader, frame};

/// The frame that answers a request which the login does not admit; none if it gets no response.
pub(crate) fn response(
    why: Inadmissible,
    key: ApiKey,
    version: i16,
    correlation_id: i32,
    mut body: Reader,
) -> Option<Vec<Bytes>> {
    if why != Inadmissible::Authenticating || !key.info()?.stable_versions().contains(version) {
        return None;
    }
    let error_code = ErrorCode::ILLEGAL_SASL_STATE.0;
    let frame = match key {
        ApiKey::API_VERSIONS => frame::response(
            correlation_id,
            &ApiVersionsResponse { error_code, ..Default::default() },
            version,
        ),
        ApiKey::SASL_HANDSHAKE => frame::response(
            correlation_id,
            &SaslHandshakeResponse { error_code, ..Default::default() },
            version,
        ),
        ApiKey::METADATA => {
            let topics = MetadataRequest::decode(&mut body, version).ok()?.topics.into_iter().flatten();
            let topics = topics.map(|topic| MetadataResponseTopic {
                error_code,
                name: Some(topic.name.unwrap_or_default()),
                topic_id: topic.topic_id,
                ..Default::default()
            });
            frame::response(
                correlation_id,
                &MetadataResponse { topics: topics.collect(), error_code, ..Default::default() },
                version,
            )
        }
        _ => return None,
    };
    Some(frame.ok()?.into_chunks())
}
