//! The client of S3, from the `AWS_…` variables, the endpoint, and what Ottla fixes.

use super::credentials::{BackgroundRenewal, log_expiration, log_source, log_unused};
use super::errors::explain;
use super::executor::Connection;
use super::observer::Observer;
use super::settings::{LIBRARY_TIMEOUT, Settings, Variables, invalid, is_true, no_retries, refusal};
use crate::service::Service;
use object_store::ClientConfigKey;
use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey as Key, Checksum};
use reqwest::Url;
use std::io;
use std::sync::Arc;

const CHECKSUM: &str = "AWS_CHECKSUM_ALGORITHM";

pub(super) fn connect(bucket: &str, settings: &Settings<'_>) -> io::Result<Connection> {
    settings.check_headers(&[
        "AWS_ACCESS_KEY_ID",
        "AWS_SESSION_TOKEN",
        "AWS_REGION",
        "AWS_DEFAULT_REGION",
    ])?;
    let mut builder = with_address(from_variables(settings)?, bucket, settings)?;
    let service = if is_set(&builder, Key::S3Express) { Service::S3Express } else { Service::S3 };
    let refused = |error| explain(service, &error);
    let source = Source::of(&settings.variables);
    source.log(&settings.variables);
    if source != Source::Keys {
        let plain = builder.clone().with_http_connector(settings.network.clone()).build().map_err(refused)?;
        builder = builder.with_credentials(Arc::new(BackgroundRenewal::new(Arc::clone(plain.credentials()))));
    }
    let observer = Observer::new(service, settings.network.clone());
    let store = builder.with_http_connector(observer.clone()).build().map_err(refused)?;
    Ok(Connection { store: Arc::new(store), observer })
}

fn from_variables(settings: &Settings<'_>) -> io::Result<AmazonS3Builder> {
    let mut builder = match settings.variable(CHECKSUM).map(str::to_ascii_lowercase).as_deref() {
        None | Some("crc64nvme") => with_checksum(Checksum::CRC64NVME),
        Some("sha256") => with_checksum(Checksum::SHA256),
        // The signature then covers the body, so the store still refuses an upload that was changed on its way.
        // DeleteObjects always has a checksum header.
        Some("none") => AmazonS3Builder::new().with_config(Key::DisableBulkDelete, "true"),
        Some(other) => {
            return Err(invalid(other, &format!("a valid value for {CHECKSUM}: crc64nvme, sha256 or none")));
        }
    };
    for (key, value) in settings.keys("AWS_") {
        if !matches!(key, Key::Checksum | Key::UnsignedPayload | Key::S3Express) {
            builder = builder.with_config(key, value);
        }
    }
    Ok(builder.with_retry(no_retries()).with_config(Key::Client(ClientConfigKey::Timeout), LIBRARY_TIMEOUT))
}

/// A directory bucket is known by its name and not by a variable, because a node may use an ordinary bucket too.
fn with_address(
    builder: AmazonS3Builder,
    bucket: &str,
    settings: &Settings<'_>,
) -> io::Result<AmazonS3Builder> {
    let mut builder = builder.with_bucket_name(bucket);
    let is_directory = bucket.ends_with("--x-s3") || bucket.ends_with("--xa-s3");
    let configured = builder.get_config_value(&Key::S3Endpoint).or(builder.get_config_value(&Key::Endpoint));
    let Some(url) = settings.endpoint_or(configured.as_deref())? else {
        return Ok(builder.with_s3_express(is_directory));
    };
    let host = url.host_str().unwrap_or_default();
    // object_store asks Amazon for sessions whatever the endpoint is, so other stores get none.
    if is_directory && host.ends_with(".amazonaws.com") {
        if !host.starts_with(&format!("{bucket}.")) {
            return Err(refusal(format!(
                "a directory bucket has its own endpoint: omit the endpoint, or use \
                 https://{bucket}.s3express-ZONE.REGION.amazonaws.com"
            )));
        }
        builder = builder.with_s3_express(true).with_virtual_hosted_style_request(true);
    }
    if is_set(&builder, Key::VirtualHostedStyleRequest) {
        check_names_bucket(&url, bucket)?;
    }
    Ok(builder
        .with_allow_http(url.scheme() == "http")
        .with_config(Key::S3Endpoint, url.as_str().trim_end_matches('/')))
}

fn with_checksum(checksum: Checksum) -> AmazonS3Builder {
    AmazonS3Builder::new().with_unsigned_payload(true).with_checksum_algorithm(checksum)
}

fn is_set(builder: &AmazonS3Builder, key: Key) -> bool {
    builder.get_config_value(&key).is_some_and(|value| is_true(&value))
}

/// In the virtual-hosted style, object_store does not add the bucket to an endpoint. The store would take the first
/// folder of the prefix for the bucket.
fn check_names_bucket(url: &Url, bucket: &str) -> io::Result<()> {
    let host = url.host_str().unwrap_or_default();
    let is_in_host = host.strip_prefix(bucket).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'));
    if is_in_host || url.path().trim_matches('/') == bucket {
        return Ok(());
    }
    let port = url.port().map(|port| format!(":{port}")).unwrap_or_default();
    let why = format!(
        "with AWS_VIRTUAL_HOSTED_STYLE_REQUEST, the endpoint must include the bucket name: use \
         {}://{bucket}.{host}{port}, or unset the variable",
        url.scheme()
    );
    Err(refusal(why))
}

/// The sources of credentials that object_store knows, in the order in which it chooses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Source {
    Keys,
    WebIdentity,
    Container,
    Instance,
}

impl Source {
    fn of(variables: &Variables) -> Source {
        let has = |name| variables.contains_key(name);
        if has("AWS_ACCESS_KEY_ID") || has("AWS_SECRET_ACCESS_KEY") {
            Source::Keys
        } else if has("AWS_WEB_IDENTITY_TOKEN_FILE") && has("AWS_ROLE_ARN") {
            Source::WebIdentity
        } else if has("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI")
            || (has("AWS_CONTAINER_CREDENTIALS_FULL_URI") && has("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"))
        {
            Source::Container
        } else {
            Source::Instance
        }
    }

    /// Logs the source, and the variables that ask for another one.
    fn log(self, variables: &Variables) {
        let source = match self {
            Source::Keys => "AWS_ACCESS_KEY_ID",
            Source::WebIdentity => "web identity",
            Source::Container => "the container's role",
            Source::Instance => "the instance's role",
        };
        log_source(source);
        if let Some(expiration) = variables.get("AWS_CREDENTIAL_EXPIRATION").filter(|_| self == Source::Keys)
        {
            log_expiration(expiration);
        }
        for (variable, advice) in self.unused(variables) {
            log_unused(variable, source, advice);
        }
    }

    fn unused(self, variables: &Variables) -> impl Iterator<Item = (&'static str, &'static str)> {
        let requests = [
            (
                "AWS_PROFILE",
                "profiles are not supported; use `aws configure export-credentials --format env`",
            ),
            ("AWS_WEB_IDENTITY_TOKEN_FILE", "set AWS_ROLE_ARN too"),
            ("AWS_CONTAINER_CREDENTIALS_FULL_URI", "set AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE too"),
        ];
        // Only a variable of an earlier source than the one in use is a surprise.
        let preferred = match self {
            Source::Keys => 0,
            Source::WebIdentity => 1,
            Source::Container => 2,
            Source::Instance => 3,
        };
        requests.into_iter().take(preferred).filter(|(name, _)| variables.contains_key(*name))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with(name: &str, value: &str, endpoint: &str) -> io::Result<AmazonS3Builder> {
        let settings = crate::cloud::tests::Script::default().settings(Some(endpoint), &[(name, value)]);
        with_address(from_variables(&settings)?, "events", &settings)
    }

    #[test]
    fn the_virtual_hosted_style_needs_the_bucket_in_the_endpoint() {
        let hosted = |endpoint| with("AWS_VIRTUAL_HOSTED_STYLE_REQUEST", "True", endpoint).map(drop);
        for endpoint in ["https://events.store.example", "http://127.0.0.1:9000/events/"] {
            hosted(endpoint).unwrap();
        }
        let error = hosted("https://store.example:9000").unwrap_err().to_string();
        assert!(error.contains("use https://events.store.example:9000,"), "{error}");
        assert!(hosted("https://events2.store.example").is_err());
        with("AWS_VIRTUAL_HOSTED_STYLE_REQUEST", "false", "https://store.example").unwrap();
    }

    #[test]
    fn an_unknown_checksum_is_named_with_the_known_ones() {
        let error = with(CHECKSUM, "crc32", "https://store.example").unwrap_err().to_string();
        assert_eq!(
            error,
            "'crc32' is not a valid value for AWS_CHECKSUM_ALGORITHM: crc64nvme, sha256 or none"
        );
    }

    #[test]
    fn variables_that_fall_through_to_the_instance_are_named() {
        let judge = |names: &[&str]| {
            let variables = names.iter().map(|name| (format!("AWS_{name}"), "x".to_owned())).collect();
            let source = Source::of(&variables);
            (source, source.unused(&variables).count())
        };
        assert_eq!(judge(&["PROFILE"]), (Source::Instance, 1));
        assert_eq!(judge(&["PROFILE", "ACCESS_KEY_ID"]), (Source::Keys, 0));
        assert_eq!(
            judge(&["WEB_IDENTITY_TOKEN_FILE", "CONTAINER_CREDENTIALS_FULL_URI"]),
            (Source::Instance, 2)
        );
        assert_eq!(judge(&["WEB_IDENTITY_TOKEN_FILE", "ROLE_ARN"]), (Source::WebIdentity, 0));
        assert_eq!(judge(&["PROFILE", "CONTAINER_CREDENTIALS_RELATIVE_URI"]), (Source::Container, 1));
        let pod = ["CONTAINER_CREDENTIALS_FULL_URI", "CONTAINER_AUTHORIZATION_TOKEN_FILE"];
        assert_eq!(judge(&pod), (Source::Container, 0));
    }
}
