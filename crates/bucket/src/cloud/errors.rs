//! Turns the errors of object_store into a kind and a short text. The library reports most refusals of listings and
//! deletes as generic errors, so the kind is taken from the store's error code.

use object_store::Error;
use std::io::{self, ErrorKind};

const ARCHIVED_ADVICE: &str = "a lifecycle rule or an archive tier has moved the object to a storage class that \
                               cannot be read at once: remove the rule, and restore the object to a standard class";

/// Keeps only code and message of a store's error document, because the rest may repeat the session token.
pub(super) fn explain(error: Error) -> io::Error {
    let text = error.to_string();
    let between = |start: &str, end: char| text.split_once(start)?.1.split(end).next();
    let code = between("<Code>", '<');
    let kind = kind(&error, &text, code.or_else(|| between("(code: ", ')')));
    if let Some(code) = code {
        let message = between("<Message>", '<').unwrap_or_default();
        return match code {
            "InvalidObjectState" => io::Error::new(kind, format!("{code}: {message}; {ARCHIVED_ADVICE}")),
            _ => io::Error::new(kind, format!("{code}: {message}")),
        };
    }
    let causes = std::iter::successors(Some(&error as &dyn std::error::Error), |error| error.source());
    match causes.last().map(ToString::to_string) {
        Some(cause) if !text.contains(&cause) => io::Error::new(kind, format!("{text}: {cause}")),
        _ => io::Error::new(kind, text),
    }
}

fn kind(error: &Error, text: &str, code: Option<&str>) -> ErrorKind {
    let has_status = |status: &str| text.contains(&format!("status code: {status}"));
    match (error, code) {
        (_, Some("InvalidObjectState")) => ErrorKind::Other,
        (Error::NotFound { .. }, _) | (_, Some("NoSuchBucket")) => ErrorKind::NotFound,
        (Error::PermissionDenied { .. } | Error::Unauthenticated { .. }, _) | (_, Some("AccessDenied")) => {
            ErrorKind::PermissionDenied
        }
        (_, Some("AuthorizationHeaderMalformed" | "InvalidArgument" | "InvalidRequest")) => {
            ErrorKind::InvalidInput
        }
        _ if text.contains("redirect without LOCATION") => ErrorKind::InvalidInput,
        _ if has_status("403") => ErrorKind::PermissionDenied,
        _ if has_status("429") => ErrorKind::ResourceBusy,
        _ if has_status("501") => ErrorKind::Unsupported,
        _ => ErrorKind::Other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_archived_object_has_its_own_advice() {
        let document =
            "<Error><Code>InvalidObjectState</Code><Message>not valid</Message><Token>t0k</Token></Error>";
        let error = explain(Error::PermissionDenied { path: "run/1".to_owned(), source: document.into() });
        assert_eq!(error.kind(), ErrorKind::Other);
        assert_eq!(error.to_string(), format!("InvalidObjectState: not valid; {ARCHIVED_ADVICE}"));
    }
}
