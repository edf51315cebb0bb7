//! Checksums of uploads to Google and Azure, so that the store refuses a body that was changed on its way.
//! object_store sends checksums only to S3.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use crc_fast::CrcAlgorithm;
use object_store::azure::{AzureAuthorizer, AzureCredential};
use object_store::client::{HttpError, HttpErrorKind, HttpRequest, HttpResponseBody};
use reqwest::header::AUTHORIZATION;

/// The key of an account of Azure.
pub(super) struct SharedKey {
    pub(super) account: String,
    pub(super) credential: AzureCredential,
}

impl std::fmt::Debug for SharedKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.account)
    }
}

pub(super) async fn add_for_google(request: &mut HttpRequest) -> Result<(), HttpError> {
    let crc32c = checksum(CrcAlgorithm::Crc32Iscsi, request).await? as u32;
    let value = format!("crc32c={}", STANDARD.encode(crc32c.to_be_bytes()));
    request.headers_mut().insert("x-goog-hash", value.parse().map_err(not_sent)?);
    Ok(())
}

/// A signature with the key of the account covers the header, so such a request is signed again.
pub(super) async fn add_for_azure(
    request: &mut HttpRequest,
    key: Option<&SharedKey>,
) -> Result<(), HttpError> {
    let value = STANDARD.encode(checksum(CrcAlgorithm::Crc64Nvme, request).await?.to_le_bytes());
    let headers = request.headers_mut();
    headers.insert("x-ms-content-crc64", value.parse().map_err(not_sent)?);
    let is_signed =
        headers.get(AUTHORIZATION).is_some_and(|value| value.as_bytes().starts_with(b"SharedKey "));
    let Some(key) = key.filter(|_| is_signed) else { return Ok(()) };
    headers.remove(AUTHORIZATION);
    AzureAuthorizer::new(&key.credential, &key.account).try_authorize(request).map_err(not_sent)
}

async fn checksum(algorithm: CrcAlgorithm, request: &HttpRequest) -> Result<u64, HttpError> {
    // The body is one shared buffer, so this copies no bytes.
    let bytes = HttpResponseBody::new(request.body().clone()).bytes().await?;
    Ok(crc_fast::checksum(algorithm, &bytes))
}

fn not_sent(error: impl std::error::Error + Send + Sync + 'static) -> HttpError {
    HttpError::new(HttpErrorKind::Request, error)
}
