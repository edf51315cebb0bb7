//! Turns the errors of object_store into a kind and a short text. The library reports most refusals of listings and
//! deletes as generic errors, and does not export their types, so status and code are taken from the text.

use crate::service::{RequestError, Service};
use object_store::Error;
use std::io::{self, ErrorKind};

const ARCHIVED_ADVICE: &str = "a lifecycle rule or an archive tier has moved the object to a storage class \
    that cannot be read immediately: remove the rule, and restore the object to a standard class";
const RETAINED_ADVICE: &str =
    "a retention policy, a hold or a snapshot prevents deletion: choose a bucket without them";
const CHANGED_ADVICE: &str = "the body was modified in transit: check proxies and the network";
const STATUS: &str = "status code: ";
/// It precedes the code or the status of one key in a bulk delete.
const KEY_CODE: &str = "(code: ";
const MAX_CAUSE_CHARS: usize = 600;

pub(super) fn explain(service: Service, error: &Error) -> io::Error {
    let text = ErrorText::of(error);
    RequestError { service, kind: text.kind(), cause: text.cause() }.into()
}

/// The whole text of an error, with the body of the response. It may contain credentials.
pub(super) struct ErrorText(String);

impl ErrorText {
    pub(super) fn of(error: &Error) -> ErrorText {
        let text = error.to_string();
        let causes = std::iter::successors(Some(error as &dyn std::error::Error), |error| error.source());
        match causes.last().map(ToString::to_string) {
            Some(cause) if !text.contains(&cause) => ErrorText(format!("{text}: {cause}")),
            _ => ErrorText(text),
        }
    }

    fn between(&self, start: &str, end: char) -> Option<&str> {
        self.0.split_once(start)?.1.split([end, '\n']).next()
    }

    pub(super) fn status(&self) -> Option<u16> {
        self.between(STATUS, ' ').or_else(|| self.between(KEY_CODE, ')'))?.parse().ok()
    }

    pub(super) fn code(&self) -> Option<&str> {
        self.between("<Code>", '<').or_else(|| self.between(KEY_CODE, ')'))
    }

    pub(super) fn lacks_bucket(&self) -> bool {
        matches!(self.code(), Some("NoSuchBucket" | "ContainerNotFound"))
    }

    /// The key that a bulk delete reports as missing. Amazon calls such a key deleted, but not all stores do.
    pub(super) fn missing_key(&self) -> Option<&str> {
        let (key, _) = self.0.split_once("failed for key ")?.1.split_once(": ")?;
        (self.code() == Some("NoSuchKey")).then_some(key)
    }

    /// One line that may be logged.
    pub(super) fn cause(&self) -> String {
        let summary = self.summary();
        let unsigned = summary.split("sig=").next().unwrap_or_default();
        let line: String = unsigned.chars().filter(|c| !c.is_control()).take(MAX_CAUSE_CHARS).collect();
        match self.code() {
            Some("InvalidObjectState" | "BlobArchived") => format!("{line}; {ARCHIVED_ADVICE}"),
            Some("RetentionPolicyNotMet" | "409") => format!("{line}; {RETAINED_ADVICE}"),
            Some("BadDigest" | "Crc64Mismatch") => format!("{line}; {CHANGED_ADVICE}"),
            _ => line,
        }
    }

    /// Keeps only known fields of a body, because the rest may repeat a token or a signed URL.
    fn summary(&self) -> String {
        let fields = match self.0.split_once(STATUS) {
            _ if self.0.contains("<Code>") => {
                ["<Code>", "<Message>", "<Details>"].map(|tag| self.between(tag, '<'))
            }
            Some((request, _)) => {
                let description =
                    self.0.split_once("\"error_description\"").and_then(|(_, rest)| rest.split('"').nth(1));
                [request.split(" - ").next(), self.between(STATUS, ':'), description]
            }
            None => return self.0.clone(),
        };
        Vec::from_iter(fields.into_iter().flatten()).join(": ")
    }

    fn kind(&self) -> ErrorKind {
        match (self.status(), self.code()) {
            (_, Some("InvalidObjectState" | "NoSuchUpload")) => ErrorKind::Other,
            (Some(400 | 404), _) if self.0.contains("token request") => ErrorKind::PermissionDenied,
            (Some(404), _) | (_, Some("NoSuchBucket")) => ErrorKind::NotFound,
            (Some(401 | 403), _) | (_, Some("AccessDenied" | "ExpiredToken" | "InvalidToken")) => {
                ErrorKind::PermissionDenied
            }
            (
                _,
                Some(
                    "AuthorizationHeaderMalformed"
                    | "InvalidArgument"
                    | "InvalidRequest"
                    | "InvalidBucketName",
                ),
            )
            | (Some(400), None | Some("InvalidResourceName" | "InvalidUri" | "OutOfRangeInput")) => {
                ErrorKind::InvalidInput
            }
            _ if self.0.contains("redirect without LOCATION") => ErrorKind::InvalidInput,
            (Some(429), _) => ErrorKind::ResourceBusy,
            (Some(501), _) | (_, Some("FeatureNotYetSupportedForHierarchicalNamespaceAccounts")) => {
                ErrorKind::Unsupported
            }
            _ => ErrorKind::Other,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_archived_object_has_its_own_advice() {
        let document =
            "<Error><Code>InvalidObjectState</Code><Message>not valid</Message><Token>t0k</Token></Error>";
        let error = explain(
            Service::S3,
            &Error::PermissionDenied { path: "run/1".to_owned(), source: document.into() },
        );
        assert_eq!(error.kind(), ErrorKind::Other);
        assert_eq!(error.to_string(), format!("InvalidObjectState: not valid; {ARCHIVED_ADVICE}"));
    }
}
