//! Broker keys of security: listeners, TLS, SASL, authorization. Most are given at start. A key of TLS or SASL may be
//! given for one listener, as `listener.name.<listener>.<key>`, or for one of its mechanisms (S-14).

use super::check::Kind;
use super::key::BrokerKey;

const fn key(name: &'static str, kind: Kind, default: &'static str, doc: &'static str) -> BrokerKey {
    BrokerKey { name, kind, default, dynamic: false, has_effect: true, doc }
}

/// A key of a keystore or truststore. It can be changed for one listener while the broker runs (S-40).
const fn store(name: &'static str, kind: Kind, default: &'static str, doc: &'static str) -> BrokerKey {
    BrokerKey { dynamic: true, ..key(name, kind, default, doc) }
}

const fn ignored(name: &'static str, kind: Kind, default: &'static str) -> BrokerKey {
    let doc = "accepted for compatibility with Kafka, has no effect";
    BrokerKey { name, kind, default, dynamic: false, has_effect: false, doc }
}

/// The keys, by name.
pub const SECURITY_KEYS: &[BrokerKey] = &[
    key(
        "advertised.listeners",
        Kind::Text,
        "",
        "the addresses that clients connect to, as NAME://host:port with commas between; the default is listeners",
    ),
    key(
        "allow.everyone.if.no.acl.found",
        Kind::Boolean,
        "false",
        "allow every client to use a resource that no ACL names",
    ),
    key(
        "authorizer.class.name",
        Kind::OneOf(&["", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"]),
        "",
        "the authorizer; if empty, every client may do everything",
    ),
    key(
        "connection.failed.authentication.delay.ms",
        Kind::Int(0, i32::MAX),
        "100",
        "how long the answer to a failed login is held back, in milliseconds",
    ),
    key(
        "connections.max.reauth.ms",
        Kind::Long(0, i64::MAX),
        "0",
        "how long a login lasts before the client has to authenticate again, in milliseconds; 0 for no limit",
    ),
    key(
        "delegation.token.expiry.check.interval.ms",
        Kind::Long(1, i64::MAX),
        "3600000",
        "how often delegation tokens that are over are removed, in milliseconds",
    ),
    key(
        "delegation.token.expiry.time.ms",
        Kind::Long(1, i64::MAX),
        "86400000",
        "how long a delegation token lasts unless it is renewed, in milliseconds",
    ),
    key(
        "delegation.token.max.lifetime.ms",
        Kind::Long(1, i64::MAX),
        "604800000",
        "how long a delegation token lasts at most, in milliseconds",
    ),
    key(
        "delegation.token.secret.key",
        Kind::Password,
        "",
        "the key that delegation tokens are derived from; without it there are none, and another one ends all",
    ),
    ignored("inter.broker.listener.name", Kind::Text, ""),
    key(
        "listener.security.protocol.map",
        Kind::Text,
        "PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL",
        "the security protocol of each listener name: PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL",
    ),
    key(
        "listeners",
        Kind::Text,
        "",
        "the addresses to listen on, as NAME://host:port with commas between; the default is the address of --listen",
    ),
    key(
        "ottla.allow.anonymous.super.user",
        Kind::Boolean,
        "false",
        "start although User:ANONYMOUS is a super user and a listener off loopback accepts anonymous clients",
    ),
    key(
        "ottla.http.allow.cleartext.login",
        Kind::Boolean,
        "false",
        "accept logins to the console from other machines without TLS, as a proxy that ends TLS needs it",
    ),
    key(
        "ottla.http.anonymous.read",
        Kind::Boolean,
        "false",
        "show all pages and records of a secured broker without a login, whatever the ACLs say",
    ),
    key(
        "ottla.http.host.names",
        Kind::List(&[]),
        "",
        "further host names under which browsers reach the console, such as that of a proxy",
    ),
    key(
        "ottla.http.login.listeners",
        Kind::List(&[]),
        "",
        "the listeners whose users and certificate the console takes; the default is all",
    ),
    key(
        "ottla.http.path.prefix",
        Kind::Text,
        "",
        "the path below which a proxy serves the console, such as /ottla",
    ),
    key(
        "ottla.sasl.close.revoked",
        Kind::Boolean,
        "false",
        "close a connection at its next request when its SCRAM credential or delegation token was deleted or replaced",
    ),
    key(
        "ottla.sasl.oauthbearer.jwks.allow.http",
        Kind::Boolean,
        "false",
        "allow http:// in sasl.oauthbearer.jwks.endpoint.url for other hosts than this one",
    ),
    key(
        "ottla.sasl.oauthbearer.jwks.ca.location",
        Kind::Text,
        "",
        "a PEM file of the certificates that sign that of sasl.oauthbearer.jwks.endpoint.url; without it those of Mozilla",
    ),
    key(
        "ottla.sasl.oauthbearer.unsecured",
        Kind::Boolean,
        "false",
        "accept tokens of OAUTHBEARER without a signature, on loopback, for tests",
    ),
    key(
        "ottla.sasl.plain.users.location",
        Kind::Text,
        "",
        "a file with users of PLAIN and the hashes of their passwords; it is read again when it changes",
    ),
    key(
        "password.encoder.secret",
        Kind::Password,
        "",
        "the secret that encrypts passwords and private keys that are set while the broker runs",
    ),
    key(
        "sasl.enabled.mechanisms",
        Kind::List(&["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER", "GSSAPI"]),
        "",
        "the SASL mechanisms by which clients may authenticate; GSSAPI is accepted, and not offered",
    ),
    key(
        "sasl.jaas.config",
        Kind::Password,
        "",
        "the users of PLAIN, as the line that Kafka's PlainLoginModule takes",
    ),
    ignored("sasl.mechanism.inter.broker.protocol", Kind::Text, "GSSAPI"),
    key(
        "sasl.oauthbearer.allow.unverified.audience",
        Kind::Boolean,
        "false",
        "whether tokens for any audience are accepted where sasl.oauthbearer.expected.audience is empty",
    ),
    key(
        "sasl.oauthbearer.allow.unverified.issuer",
        Kind::Boolean,
        "false",
        "whether tokens of any issuer are accepted where sasl.oauthbearer.expected.issuer is empty",
    ),
    key(
        "sasl.oauthbearer.clock.skew.seconds",
        Kind::Int(0, i32::MAX),
        "30",
        "by how many seconds the clocks of the broker and of the issuer of tokens may differ",
    ),
    key(
        "sasl.oauthbearer.expected.audience",
        Kind::Text,
        "",
        "audiences with commas between; a token must name one of them in aud",
    ),
    key("sasl.oauthbearer.expected.issuer", Kind::Text, "", "the issuer that tokens must name in iss"),
    key(
        "sasl.oauthbearer.jwks.endpoint.refresh.ms",
        Kind::Long(1, i64::MAX),
        "3600000",
        "how often the keys that sign tokens are read again, in milliseconds",
    ),
    key(
        "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms",
        Kind::Long(1, i64::MAX),
        "10000",
        "the longest pause before a failed request for the keys is repeated, in milliseconds",
    ),
    key(
        "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms",
        Kind::Long(1, i64::MAX),
        "100",
        "the pause before a failed request for the keys is repeated, in milliseconds; each is twice the one before",
    ),
    key(
        "sasl.oauthbearer.jwks.endpoint.url",
        Kind::Text,
        "",
        "the keys that sign tokens (a JSON Web Key Set): an https or http address, or file: and a path",
    ),
    key("sasl.oauthbearer.scope.claim.name", Kind::Text, "scope", "the claim of a token with its scopes"),
    key(
        "sasl.oauthbearer.sub.claim.name",
        Kind::Text,
        "sub",
        "the claim of a token with the name of the user",
    ),
    // Any other class would decide about logins, and must not be ignored.
    ignored(
        "sasl.server.callback.handler.class",
        Kind::OneOf(&[
            "",
            "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler",
        ]),
        "",
    ),
    key(
        "sasl.server.max.receive.size",
        Kind::Int(1, i32::MAX),
        "524288",
        "the largest request before a client is authenticated, in bytes",
    ),
    ignored("security.inter.broker.protocol", Kind::Text, "PLAINTEXT"),
    ignored("ssl.allow.dn.changes", Kind::Boolean, "false"),
    ignored("ssl.allow.san.changes", Kind::Boolean, "false"),
    ignored("ssl.cipher.suites", Kind::List(&[]), ""),
    key(
        "ssl.client.auth",
        Kind::OneOf(&["none", "requested", "required"]),
        "none",
        "whether clients present a certificate",
    ),
    key(
        "ssl.enabled.protocols",
        Kind::List(&["TLSv1.2", "TLSv1.3"]),
        "TLSv1.2,TLSv1.3",
        "the versions of TLS that clients may use",
    ),
    ignored("ssl.endpoint.identification.algorithm", Kind::Text, "https"),
    store(
        "ssl.key.password",
        Kind::Password,
        "",
        "the password of the private key, if it is not that of the keystore",
    ),
    store(
        "ssl.keystore.certificate.chain",
        Kind::Password,
        "",
        "the broker's certificate and those that signed it, as PEM text",
    ),
    store("ssl.keystore.key", Kind::Password, "", "the broker's private key, as PEM text"),
    store("ssl.keystore.location", Kind::Text, "", "the file of the broker's private key and certificates"),
    store("ssl.keystore.password", Kind::Password, "", "the password of a PKCS12 or JKS file"),
    store(
        "ssl.keystore.type",
        Kind::Text,
        "PEM",
        "not needed: the content of the keystore shows whether it is PEM, PKCS12 or JKS",
    ),
    key(
        "ssl.principal.mapping.rules",
        Kind::Text,
        "DEFAULT",
        "the rules that make a principal of the subject of a client's certificate",
    ),
    ignored("ssl.protocol", Kind::Text, "TLSv1.3"),
    store(
        "ssl.truststore.certificates",
        Kind::Text,
        "",
        "the certificates that sign those of clients, as PEM text",
    ),
    store(
        "ssl.truststore.location",
        Kind::Text,
        "",
        "the file of the certificates that sign those of clients",
    ),
    store("ssl.truststore.password", Kind::Password, "", "the password of a PKCS12 or JKS file"),
    store(
        "ssl.truststore.type",
        Kind::Text,
        "PEM",
        "not needed: the content of the truststore shows whether it is PEM, PKCS12 or JKS",
    ),
    key(
        "super.users",
        Kind::Text,
        "",
        "principals that may do everything, as Type:name with semicolons between",
    ),
];

/// Keys that may be given for one listener begin with one of these.
const OF_A_LISTENER: [&str; 5] = [
    "ssl.",
    "sasl.",
    "connection.failed.authentication.delay.ms",
    "connections.max.reauth.ms",
    "max.connection",
];

/// The key that a name with the prefix `listener.name.<listener>.` or `listener.name.<listener>.<mechanism>.` sets for
/// one listener; none if the name has no such prefix, or the key cannot be set for one.
pub(super) fn without_listener(name: &str) -> Option<&str> {
    let (_, key) = name.strip_prefix("listener.name.")?.split_once('.')?;
    let of_listener = |key: &&str| {
        OF_A_LISTENER.iter().any(|prefix| key.starts_with(prefix))
            && !key.starts_with("max.connections.per.ip")
    };
    let of_mechanism = || {
        let (mechanism, key) = key.split_once('.')?;
        let known = ["plain", "scram-sha-256", "scram-sha-512", "oauthbearer"].contains(&mechanism);
        known.then_some(key)
    };
    Some(key).filter(of_listener).or_else(|| of_mechanism().filter(of_listener))
}

/// Whether a key without a prefix belongs to a keystore or truststore.
pub(super) fn is_store_key(name: &str) -> bool {
    SECURITY_KEYS.iter().any(|key| key.dynamic && key.name == name)
}

/// The listener in `listener.name.<listener>.<key>`, if the key belongs to a keystore or truststore (S-40).
pub fn listener_of_store_key(name: &str) -> Option<&str> {
    let (listener, _) = name.strip_prefix("listener.name.")?.split_once('.')?;
    without_listener(name).is_some_and(is_store_key).then_some(listener)
}
