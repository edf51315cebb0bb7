//! The settings of the S3 client: the `AWS_…` variables, the endpoint, and what Ottla fixes.

use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey as Key, Checksum};
use object_store::{ClientConfigKey, RetryConfig};
use reqwest::Url;
use std::collections::BTreeMap;
use std::io::{self, ErrorKind};

/// The `AWS_…` variables by name.
pub(super) type Variables = BTreeMap<String, String>;

const CHECKSUM: &str = "AWS_CHECKSUM_ALGORITHM";

/// An empty variable counts as not set: compose files and charts pass such.
pub(super) fn variables() -> Variables {
    let text =
        std::env::vars_os().filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok()));
    text.filter(|(name, value)| name.starts_with("AWS_") && !value.is_empty()).collect()
}

pub(super) fn builder(
    bucket: &str,
    endpoint: Option<&str>,
    variables: &Variables,
) -> io::Result<AmazonS3Builder> {
    let mut builder = match variables.get(CHECKSUM).map(|name| name.to_ascii_lowercase()).as_deref() {
        None | Some("crc64nvme") => with_checksum(Checksum::CRC64NVME),
        Some("sha256") => with_checksum(Checksum::SHA256),
        // The signature then covers the body, so the store still refuses an upload that was changed on its way.
        // DeleteObjects always has a checksum header.
        Some("none") => AmazonS3Builder::new().with_config(Key::DisableBulkDelete, "true"),
        Some(other) => {
            return Err(invalid(other, &format!("a value of {CHECKSUM}: crc64nvme, sha256 or none")));
        }
    };
    for (name, value) in variables {
        match name.to_ascii_lowercase().parse() {
            Ok(Key::Checksum | Key::UnsignedPayload) | Err(_) => {}
            Ok(key) => builder = builder.with_config(key, value),
        }
    }
    let builder = builder
        .with_bucket_name(bucket)
        .with_retry(RetryConfig { max_retries: 0, ..RetryConfig::default() })
        .with_config(Key::Client(ClientConfigKey::Timeout), "1h");
    let configured = builder.get_config_value(&Key::S3Endpoint).or(builder.get_config_value(&Key::Endpoint));
    let Some(endpoint) = endpoint.or(configured.as_deref()) else { return Ok(builder) };
    let url = Url::parse(endpoint).ok().filter(|url| ["http", "https"].contains(&url.scheme()));
    let url = url.ok_or_else(|| invalid(endpoint, "an endpoint such as https://HOST or http://HOST:PORT"))?;
    if builder.get_config_value(&Key::VirtualHostedStyleRequest).is_some_and(|value| is_true(&value)) {
        check_names_bucket(&url, bucket)?;
    }
    Ok(builder
        .with_allow_http(url.scheme() == "http")
        .with_config(Key::S3Endpoint, url.as_str().trim_end_matches('/')))
}

fn with_checksum(checksum: Checksum) -> AmazonS3Builder {
    AmazonS3Builder::new().with_unsigned_payload(true).with_checksum_algorithm(checksum)
}

/// The spellings that object_store takes.
fn is_true(value: &str) -> bool {
    ["1", "true", "on", "yes", "y"].iter().any(|word| value.eq_ignore_ascii_case(word))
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
        "with AWS_VIRTUAL_HOSTED_STYLE_REQUEST the endpoint must name the bucket: use {}://{bucket}.{host}{port}, or \
         unset the variable",
        url.scheme()
    );
    Err(io::Error::new(ErrorKind::InvalidInput, why))
}

pub(super) fn invalid(given: &str, form: &str) -> io::Error {
    io::Error::new(ErrorKind::InvalidInput, format!("'{given}' is not {form}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with(name: &str, value: &str, endpoint: &str) -> io::Result<AmazonS3Builder> {
        builder("events", Some(endpoint), &Variables::from([(name.to_owned(), value.to_owned())]))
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
        assert_eq!(error, "'crc32' is not a value of AWS_CHECKSUM_ALGORITHM: crc64nvme, sha256 or none");
    }
}
