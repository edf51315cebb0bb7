//! Settings that are refused at start, with the reason.

use crate::security::world::{Authority, builder};
use ottla::Broker;

fn refusal(settings: &[(&str, &str)]) -> String {
    let builder = settings.iter().fold(Broker::in_memory(), |b, (name, value)| b.set(*name, *value));
    builder.start().err().map(|error| error.to_string()).unwrap_or_default()
}

#[test]
fn s_22_s_24_keystores_that_cannot_be_used_are_named() {
    let tls = ("listeners", "SSL://127.0.0.1:0");
    let authority = Authority::new("CA");
    let one = authority.identity("one");
    let other = authority.identity("other");
    for (settings, expected) in [
        (vec![tls], "requires ssl.keystore.location"),
        (vec![tls, ("ssl.keystore.key", &one.key)], "must be set together"),
        (vec![tls, ("ssl.keystore.location", "/nowhere.pem")], "/nowhere.pem"),
        (
            vec![
                tls,
                ("ssl.keystore.location", "/x"),
                ("ssl.keystore.key", &one.key),
                ("ssl.keystore.certificate.chain", &one.chain),
            ],
            "cannot be used together with inline PEM",
        ),
        (
            vec![tls, ("ssl.keystore.key", &one.key), ("ssl.keystore.certificate.chain", &other.chain)],
            "the key does not match the certificate",
        ),
        (
            vec![tls, ("ssl.keystore.key", &one.chain), ("ssl.keystore.certificate.chain", &one.chain)],
            "there is no private key",
        ),
    ] {
        let refused = refusal(&settings);
        assert!(refused.contains(expected), "{expected}: {refused}");
        assert!(!refused.contains("PRIVATE KEY"), "{refused}");
    }
    let missing = builder("SSL://127.0.0.1:0", &one, "").set("ssl.client.auth", "required").start();
    assert!(missing.unwrap_err().to_string().contains("ssl.truststore.location"));
}

#[test]
fn s_103_s_123_mechanisms_and_login_modules_that_are_not_served_are_named() {
    let sasl = ("listeners", "SASL_PLAINTEXT://127.0.0.1:0");
    let jndi = "com.sun.security.auth.module.JndiLoginModule required x=\"secret\";";
    for (settings, expected) in [
        (vec![sasl], "in sasl.enabled.mechanisms"),
        (vec![sasl, ("sasl.enabled.mechanisms", "GSSAPI")], "other than GSSAPI"),
        (
            vec![sasl, ("sasl.enabled.mechanisms", "PLAIN"), ("sasl.jaas.config", jndi)],
            "JndiLoginModule is not supported",
        ),
    ] {
        let refused = refusal(&settings);
        assert!(refused.contains(expected), "{expected}: {refused}");
        assert!(!refused.contains("secret"), "{refused}");
    }
}

#[test]
fn s_17_the_console_of_a_secured_broker_may_listen_anywhere() {
    let builder = Broker::in_memory().set("listeners", "SASL_PLAINTEXT://127.0.0.1:0");
    let builder = builder.set("sasl.enabled.mechanisms", "PLAIN").http("0.0.0.0:0");
    assert!(builder.clone().start().unwrap().http_address().unwrap().ip().is_unspecified());
    let refused = builder.set("ottla.http.login.listeners", "OTHER").start().unwrap_err().to_string();
    assert!(
        refused.contains("no listener is named \"OTHER\"; the listeners are SASL_PLAINTEXT"),
        "{refused}"
    );
}

#[test]
fn s_16_an_anonymous_super_user_off_loopback_needs_a_setting() {
    let settings = [
        ("authorizer.class.name", crate::security::world::AUTHORIZER),
        ("super.users", "User:ANONYMOUS"),
        ("listeners", "PLAINTEXT://0.0.0.0:0"),
        ("ottla.allow.anonymous.super.user", "true"),
    ];
    assert_eq!([refusal(&settings[..2]), refusal(&settings)], ["", ""]);
    assert!(refusal(&settings[..3]).contains("accepts anonymous clients"));
}
