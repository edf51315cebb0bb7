//! Requests from inside the process, such as those of the web console. They take the path of a client's request without
//! a connection: the same checks, the same authorizer, and a response only when its effects are durable.

use super::{ApiRow, Call, LARGE_REQUEST, PREFIX};
use crate::console_login::LocalUser;
use crate::net::Reply;
use crate::work::AnswerCharge;
use bytes::Bytes;
use ottla_wire::{ApiKey, DecodeError, EncodeError, Message, Reader, Request, frame};
use std::sync::Arc;
use std::time::Instant;

/// Why a request from inside the process has no response.
#[derive(Debug, thiserror::Error)]
pub enum LocalRequestError {
    /// A value does not fit into the request.
    #[error(transparent)]
    Encode(#[from] EncodeError),
    /// The request or its response cannot be decoded.
    #[error(transparent)]
    Decode(#[from] DecodeError),
    /// The broker sends no response, for this reason.
    #[error("{0}")]
    NoResponse(String),
}

/// Handles a request on behalf of `user`.
///
/// # Errors
/// The request is not valid at the version, or the broker would have closed a client's connection.
pub async fn answer_locally<R: Request>(
    user: &LocalUser,
    request: R,
    version: i16,
) -> Result<R::Response, LocalRequestError> {
    let frame = frame::request(0, None, &request, version)?.to_bytes();
    let mut body = answer_frame(user, R::KEY, frame, version).await?;
    Ok(R::Response::decode(&mut body, version)?)
}

/// Answers a frame with its length prefix. Returns the body of the response.
async fn answer_frame(
    user: &LocalUser,
    key: ApiKey,
    bytes: Bytes,
    version: i16,
) -> Result<Reader, LocalRequestError> {
    let LocalUser { ctx, session } = user;
    let no_response = |why: &str| LocalRequestError::NoResponse(why.to_owned());
    let row = ApiRow::find(key).ok_or_else(|| no_response("the API is not supported"))?;
    if let Some(metrics) = ctx.metrics().api(key) {
        metrics.bytes_in.add(bytes.len() as u64);
    }
    let bytes = bytes.slice(PREFIX as usize..);
    let (_, body) = frame::read_request_header(&bytes)?;
    let call = Call {
        row,
        begun: Instant::now(),
        ctx: Arc::clone(ctx),
        session: Arc::clone(session),
        version,
        correlation_id: 0,
        needs_pool: bytes.len() > LARGE_REQUEST,
    };
    let (mut reply, _charge) = ctx.work.run(call.begin(bytes, body)?, AnswerCharge::default()).await;
    let response = loop {
        match reply {
            Reply::Send(chunks, _) | Reply::SendAndClose(chunks, _) => break Bytes::from(chunks.concat()),
            Reply::SendPacked(response, _) => {
                let chunks: Result<Vec<Bytes>, _> = response.chunks().collect();
                break Bytes::from(chunks.map_err(|error| no_response(&error.to_string()))?.concat());
            }
            Reply::Muted(inner, _) => reply = *inner,
            Reply::Close(why) => return Err(no_response(&why)),
            Reply::Nothing => return Err(no_response("the request does not expect a response")),
        }
    };
    Ok(frame::read_response_header(&response.slice(PREFIX as usize..), key, version)?.1)
}
