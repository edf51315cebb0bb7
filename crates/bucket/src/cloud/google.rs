//! The client of Google Cloud Storage, from the `GOOGLE_…` variables. It uses the XML API.

use super::credentials::{BackgroundRenewal, log_source, log_unused};
use super::errors::explain;
use super::executor::Connection;
use super::observer::Observer;
use super::settings::{LIBRARY_TIMEOUT, Settings, no_retries, refusal};
use crate::service::Service;
use object_store::ClientConfigKey;
use object_store::gcp::{GoogleCloudStorageBuilder, GoogleConfigKey as Key};
use std::io;
use std::path::Path;
use std::sync::Arc;

const TOKEN: &str = "GOOGLE_BEARER_TOKEN";
/// The first one that is set gives the credentials.
const SOURCES: [(&str, Key); 5] = [
    (TOKEN, Key::BearerToken),
    ("GOOGLE_SERVICE_ACCOUNT_KEY", Key::ServiceAccountKey),
    ("GOOGLE_APPLICATION_CREDENTIALS", Key::ApplicationCredentials),
    ("GOOGLE_SERVICE_ACCOUNT_PATH", Key::ServiceAccount),
    ("GOOGLE_SERVICE_ACCOUNT", Key::ServiceAccount),
];
/// object_store reads this file if no variable is set.
const GCLOUD_FILE: &str = "~/.config/gcloud/application_default_credentials.json";

pub(super) fn connect(bucket: &str, settings: &Settings<'_>) -> io::Result<Connection> {
    settings.check_headers(&[TOKEN])?;
    let mut builder = GoogleCloudStorageBuilder::new().with_bucket_name(bucket).with_retry(no_retries());
    for (key, value) in settings.keys("GOOGLE_").filter(|(key, _)| matches!(key, Key::Client(_))) {
        builder = builder.with_config(key, value);
    }
    builder = builder.with_config(Key::Client(ClientConfigKey::Timeout), LIBRARY_TIMEOUT);
    // Batches belong to the JSON API. All other requests, and the error codes that we tell apart, are the XML API's.
    builder = builder.with_disable_bulk_delete(true);
    let configured = settings.variable("GOOGLE_BASE_URL").or(settings.variable("STORAGE_EMULATOR_HOST"));
    if let Some(url) = settings.endpoint_or(configured)? {
        builder = builder.with_base_url(url.as_str().trim_end_matches('/'));
    }
    let (builder, source) = with_source(builder, settings)?;
    let plain = builder.clone().with_http_connector(settings.network.clone()).build();
    let tokens = Arc::clone(plain.map_err(|error| explain_key(error, source))?.credentials());
    let observer = Observer::new(Service::Google, settings.network.clone());
    let store = builder
        .with_credentials(Arc::new(BackgroundRenewal::new(tokens)))
        .with_http_connector(observer.clone())
        .build();
    Ok(Connection { store: Arc::new(store.map_err(|error| explain_key(error, source))?), observer })
}

/// Chooses the source of the credentials, and returns its name too.
fn with_source(
    builder: GoogleCloudStorageBuilder,
    settings: &Settings<'_>,
) -> io::Result<(GoogleCloudStorageBuilder, &'static str)> {
    let mut given = SOURCES.into_iter().filter(|(name, _)| settings.variable(name).is_some());
    let Some((source, key)) = given.next() else {
        let has_file = |home| Path::new(&GCLOUD_FILE.replace('~', home)).exists();
        let source =
            if settings.variable("HOME").is_some_and(has_file) { GCLOUD_FILE } else { "the metadata server" };
        log_source(source);
        return Ok((builder, source));
    };
    log_source(source);
    given.for_each(|(name, _)| log_unused(name, source, "set only one of them"));
    let value = &settings.variables[source];
    if matches!(key, Key::ApplicationCredentials | Key::ServiceAccount) {
        // The message lacks the value, which may be the key itself.
        std::fs::File::open(value).map_err(|error| {
            refusal(format!(
                "cannot open the file named by {source}: {error}; to pass the key itself, use \
                 GOOGLE_SERVICE_ACCOUNT_KEY"
            ))
        })?;
    }
    Ok((builder.with_config(key, value), source))
}

/// The errors of the JSON parser quote their input, so they are not shown.
fn explain_key(error: object_store::Error, source: &str) -> io::Error {
    match error.to_string().contains("service account file") {
        true => refusal(format!(
            "{source} has no credentials that Ottla can use: provide a service account JSON key; the types \
             external_account and impersonated_service_account are not supported"
        )),
        false => refusal(format!("with credentials from {source}: {}", explain(Service::Google, &error))),
    }
}
