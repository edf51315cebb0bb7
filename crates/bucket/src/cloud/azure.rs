//! The client of Azure Blob Storage, from the `AZURE_…` variables.

use super::checksums::SharedKey;
use super::credentials::{BackgroundRenewal, log_source, log_unused};
use super::errors::explain;
use super::executor::Connection;
use super::observer::Observer;
use super::settings::{LIBRARY_TIMEOUT, Settings, invalid, is_true, no_retries, refusal};
use crate::service::Service;
use object_store::ClientConfigKey;
use object_store::azure::{AzureAccessKey, AzureConfigKey as Key, AzureCredential, MicrosoftAzureBuilder};
use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

const CONNECTION_STRING: &str = "AZURE_STORAGE_CONNECTION_STRING";
/// Variables of Azure's own tools that object_store does not read by these names.
const ALIASES: [(&str, Key); 4] = [
    ("AZURE_STORAGE_ACCOUNT", Key::AccountName),
    ("AZURE_STORAGE_KEY", Key::AccessKey),
    ("AZURE_STORAGE_ENDPOINT", Key::Endpoint),
    ("IDENTITY_ENDPOINT", Key::MsiEndpoint),
];

pub(super) fn connect(container: &str, settings: &Settings<'_>) -> io::Result<Connection> {
    settings.check_headers(&["AZURE_STORAGE_TOKEN", "IDENTITY_HEADER"])?;
    if !container.chars().all(|c| is_name_character(c) || c == '-') {
        return Err(invalid(container, "a valid container name, which contains only a-z, 0-9 and hyphens"));
    }
    let mut builder = from_variables(settings)?
        .with_container_name(container)
        .with_retry(no_retries())
        .with_config(Key::Client(ClientConfigKey::Timeout), LIBRARY_TIMEOUT);
    let account =
        builder.get_config_value(&Key::AccountName).filter(|name| name.chars().all(is_name_character));
    let account = account.ok_or_else(|| {
        refusal("set AZURE_STORAGE_ACCOUNT_NAME to the storage account name, which contains only a-z and 0-9")
    })?;
    if let Some(url) = settings.endpoint_or(builder.get_config_value(&Key::Endpoint).as_deref())? {
        let endpoint = url.as_str().trim_end_matches('/').to_owned();
        builder = builder.with_allow_http(url.scheme() == "http").with_endpoint(endpoint);
    }
    let mut observer = Observer::new(Service::Azure, settings.network.clone());
    if let Some(key) = builder.get_config_value(&Key::AccessKey) {
        let key = AzureAccessKey::try_new(&key).map_err(|_| {
            refusal(
                "the account key is not valid Base64: check AZURE_STORAGE_ACCOUNT_KEY, including for a \
                 trailing newline",
            )
        })?;
        observer.shared_key =
            Some(Arc::new(SharedKey { account, credential: AzureCredential::AccessKey(key) }));
    }
    let source = source(&builder);
    log_source(&source);
    if [Key::ClientId, Key::AuthorityId].iter().any(|key| builder.get_config_value(key).is_none()) {
        for name in ["AZURE_CLIENT_SECRET", "AZURE_FEDERATED_TOKEN_FILE"] {
            if settings.variable(name).is_some() {
                log_unused(name, &source, "set AZURE_CLIENT_ID and AZURE_TENANT_ID too");
            }
        }
    }
    let refused =
        |error| refusal(format!("with credentials from {source}: {}", explain(Service::Azure, &error)));
    let plain = builder.clone().with_http_connector(settings.network.clone()).build().map_err(refused)?;
    let store = builder
        .with_credentials(Arc::new(BackgroundRenewal::new(Arc::clone(plain.credentials()))))
        .with_http_connector(observer.clone())
        .build();
    Ok(Connection { store: Arc::new(store.map_err(refused)?), observer })
}

fn is_name_character(c: char) -> bool {
    c.is_ascii_lowercase() || c.is_ascii_digit()
}

/// Single variables override the fields of a connection string.
fn from_variables(settings: &Settings<'_>) -> io::Result<MicrosoftAzureBuilder> {
    let mut builder =
        settings.variable(CONNECTION_STRING).map(from_connection_string).transpose()?.unwrap_or_default();
    for (name, key) in ALIASES {
        if let Some(value) = settings.variable(name) {
            builder = builder.with_config(key, value);
        }
    }
    for (key, value) in settings.keys("AZURE_") {
        match key {
            // In that mode object_store ignores the endpoint.
            Key::UseEmulator if is_true(value) => {
                return Err(refusal(
                    "AZURE_STORAGE_USE_EMULATOR is not supported: set AZURE_STORAGE_ENDPOINT to \
                     http://HOST:PORT/ACCOUNT, and provide the account name and key",
                ));
            }
            // object_store also takes AZURE_ENDPOINT, which may name any service of Azure.
            Key::Endpoint => {}
            _ => builder = builder.with_config(key, value),
        }
    }
    Ok(builder)
}

fn from_connection_string(text: &str) -> io::Result<MicrosoftAzureBuilder> {
    let fields: BTreeMap<_, _> = text.split(';').filter_map(|field| field.trim().split_once('=')).collect();
    if !fields.contains_key("AccountKey") && !fields.contains_key("SharedAccessSignature") {
        return Err(refusal(format!("{CONNECTION_STRING} must contain AccountKey or SharedAccessSignature")));
    }
    let mut builder = MicrosoftAzureBuilder::new();
    if let Some((account, suffix)) = fields.get("AccountName").zip(fields.get("EndpointSuffix")) {
        builder = builder.with_endpoint(format!("https://{account}.blob.{suffix}"));
    }
    // The string of a SAS has no field AccountName.
    if let Some(account) = fields.get("BlobEndpoint").and_then(|endpoint| account_of(endpoint)) {
        builder = builder.with_account(account);
    }
    for (name, key) in [
        ("AccountName", Key::AccountName),
        ("AccountKey", Key::AccessKey),
        ("SharedAccessSignature", Key::SasKey),
        ("BlobEndpoint", Key::Endpoint),
    ] {
        if let Some(value) = fields.get(name) {
            builder = builder.with_config(key, *value);
        }
    }
    Ok(builder)
}

/// The account in `https://ACCOUNT.blob.SUFFIX`, or in an emulator's `http://HOST/ACCOUNT`.
fn account_of(endpoint: &str) -> Option<&str> {
    let address = endpoint.split_once("://")?.1;
    let (host, path) = address.split_once('/').unwrap_or((address, ""));
    let in_host = host.split_once('.').filter(|_| host.contains(".blob.")).map(|(account, _)| account);
    in_host.or(path.split('/').next()).filter(|account| !account.is_empty())
}

/// The source of credentials that object_store chooses.
fn source(builder: &MicrosoftAzureBuilder) -> String {
    if let Some(chosen) = builder.get_config_value(&Key::CredentialType).filter(|name| name != "auto") {
        return format!("AZURE_CREDENTIAL_TYPE={}", chosen.escape_debug());
    }
    let has = |key| builder.get_config_value(&key).is_some();
    let has_client = has(Key::ClientId) && has(Key::AuthorityId);
    let sources = [
        (has(Key::Token), "AZURE_STORAGE_TOKEN"),
        (has(Key::AccessKey), "the account key"),
        (has_client && has(Key::FederatedTokenFile), "workload identity"),
        (has_client && has(Key::ClientSecret), "AZURE_CLIENT_SECRET"),
        (has(Key::SasKey), "the SAS token"),
        (builder.get_config_value(&Key::UseAzureCli).is_some_and(|value| is_true(&value)), "the Azure CLI"),
    ];
    sources.iter().find(|(is_set, _)| *is_set).map_or("the managed identity", |(_, name)| name).to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_connection_string_of_a_sas_names_its_account_in_the_endpoint() {
        for endpoint in ["https://shop.blob.core.windows.net/", "http://127.0.0.1:10000/shop"] {
            let builder =
                from_connection_string(&format!("BlobEndpoint={endpoint};SharedAccessSignature=sv=1&sig=a"));
            assert_eq!(builder.unwrap().get_config_value(&Key::AccountName).unwrap(), "shop");
        }
    }
}
