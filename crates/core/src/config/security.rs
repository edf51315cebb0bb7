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
        "the addresses that clients connect to, as a comma-separated list of NAME://host:port; defaults to listeners",
    ),
    key(
        "allow.everyone.if.no.acl.found",
        Kind::Boolean,
        "false",
        "whether all clients can access a resource that has no ACLs",
    ),
    key(
        "authorizer.class.name",
        Kind::OneOf(&["", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"]),
        "",
        "the authorizer; if empty, all clients have full access",
    ),
    key(
        "connection.failed.authentication.delay.ms",
        Kind::Int(0, i32::MAX),
        "100",
        "how long the response to a failed login is delayed, in milliseconds",
    ),
    key(
        "connections.max.reauth.ms",
        Kind::Long(0, i64::MAX),
        "0",
        "how long a session lasts before the client must re-authenticate, in milliseconds; 0 for no limit",
    ),
    key(
        "delegation.token.expiry.check.interval.ms",
        Kind::Long(1, i64::MAX),
        "3600000",
        "how often expired delegation tokens are removed, in milliseconds",
    ),
    key(
        "delegation.token.expiry.time.ms",
        Kind::Long(1, i64::MAX),
        "86400000",
        "how long a delegation token is valid before it must be renewed, in milliseconds",
    ),
    key(
        "delegation.token.max.lifetime.ms",
        Kind::Long(1, i64::MAX),
        "604800000",
        "the maximum lifetime of a delegation token, in milliseconds",
    ),
    key(
        "delegation.token.secret.key",
        Kind::Password,
        "",
        "the secret that delegation tokens are derived from; tokens are disabled without it, and changing it \
         invalidates all of them",
    ),
    ignored("inter.broker.listener.name", Kind::Text, ""),
    key(
        "listener.security.protocol.map",
        Kind::Text,
        "PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL",
        "the security protocol for each listener name: PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL",
    ),
    key(
        "listeners",
        Kind::Text,
        "",
        "the addresses to listen on, as a comma-separated list of NAME://host:port; defaults to the --listen address",
    ),
    key(
        "ottla.allow.anonymous.super.user",
        Kind::Boolean,
        "false",
        "allow startup even if User:ANONYMOUS is a super user and a non-loopback listener accepts anonymous clients",
    ),
    key(
        "ottla.http.allow.cleartext.login",
        Kind::Boolean,
        "false",
        "accept console logins from other machines without TLS, for use behind a TLS-terminating proxy",
    ),
    key(
        "ottla.http.anonymous.read",
        Kind::Boolean,
        "false",
        "show all console pages and records of a secured broker without a login, regardless of ACLs",
    ),
    key(
        "ottla.http.host.names",
        Kind::List(&[]),
        "",
        "additional host names that browsers use to reach the console, such as a proxy's",
    ),
    key(
        "ottla.http.login.listeners",
        Kind::List(&[]),
        "",
        "the listeners that the console authenticates users against and takes its certificate from; defaults to all, \
         with the users of loopback listeners admitted only from this machine",
    ),
    key(
        "ottla.http.path.prefix",
        Kind::Text,
        "",
        "the path prefix under which a proxy serves the console, such as /ottla",
    ),
    key(
        "ottla.metrics.require.login",
        Kind::Boolean,
        "false",
        "on a secured broker, require a login for /metrics on the address of --metrics too",
    ),
    key(
        "ottla.sasl.close.revoked",
        Kind::Boolean,
        "true",
        "whether changing a password closes the connections that logged in with the old one; deleting a user \
         always closes them",
    ),
    key(
        "ottla.sasl.oauthbearer.jwks.allow.http",
        Kind::Boolean,
        "false",
        "allow http:// in sasl.oauthbearer.jwks.endpoint.url for remote hosts",
    ),
    key(
        "ottla.sasl.oauthbearer.jwks.ca.location",
        Kind::Text,
        "",
        "a PEM file with the CA certificates used to verify sasl.oauthbearer.jwks.endpoint.url; defaults to \
         Mozilla's root certificates",
    ),
    key(
        "ottla.sasl.oauthbearer.required.claim",
        Kind::Text,
        "",
        "NAME=VALUE,VALUE: a claim in which a token must have one of these values, such as roles=kafka; required \
         unless ACLs deny access by default",
    ),
    key(
        "ottla.sasl.oauthbearer.unsecured",
        Kind::Boolean,
        "false",
        "accept unsigned OAUTHBEARER tokens on loopback listeners, for testing",
    ),
    key(
        "ottla.sasl.plain.users.location",
        Kind::Text,
        "",
        "a credentials file with PLAIN users and their password hashes; it is reloaded when it changes",
    ),
    key(
        "ottla.security.off",
        Kind::List(&["authentication", "authorizer"]),
        "",
        "what this start deliberately goes without, although the data was last served with it",
    ),
    key(
        "password.encoder.secret",
        Kind::Password,
        "",
        "the secret used to encrypt passwords and private keys that are set while the broker is running",
    ),
    key(
        "sasl.enabled.mechanisms",
        Kind::List(&["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER", "GSSAPI"]),
        "",
        "the SASL mechanisms that clients can authenticate with; GSSAPI is accepted here but not offered to clients",
    ),
    key(
        "sasl.jaas.config",
        Kind::Password,
        "",
        "the PLAIN users, as a JAAS entry for Kafka's PlainLoginModule",
    ),
    ignored("sasl.mechanism.inter.broker.protocol", Kind::Text, "GSSAPI"),
    key(
        "sasl.oauthbearer.allow.unverified.audience",
        Kind::Boolean,
        "false",
        "whether to accept tokens for any audience when sasl.oauthbearer.expected.audience is empty",
    ),
    key(
        "sasl.oauthbearer.allow.unverified.issuer",
        Kind::Boolean,
        "false",
        "whether to accept tokens from any issuer when sasl.oauthbearer.expected.issuer is empty",
    ),
    key(
        "sasl.oauthbearer.clock.skew.seconds",
        Kind::Int(0, i32::MAX),
        "30",
        "the allowed clock skew between the broker and the token issuer, in seconds",
    ),
    key(
        "sasl.oauthbearer.expected.audience",
        Kind::Text,
        "",
        "a comma-separated list of audiences; a token's aud claim must include one of them",
    ),
    key("sasl.oauthbearer.expected.issuer", Kind::Text, "", "the issuer that a token's iss claim must match"),
    key(
        "sasl.oauthbearer.jwks.endpoint.refresh.ms",
        Kind::Long(1, i64::MAX),
        "3600000",
        "how often the token signing keys are refreshed, in milliseconds",
    ),
    key(
        "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms",
        Kind::Long(1, i64::MAX),
        "10000",
        "the maximum backoff before retrying a failed request for the signing keys, in milliseconds",
    ),
    key(
        "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms",
        Kind::Long(1, i64::MAX),
        "100",
        "the initial backoff before retrying a failed request for the signing keys, in milliseconds; it \
         doubles with each retry",
    ),
    key(
        "sasl.oauthbearer.jwks.endpoint.url",
        Kind::Text,
        "",
        "the location of the token signing keys (a JSON Web Key Set): an https or http URL, or file: \
         followed by a path",
    ),
    key("sasl.oauthbearer.scope.claim.name", Kind::Text, "scope", "the token claim that contains the scopes"),
    key("sasl.oauthbearer.sub.claim.name", Kind::Text, "sub", "the token claim that contains the user name"),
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
        "the maximum size of a request from a client that has not authenticated yet, in bytes",
    ),
    ignored("security.inter.broker.protocol", Kind::Text, "PLAINTEXT"),
    ignored("ssl.allow.dn.changes", Kind::Boolean, "false"),
    ignored("ssl.allow.san.changes", Kind::Boolean, "false"),
    ignored("ssl.cipher.suites", Kind::List(&[]), ""),
    key(
        "ssl.client.auth",
        Kind::OneOf(&["none", "requested", "required"]),
        "none",
        "whether clients are asked or required to present a certificate",
    ),
    key(
        "ssl.enabled.protocols",
        Kind::List(&["TLSv1.2", "TLSv1.3"]),
        "TLSv1.2,TLSv1.3",
        "the TLS versions that clients can use",
    ),
    ignored("ssl.endpoint.identification.algorithm", Kind::Text, "https"),
    store(
        "ssl.key.password",
        Kind::Password,
        "",
        "the private key's password, if it differs from the keystore password",
    ),
    store(
        "ssl.keystore.certificate.chain",
        Kind::Password,
        "",
        "the broker's certificate chain, as PEM text",
    ),
    store("ssl.keystore.key", Kind::Password, "", "the broker's private key, as PEM text"),
    store(
        "ssl.keystore.location",
        Kind::Text,
        "",
        "the file that contains the broker's private key and certificate chain",
    ),
    store("ssl.keystore.password", Kind::Password, "", "the password of a PKCS12 or JKS keystore"),
    store(
        "ssl.keystore.type",
        Kind::Text,
        "PEM",
        "not needed: the keystore format (PEM, PKCS12 or JKS) is detected from its content",
    ),
    key(
        "ssl.principal.mapping.rules",
        Kind::Text,
        "DEFAULT",
        "the rules that map a client certificate's subject to a principal",
    ),
    ignored("ssl.protocol", Kind::Text, "TLSv1.3"),
    store(
        "ssl.truststore.certificates",
        Kind::Text,
        "",
        "the CA certificates used to verify client certificates, as PEM text",
    ),
    store(
        "ssl.truststore.location",
        Kind::Text,
        "",
        "the file that contains the CA certificates used to verify client certificates",
    ),
    store("ssl.truststore.password", Kind::Password, "", "the password of a PKCS12 or JKS truststore"),
    store(
        "ssl.truststore.type",
        Kind::Text,
        "PEM",
        "not needed: the truststore format (PEM, PKCS12 or JKS) is detected from its content",
    ),
    key(
        "super.users",
        Kind::Text,
        "",
        "the principals with full access, as a semicolon-separated list of Type:name",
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
