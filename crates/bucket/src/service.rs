//! The kinds of object stores, and what an operator can do about the errors of each.

use std::fmt;
use std::io::{self, ErrorKind};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(not(feature = "s3"), expect(dead_code, reason = "only the clients of the stores name a service"))]
pub(crate) enum Service {
    S3,
    /// A directory bucket of Amazon S3, whose requests are authorized by a session.
    S3Express,
    Google,
    Azure,
}

/// A permission that a request needs.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Right {
    Read,
    ReadMissing,
    List,
    Delete,
    Upload,
    Abort,
}

impl Service {
    pub(crate) fn name_of(self, right: Right) -> &'static str {
        match (self, right) {
            (Service::S3, Right::Read) => "s3:GetObject",
            (Service::S3, Right::ReadMissing) => {
                "s3:ListBucket on the bucket without a condition on s3:prefix, so that a missing key returns 404"
            }
            (Service::S3, Right::List) => "s3:ListBucket",
            (Service::S3, Right::Delete) => "s3:DeleteObject",
            (Service::S3, Right::Upload) => "s3:PutObject",
            (Service::S3, Right::Abort) => "s3:AbortMultipartUpload",
            (Service::S3Express, _) => "s3express:CreateSession in ReadWrite mode",
            (Service::Google, Right::Read) => "storage.objects.get",
            (Service::Google, Right::ReadMissing | Right::List) => "storage.objects.list",
            (Service::Google, Right::Delete) => "storage.objects.delete",
            (Service::Google, Right::Upload) => "storage.multipartUploads.create",
            (Service::Google, Right::Abort) => "storage.multipartUploads.abort",
            (Service::Azure, _) => "the Storage Blob Data Contributor role, or the SAS permissions rwdl",
        }
    }

    /// Advice for when the first request fails, at which point any part of the configuration could be wrong.
    pub(crate) fn advice(self, kind: ErrorKind) -> &'static str {
        match (kind, self) {
            (ErrorKind::NotFound, Service::Azure) => {
                "the container does not exist: create it, or correct its name or AZURE_STORAGE_ACCOUNT_NAME"
            }
            (ErrorKind::NotFound, _) => "the bucket does not exist: create it, or correct its name",
            (ErrorKind::PermissionDenied, Service::S3) => {
                "access is denied: check AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, and the put, get, list \
                 and delete permissions"
            }
            (ErrorKind::PermissionDenied, Service::S3Express) => {
                "access is denied: check AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, and the \
                 s3express:CreateSession permission"
            }
            (ErrorKind::PermissionDenied, Service::Google) => {
                "access is denied: check GOOGLE_APPLICATION_CREDENTIALS or the other credentials in use, and the \
                 role roles/storage.objectUser"
            }
            (ErrorKind::PermissionDenied, Service::Azure) => {
                "access is denied: check AZURE_STORAGE_ACCOUNT_NAME, AZURE_STORAGE_ACCOUNT_KEY or the other \
                 credentials in use, and the role Storage Blob Data Contributor"
            }
            (ErrorKind::Unsupported, Service::S3 | Service::S3Express) => {
                "the store does not implement the request: it must support a PUT with If-None-Match. If it does, \
                 set AWS_CHECKSUM_ALGORITHM to sha256 or none"
            }
            (ErrorKind::InvalidInput, Service::S3 | Service::S3Express) => {
                "the store rejected the request: check the endpoint and AWS_REGION, or set \
                 AWS_CHECKSUM_ALGORITHM to sha256 or none"
            }
            (ErrorKind::InvalidInput | ErrorKind::Unsupported, Service::Google) => {
                "the store rejected the request: check the bucket name, and that the endpoint serves the XML API"
            }
            (ErrorKind::InvalidInput | ErrorKind::Unsupported, Service::Azure) => {
                "the store rejected the request: check the endpoint and the container name"
            }
            (_, Service::S3 | Service::S3Express) => {
                "the store cannot be used: check the endpoint and AWS_REGION, and that credentials are set"
            }
            (_, Service::Google) => {
                "the store cannot be used: check the endpoint, and that credentials such as \
                 GOOGLE_APPLICATION_CREDENTIALS are set"
            }
            (_, Service::Azure) => {
                "the store cannot be used: check the endpoint and AZURE_STORAGE_ACCOUNT_NAME, and that \
                 credentials such as AZURE_STORAGE_ACCOUNT_KEY are set"
            }
        }
    }

    /// Advice for a store that accepts objects but does not support some other operation.
    pub(crate) fn advice_if_unsupported(self) -> &'static str {
        match self {
            Service::S3 | Service::S3Express => {
                "if the checksum is the cause, set AWS_CHECKSUM_ALGORITHM to a different value (crc64nvme, \
                 sha256 or none); otherwise choose another store"
            }
            Service::Google => "choose a Standard class bucket, at an endpoint that serves the XML API",
            Service::Azure => "choose a block blob account without a hierarchical namespace",
        }
    }
}

/// The inner error of the `io::Error` that a failed object store request returns.
#[derive(Clone, Debug, thiserror::Error)]
pub(crate) struct RequestError {
    pub(crate) service: Service,
    pub(crate) kind: ErrorKind,
    /// What the store or the network has reported. It is one line without credentials.
    pub(crate) cause: String,
}

impl RequestError {
    pub(crate) fn inside(error: &io::Error) -> Option<&RequestError> {
        error.get_ref()?.downcast_ref()
    }

    pub(crate) fn with_advice(&self) -> String {
        // S3 denies access if the clock is skewed, even with valid credentials.
        let advice = if self.cause.contains("RequestTimeTooSkewed") {
            "this machine's clock differs from the store's: synchronize the clocks"
        } else {
            self.service.advice(self.kind)
        };
        format!("{advice} ({})", self.cause)
    }
}

impl fmt::Display for RequestError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.kind {
            ErrorKind::PermissionDenied | ErrorKind::NotFound => f.write_str(&self.with_advice()),
            _ => f.write_str(&self.cause),
        }
    }
}

impl From<RequestError> for io::Error {
    fn from(error: RequestError) -> io::Error {
        io::Error::new(error.kind, error)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_denial_for_a_wrong_clock_does_not_blame_the_credentials() {
        let denial = |cause: &str| {
            RequestError { service: Service::S3, kind: ErrorKind::PermissionDenied, cause: cause.to_owned() }
                .to_string()
        };
        assert!(denial("AccessDenied: no").starts_with("access is denied"));
        assert!(denial("RequestTimeTooSkewed: too large").starts_with("this machine's clock differs"));
    }
}
