//! URLs, logins and TLS of a registry, from the flags and from the properties that Confluent's clients take.
//!
//! No text that is made here contains a password or a token.

use crate::failure::Failure;
use ottla_client::{Properties, Security};
use percent_encoding::percent_decode_str;
use reqwest::{RequestBuilder, Url};
use std::path::Path;

const PREFIX: &str = "schema.registry.";
pub(super) const URL_KEY: &str = "schema.registry.url";
pub(super) const VERIFICATION_KEY: &str = "enable.ssl.certificate.verification";
/// Confluent Cloud needs these properties as headers next to a token.
const TOKEN_HEADERS: [(&str, &str); 2] = [
    ("bearer.auth.logical.cluster", "target-sr-cluster"),
    ("bearer.auth.identity.pool.id", "confluent-identity-pool-id"),
];

/// One address of a registry.
#[derive(Clone)]
pub(super) struct RegistryUrl {
    /// Without user, password and query, so it can be printed.
    pub(super) root: Url,
    /// The user and password that were in the URL.
    pub(super) login: Option<Login>,
}

#[derive(Clone)]
pub(super) enum Login {
    Basic { user: String, password: String },
    Bearer { token: String, headers: Vec<(&'static str, String)> },
}

impl Login {
    pub(super) fn apply(&self, request: RequestBuilder) -> RequestBuilder {
        match self {
            Login::Basic { user, password } => request.basic_auth(user, Some(password)),
            Login::Bearer { token, headers } => headers
                .iter()
                .fold(request.bearer_auth(token), |request, (name, value)| request.header(*name, value)),
        }
    }

    /// The login that the properties give for a registry.
    pub(super) fn of_properties(properties: &Properties) -> Result<Option<Login>, Failure> {
        let source = |kind: &str| {
            setting(properties, &format!("{kind}.auth.credentials.source")).map(str::to_ascii_uppercase)
        };
        let bearer_source = source("bearer");
        if source("basic").as_deref() == Some("SASL_INHERIT")
            || bearer_source.as_deref() == Some("SASL_OAUTHBEARER_INHERIT")
        {
            return Login::of_sasl(properties)?.map(Some).ok_or_else(|| {
                Failure::new(
                    "the schema registry is configured to reuse the SASL login, but the command has none",
                )
                .remedy("Set basic.auth.user.info=USER:PASSWORD in the client properties.")
            });
        }
        if let Some(info) = setting(properties, "basic.auth.user.info") {
            let (user, password) = info
                .split_once(':')
                .ok_or_else(|| Failure::new("basic.auth.user.info must be USER:PASSWORD"))?;
            return Ok(Some(Login::Basic { user: user.to_owned(), password: password.to_owned() }));
        }
        match (setting(properties, "bearer.auth.token"), bearer_source) {
            (Some(token), _) => Ok(Some(Login::bearer(token, properties))),
            (None, Some(source)) => Err(Failure::new(format!(
                "bearer.auth.credentials.source is {source}, but there is no token"
            ))
            .remedy(
                "Ottla's commands do not request tokens; set bearer.auth.token in the client properties.",
            )),
            (None, None) => Ok(None),
        }
    }

    /// The login for the broker.
    pub(super) fn of_sasl(properties: &Properties) -> Result<Option<Login>, Failure> {
        let security = Security::from_properties(properties)?;
        Ok(security.credentials().map(|(user, secret)| {
            let secret = String::from_utf8_lossy(secret);
            match user {
                Some(user) => Login::Basic { user: user.to_owned(), password: secret.into_owned() },
                None => Login::bearer(secret.trim(), properties),
            }
        }))
    }

    fn bearer(token: &str, properties: &Properties) -> Login {
        let header = |(key, name)| Some((name, setting(properties, key)?.to_owned()));
        Login::Bearer {
            token: token.to_owned(),
            headers: TOKEN_HEADERS.into_iter().filter_map(header).collect(),
        }
    }
}

/// A property with or without the prefix `schema.registry.`; none if it is empty.
pub(super) fn setting<'a>(properties: &'a Properties, key: &str) -> Option<&'a str> {
    let given = |key: &str| properties.get(key).map(|value| value.trim()).filter(|value| !value.is_empty());
    given(&format!("{PREFIX}{key}")).or_else(|| given(key))
}

/// Reads URLs that are separated by commas. `origin` names them in errors. HOST:PORT has TLS if the broker has.
pub(super) fn parse_urls(origin: &str, list: &str, has_tls: bool) -> Result<Vec<RegistryUrl>, Failure> {
    let mut items: Vec<String> = Vec::new();
    for piece in list.split(',') {
        match items.last_mut() {
            // The comma may be part of a password.
            Some(last) if list.contains('@') && !piece.contains("://") => *last += &format!(",{piece}"),
            _ => items.push(piece.to_owned()),
        }
    }
    let urls: Option<Vec<RegistryUrl>> = items.iter().map(|item| parse_url(item.trim(), has_tls)).collect();
    urls.ok_or_else(|| {
        Failure::usage(format!("{origin} is not a valid schema registry URL"))
            .remedy("Use a URL such as http://localhost:8081 or https://USER:PASSWORD@HOST.")
    })
}

fn parse_url(text: &str, has_tls: bool) -> Option<RegistryUrl> {
    let (scheme, rest) = text.split_once("://").unwrap_or((if has_tls { "https" } else { "http" }, text));
    // API secrets contain slashes, and users do not escape them. A parser of URLs would take a part for the host.
    let (info, address) = rest.rsplit_once('@').map_or((None, rest), |(info, address)| (Some(info), address));
    let login = match info.map(|info| info.split_once(':').unwrap_or((info, ""))) {
        Some((user, _)) if user.contains('/') => return None,
        Some((user, password)) => {
            Some(Login::Basic { user: percent_decode(user), password: percent_decode(password) })
        }
        None => None,
    };
    let root = Url::parse(&format!("{scheme}://{address}")).ok()?;
    let is_port = address.bytes().all(|byte| byte.is_ascii_digit());
    let is_plain = root.query().is_none() && root.fragment().is_none();
    (["http", "https"].contains(&root.scheme()) && is_plain && !is_port)
        .then_some(RegistryUrl { root, login })
}

/// A percent sign without two hexadecimal digits stands for itself.
fn percent_decode(text: &str) -> String {
    percent_decode_str(text).decode_utf8_lossy().into_owned()
}

/// The TLS properties to try for a registry, in order.
///
/// The registry's own properties decide if they name whom to trust. Otherwise the broker's truststore is tried first
/// and the system's roots second, because vendors differ in which of them signs the registry. Only the broker's host
/// gets the client certificate and the relaxed checks that are meant for the broker.
pub(super) fn tls_choices(
    properties: &Properties,
    ca: Option<&Path>,
    is_broker_host: bool,
) -> Vec<Properties> {
    let is_tls = |key: &str| key.starts_with("ssl.") || key == VERIFICATION_KEY;
    let is_trust = |key: &str| key.starts_with("ssl.truststore.") || key.starts_with("ssl.ca.");
    let prefixed = properties.iter().filter_map(|(key, value)| Some((key.strip_prefix(PREFIX)?, value)));
    let mut own: Properties =
        prefixed.filter(|(key, _)| is_tls(key)).map(|(key, value)| (key.to_owned(), value.clone())).collect();
    let inherits_all = is_broker_host && own.is_empty();
    if let Some(path) = ca {
        own.retain(|key, _| !is_trust(key));
        own.insert("ssl.truststore.location".to_owned(), path.display().to_string());
    }
    let has_trust = own.keys().any(|key| is_trust(key));
    let mut first = properties.clone();
    first.retain(|key, _| if is_trust(key) { !has_trust } else { inherits_all && is_tls(key) });
    first.extend(own.clone());
    let has_second = !has_trust && first != own;
    [first].into_iter().chain(has_second.then_some(own)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn describe(list: &str) -> Vec<String> {
        let one = |url: RegistryUrl| match url.login {
            Some(Login::Basic { user, password }) => format!("{} {user} {password}", url.root),
            _ => url.root.to_string(),
        };
        parse_urls("--registry", list, false).unwrap().into_iter().map(one).collect()
    }

    #[test]
    fn credentials_leave_the_url_however_they_are_written() {
        assert_eq!(describe("a:8081, https://b/x/"), ["http://a:8081/", "https://b/x/"]);
        assert_eq!(describe("https://key:1/b+,c@d@h,http://i"), ["https://h/ key 1/b+,c@d", "http://i/"]);
        assert_eq!(describe("http://u%40x:100%25%zz%@h/registry"), ["http://h/registry u@x 100%%zz%"]);
        for wrong in
            ["", "8081", "ftp://u:hidden@h", "http://u:hidden@", "http://h?key=hidden", "http://h/a@b"]
        {
            let failure = parse_urls("--registry", wrong, false).err().unwrap().to_string();
            assert!(!failure.contains("hidden"), "{failure}");
        }
    }

    #[test]
    fn only_the_host_of_the_broker_gets_its_certificate_and_its_relaxed_checks() {
        let of = |pairs: &[(&str, &str)]| -> Properties {
            pairs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect()
        };
        let trust = ("ssl.ca.location", "broker-ca");
        let broker = [trust, ("ssl.key.location", "key"), (VERIFICATION_KEY, "false")];
        assert_eq!(tls_choices(&of(&broker), None, true), [of(&broker), of(&[])]);
        assert_eq!(tls_choices(&of(&broker), None, false), [of(&[trust]), of(&[])]);
        let own = of(&[trust, ("schema.registry.ssl.truststore.location", "own")]);
        assert_eq!(tls_choices(&own, None, true), [of(&[("ssl.truststore.location", "own")])]);
        let flag = tls_choices(&own, Some(Path::new("flag")), true);
        assert_eq!(flag, [of(&[("ssl.truststore.location", "flag")])]);
    }
}
