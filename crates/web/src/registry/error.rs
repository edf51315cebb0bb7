//! The one form of errors: `{error_code, message}`. The status of HTTP is the first three digits of the code.

use crate::error::HttpError;
use axum::body::Body;
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use ottla_broker::registry::{RegistryCode, RegistryError};
use serde_json::json;

/// The login is missing or wrong.
pub(super) const UNAUTHORIZED: u16 = 40101;
/// The user lacks a right, or the request has arrived in a way that is not allowed.
pub(super) const FORBIDDEN: u16 = 40301;
/// A context that has subjects cannot be deleted.
pub(super) const CONTEXT_NOT_EMPTY: u16 = 42211;

/// A longer message is cut, so that an error is never a large answer.
const MAX_MESSAGE_BYTES: usize = 32 << 10;

/// Why a request is refused or has failed.
#[derive(Debug)]
pub(super) struct ApiError {
    code: u16,
    message: String,
    /// The methods of the path, if the request has another one.
    allowed_methods: Option<String>,
}

impl ApiError {
    pub(super) fn new(code: u16, message: impl Into<String>) -> ApiError {
        ApiError { code, message: message.into(), allowed_methods: None }
    }

    /// An error of a kind that the registry has too.
    pub(super) fn of(code: RegistryCode, message: impl Into<String>) -> ApiError {
        ApiError::new(code as u16, message)
    }

    /// An error without a code of its own.
    pub(super) fn http(status: StatusCode, message: impl Into<String>) -> ApiError {
        ApiError::new(status.as_u16(), message)
    }

    pub(super) fn bad_request(message: impl Into<String>) -> ApiError {
        ApiError::http(StatusCode::BAD_REQUEST, message)
    }

    pub(super) fn wrong_method(method: &str, allowed: String) -> ApiError {
        let why = format!("this path does not accept {method}; it accepts {allowed}");
        ApiError { allowed_methods: Some(allowed), ..ApiError::http(StatusCode::METHOD_NOT_ALLOWED, why) }
    }
}

/// Whether the registry has failed, and has not refused.
pub(super) fn is_failure(error: &RegistryError) -> bool {
    status(error.code as u16).is_server_error()
}

/// None in the place of a refusal, such as that of a subject that does not exist.
pub(super) fn unless_refused<T>(result: Result<T, RegistryError>) -> Result<Option<T>, ApiError> {
    match result {
        Err(error) if is_failure(&error) => Err(error.into()),
        result => Ok(result.ok()),
    }
}

fn status(code: u16) -> StatusCode {
    StatusCode::from_u16(if code < 1000 { code } else { code / 100 })
        .unwrap_or(StatusCode::INTERNAL_SERVER_ERROR)
}

impl From<RegistryError> for ApiError {
    fn from(error: RegistryError) -> ApiError {
        ApiError::of(error.code, error.message)
    }
}

impl From<HttpError> for ApiError {
    fn from(HttpError { status, error }: HttpError) -> ApiError {
        match status {
            StatusCode::UNAUTHORIZED => ApiError::new(UNAUTHORIZED, error),
            StatusCode::FORBIDDEN => ApiError::new(FORBIDDEN, error),
            _ => ApiError::http(status, error),
        }
    }
}

impl IntoResponse for ApiError {
    fn into_response(self) -> Response {
        let ApiError { code, mut message, allowed_methods } = self;
        if message.len() > MAX_MESSAGE_BYTES {
            message.truncate(message.floor_char_boundary(MAX_MESSAGE_BYTES));
            message.push('…');
        }
        // Programs match on the sentences of Confluent's registry, such as "Subject 'a' not found".
        if let Some(first) = message.get_mut(..1) {
            first.make_ascii_uppercase();
        }
        let mut response =
            Response::new(Body::from(json!({"error_code": code, "message": message}).to_string()));
        *response.status_mut() = status(code);
        if let Some(methods) = allowed_methods.and_then(|methods| HeaderValue::try_from(methods).ok()) {
            response.headers_mut().insert(header::ALLOW, methods);
        }
        response
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_status_is_the_first_three_digits_of_the_code() {
        use RegistryCode::{Forwarding, IdMismatch, Incompatible, NoLeader, NoMode, Store, Timeout};
        let codes = [NoMode, Incompatible, IdMismatch, Store, Timeout, Forwarding, NoLeader];
        let statuses = codes.map(|code| ApiError::of(code, "why").into_response().status().as_u16());
        assert_eq!(statuses, [404, 409, 422, 500, 500, 500, 500]);
    }
}
