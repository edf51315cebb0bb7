//! Which registry a command uses: the one that the user names, or else the one in the console of its own cluster.

use super::client::{Endpoint, RegistryClient};
use super::settings::{self, Login, RegistryUrl, URL_KEY, VERIFICATION_KEY};
use crate::connection::ClusterAccess;
use crate::connection::console::{self, Console, is_loopback};
use crate::failure::Failure;
use crate::output::terminal::say;
use clap::Args;
use ottla_client::{Node, Properties, Security};
use ottla_wire::messages::MetadataRequest;
use reqwest::Url;
use std::cell::Cell;
use std::env;
use std::path::PathBuf;
use std::time::Duration;

/// Clap does not read it: its help would print a password in the URL.
const URL_VARIABLE: &str = "OTTLA_REGISTRY_URL";
/// How long a request may take if the command can do without its answer.
const LONGEST_OPTIONAL_REQUEST: Duration = Duration::from_secs(10);

/// The flags that name a registry.
#[derive(Args)]
pub(crate) struct RegistryFlags {
    /// Schema registry URL, or a comma-separated list of URLs [default: OTTLA_REGISTRY_URL, then schema.registry.url
    /// from --command-config, then the registry built into the console of an Ottla broker on port 9092]
    #[arg(long, global = true, value_name = "URL", help_heading = "Schema registry")]
    registry: Option<String>,
    /// Verify the registry's certificate against the CA certificates in this file (PEM, DER or JKS).
    #[arg(long, global = true, value_name = "FILE", help_heading = "Schema registry")]
    registry_ca: Option<PathBuf>,
}

/// How much a command depends on the registry.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Need {
    /// The user has not asked for it. No password goes to a registry that the user has not named.
    Optional,
    /// The user has asked for it, and the command continues without it.
    Preferred,
    /// The command fails without it, so it waits for a registry that is starting.
    Required,
}

/// All that is needed to find the registry later. Until then no request is made and no file is read.
pub(crate) struct Locator {
    /// Those of the flag or the variable.
    urls: Option<Vec<RegistryUrl>>,
    ca: Option<PathBuf>,
    cluster: ClusterAccess,
}

impl RegistryFlags {
    pub(crate) fn has_url(&self) -> bool {
        self.registry.is_some()
    }

    pub(crate) fn locator(&self, cluster: &ClusterAccess) -> Result<Locator, Failure> {
        let (has_tls, _) = Security::protocol(&cluster.properties)?;
        let urls = match (&self.registry, env::var(URL_VARIABLE)) {
            (Some(list), _) => Some(settings::parse_urls("--registry", list, has_tls)?),
            (None, Ok(list)) if !list.is_empty() => Some(settings::parse_urls(URL_VARIABLE, &list, has_tls)?),
            (None, _) => None,
        };
        Ok(Locator { urls, ca: self.registry_ca.clone(), cluster: cluster.clone() })
    }
}

impl Locator {
    /// The registry of a second cluster, to which neither the usual flags nor the variable apply.
    pub(crate) fn of_other_cluster(
        flag: &str,
        list: Option<&str>,
        cluster: &ClusterAccess,
    ) -> Result<Locator, Failure> {
        let (has_tls, _) = Security::protocol(&cluster.properties)?;
        let urls = list.map(|list| settings::parse_urls(flag, list, has_tls)).transpose()?;
        Ok(Locator { urls, ca: None, cluster: cluster.clone() })
    }

    /// Whether the flag or the variable names the registry.
    pub(crate) fn has_url(&self) -> bool {
        self.urls.is_some()
    }

    /// Whether the flag, the variable or the client properties name the registry.
    pub(crate) fn is_named(&self) -> Result<bool, Failure> {
        Ok(self.named_urls()?.is_some())
    }

    pub(crate) async fn connect(&self, need: Need) -> Result<RegistryClient, Failure> {
        let mut cluster = self.cluster.clone();
        let mut timeout = cluster.request_timeout();
        if need != Need::Required {
            cluster.timeout_seconds = 0;
            timeout = timeout.min(LONGEST_OPTIONAL_REQUEST);
        }
        let urls = match self.named_urls()? {
            Some(urls) => urls,
            None => {
                let properties = match need {
                    Need::Optional => cluster.without_login()?.properties,
                    Need::Preferred | Need::Required => cluster.properties.clone(),
                };
                let root = self.discover(&cluster, &properties, timeout).await?;
                cluster.properties = properties;
                vec![RegistryUrl { root, login: None }]
            }
        };
        let mut endpoints = Vec::new();
        for url in urls {
            endpoints.extend(self.endpoints(url, &cluster.properties, timeout)?);
        }
        Ok(RegistryClient::new(endpoints, Duration::from_secs(cluster.timeout_seconds.into())))
    }

    /// The URLs with their logins. The login of a file that names a registry goes to no other server.
    fn named_urls(&self) -> Result<Option<Vec<RegistryUrl>>, Failure> {
        let properties = &self.cluster.properties;
        let (has_tls, _) = Security::protocol(properties)?;
        let of_file =
            settings::setting(properties, URL_KEY).map(|list| settings::parse_urls(URL_KEY, list, has_tls));
        let (mut urls, of_file) = match (&self.urls, of_file) {
            (None, None) => return Ok(None),
            (None, Some(of_file)) => (of_file?, None),
            (Some(urls), of_file) => (urls.clone(), of_file.map(Result::unwrap_or_default)),
        };
        for url in urls.iter_mut().filter(|url| url.login.is_none()) {
            let same = of_file.iter().flatten().find(|other| other.root.origin() == url.root.origin());
            url.login = match same.and_then(|same| same.login.clone()) {
                None if of_file.is_none() || same.is_some() => Login::of_properties(properties)?,
                login => login,
            };
        }
        Ok(Some(urls))
    }

    /// The registry in the broker's console. The port may belong to another broker, whose ids mean other schemas.
    async fn discover(
        &self,
        cluster: &ClusterAccess,
        properties: &Properties,
        timeout: Duration,
    ) -> Result<Url, Failure> {
        let unknown = |why: String| {
            Failure::new(format!("no schema registry was found{why}"))
                .remedy(format!("Specify one with --registry URL or {URL_VARIABLE}."))
        };
        let address = self.console_address().ok_or_else(|| unknown(String::new()))?;
        let request = MetadataRequest { topics: Some(Vec::new()), ..Default::default() };
        let cluster_id = cluster.client().await?.call(Node::Any, request).await?.cluster_id;
        let console = Console::new(&address, properties, timeout.min(LONGEST_OPTIONAL_REQUEST))?;
        let overview =
            console.get("/", &[]).await.map_err(|failure| unknown(format!(": {}", failure.what())))?;
        if cluster_id.is_none() || overview["cluster_id"].as_str() != cluster_id.as_deref() {
            return Err(unknown(format!(": the console at {address} belongs to another cluster")));
        }
        let mut root = console.root().clone();
        root.set_path("/registry");
        Ok(root)
    }

    /// `OTTLA_HTTP` for a broker on this machine, which may share the environment, as in its container.
    fn console_address(&self) -> Option<String> {
        let is_local = self.broker_urls().all(|broker| is_loopback(&broker));
        let variable = env::var("OTTLA_HTTP").ok().filter(|_| is_local);
        let Some(http) = variable.and_then(|text| text.parse::<ottla_node::Http>().ok()) else {
            return console::default_address(&self.cluster.addresses);
        };
        let address = http.into_address()?;
        match address.rsplit_once(':')? {
            ("" | "0.0.0.0" | "[::]", port) => {
                Some(format!("{}:{port}", self.broker_urls().next()?.host_str()?))
            }
            _ => Some(address),
        }
    }

    /// The bootstrap servers, in a form whose hosts compare with that of a registry.
    fn broker_urls(&self) -> impl Iterator<Item = Url> {
        self.cluster.addresses.split(',').filter_map(|address| Url::parse(&format!("http://{address}")).ok())
    }

    /// An endpoint for each choice of TLS.
    fn endpoints(
        &self,
        url: RegistryUrl,
        properties: &Properties,
        timeout: Duration,
    ) -> Result<Vec<Endpoint>, Failure> {
        let RegistryUrl { root, login } = url;
        let has_tls = root.scheme() == "https";
        let is_broker_host = self
            .broker_urls()
            .any(|broker| broker.host() == root.host() || (is_loopback(&broker) && is_loopback(&root)));
        let may_get_broker_login = login.is_none() && is_broker_host && (has_tls || is_loopback(&root));
        let broker_login = if may_get_broker_login { Login::of_sasl(properties)? } else { None };
        let endpoint = |tls: Option<&Properties>| {
            let http = console::http_client(tls, timeout)?;
            Ok::<_, Failure>(Endpoint {
                root: root.clone(),
                http,
                login: login.clone(),
                broker_login: broker_login.clone(),
                is_ottla: Cell::new(false),
            })
        };
        if !has_tls {
            return Ok(vec![endpoint(None)?]);
        }
        let choices = settings::tls_choices(properties, self.ca.as_deref(), is_broker_host);
        let verification = choices.last().and_then(|own| own.get(VERIFICATION_KEY));
        if verification
            .is_some_and(|value| ["false", "f", "0"].contains(&value.trim().to_lowercase().as_str()))
        {
            say(format!("{VERIFICATION_KEY} is false, so any server can impersonate the schema registry"));
        }
        let mut endpoints = choices.iter().map(|tls| endpoint(Some(tls)));
        let first = endpoints.next().transpose();
        let first = first.map_err(|failure| failure.within("the TLS settings of the schema registry"))?;
        // A system without roots has no second choice.
        Ok(first.into_iter().chain(endpoints.flatten()).collect())
    }
}
