//! Keystores and truststores: their formats, and changes by IncrementalAlterConfigs.

use crate::security::world::{Authority, Client, alter_request, builder, is_stored};
use ottla::{Broker, Builder};
use ottla_wire::messages::ApiVersionsRequest;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use std::fs;
use tempfile::TempDir;

const BROKER: (i8, &str) = (4, "1");
const LISTENERS: &str = "PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0";
const LOCATION: &str = "listener.name.ssl.ssl.keystore.location";

/// Writes a file and returns its path.
fn write(folder: &TempDir, name: &str, content: impl AsRef<[u8]>) -> String {
    fs::write(folder.path().join(name), content).unwrap();
    folder.path().join(name).display().to_string()
}

fn keystore(authority: &Authority) -> String {
    let identity = authority.identity("broker");
    identity.key + &identity.chain
}

fn on_folder(folder: &TempDir) -> Builder {
    Broker::on_folder(folder.path().join("data")).set("listeners", LISTENERS)
}

fn is_served(client: &mut Client) -> bool {
    client.try_call(&ApiVersionsRequest::default(), 0).is_ok()
}

fn is_signed_by(broker: &Broker, authority: &Authority) -> bool {
    is_served(&mut Client::encrypted(broker.addresses()[1].1, &authority.pem(), None))
}

#[test]
fn s_40_a_keystore_is_checked_then_swapped_and_survives_a_restart() {
    let folder = tempfile::tempdir().unwrap();
    let [first, second, third] = ["1", "2", "3"].map(Authority::new);
    let builder = on_folder(&folder).set("ssl.keystore.location", write(&folder, "old", keystore(&first)));
    let broker = builder.clone().start().unwrap();
    let mut admin = Client::encrypted(broker.addresses()[1].1, &first.pem(), None);
    let new = write(&folder, "new", keystore(&second));
    let garbled = "x-----END ENCRYPTED PRIVATE KEY----- -----BEGIN ENCRYPTED PRIVATE KEY-----\n";
    for (resource, key, value) in [
        (BROKER, "ssl.keystore.location", &*new),
        ((4, ""), LOCATION, &new),
        (BROKER, "listener.name.plaintext.ssl.keystore.location", &new),
        (BROKER, LOCATION, "/dev/zero"),
        (BROKER, LOCATION, &write(&folder, "garbled", keystore(&second) + garbled)),
    ] {
        assert_eq!(admin.alter(resource, &[(key, value)]).0, 42, "{key}={value}");
    }
    let mut validation = alter_request(BROKER, &[(LOCATION, &new)]);
    validation.validate_only = true;
    assert_eq!(admin.call(&validation, 1).responses[0].error_code, 0);
    assert!(is_signed_by(&broker, &first));

    assert_eq!(admin.alter(BROKER, &[(LOCATION, &new)]).0, 0);
    assert!(is_signed_by(&broker, &second));
    assert_eq!(admin.describe(BROKER, LOCATION), (Some(new.clone()), 2));
    admin.alter(BROKER, &[(LOCATION, &write(&folder, "new", keystore(&third)))]);
    assert!(is_signed_by(&broker, &third), "the same value reloads the file");

    drop(broker);
    let broker = builder.start().unwrap();
    assert!(is_signed_by(&broker, &third));
    Client::plain(broker.address()).alter(BROKER, &[(LOCATION, "")]);
    assert!(is_signed_by(&broker, &first));
}

#[test]
fn s_40_a_new_truststore_ends_the_trust_in_the_old_authority() {
    let [old, new] = ["old", "new"].map(Authority::new);
    let builder = builder(LISTENERS, &old.identity("broker"), &old.pem());
    let broker = builder.set("ssl.client.auth", "required").start().unwrap();
    let trusts = |authority: &Authority| {
        is_served(&mut Client::encrypted(
            broker.addresses()[1].1,
            &old.pem(),
            Some(&authority.identity("client")),
        ))
    };
    assert_eq!([&old, &new].map(trusts), [true, false]);
    Client::plain(broker.address())
        .alter(BROKER, &[("listener.name.ssl.ssl.truststore.certificates", &new.pem())]);
    assert_eq!([&old, &new].map(trusts), [false, true]);
}

#[test]
fn a_21_s_21_an_inline_key_is_stored_encrypted_and_never_shown() {
    let folder = tempfile::tempdir().unwrap();
    let authority = Authority::new("new");
    let old = Authority::new("old").identity("broker");
    let new = authority.identity("broker");
    let builder =
        on_folder(&folder).set("ssl.keystore.key", old.key).set("ssl.keystore.certificate.chain", old.chain);
    let start = |secret: &str| builder.clone().set("password.encoder.secret", secret).start();
    let key = "listener.name.ssl.ssl.keystore.key";
    // In Kafka's properties PEM text is one line.
    let one_line = new.key.replace('\n', " ");
    let change = [(key, &*one_line), ("listener.name.ssl.ssl.keystore.certificate.chain", &new.chain)];
    let (error, message) = Client::plain(start("").unwrap().address()).alter(BROKER, &change);
    assert!(error == 42 && message.contains("password.encoder.secret"), "{message}");

    let broker = start("secret").unwrap();
    let mut admin = Client::plain(broker.address());
    assert_eq!(admin.alter(BROKER, &change), (0, String::new()));
    assert_eq!(admin.describe(BROKER, key), (None, 2));
    drop(broker);
    let texts = [key, new.key.lines().nth(2).unwrap()];
    assert_eq!(texts.map(|text| is_stored(&folder.path().join("data"), text.as_bytes())), [true, false]);
    assert!(start("other").unwrap_err().to_string().contains("a different password.encoder.secret"));
    assert!(is_signed_by(&start("secret").unwrap(), &authority));
}

#[test]
fn s_23_s_24_encrypted_keys_and_pkcs12_files_need_their_password() {
    let folder = tempfile::tempdir().unwrap();
    let authority = Authority::new("CA");
    let identity = authority.identity("broker");
    let key = PrivateKeyDer::from_pem_slice(identity.key.as_bytes()).unwrap();
    let scheme =
        pkcs8::pkcs5::pbes2::Parameters::generate_pbkdf2_sha256_aes256cbc(100, &[1; 16], [2; 16]).unwrap();
    let encrypted =
        pkcs8::PrivateKeyInfoRef::try_from(key.secret_der()).unwrap().encrypt_with_params(scheme, "right");
    let pem = encrypted.unwrap().to_pem("ENCRYPTED PRIVATE KEY", pkcs8::LineEnding::LF).unwrap();
    let certificate = CertificateDer::from_pem_slice(identity.chain.as_bytes()).unwrap();
    let chain = [p12_keystore::Certificate::from_der(&certificate).unwrap()];
    let entry = p12_keystore::PrivateKeyChain::new(
        "id",
        p12_keystore::PrivateKey::from_der(key.secret_der()).unwrap(),
        chain,
    );
    let mut store = p12_keystore::KeyStore::new();
    store.add_entry("broker", p12_keystore::KeyStoreEntry::PrivateKeyChain(entry));
    for (format, password_key, content) in [
        ("PEM", "ssl.key.password", (identity.chain + &pem).into_bytes()),
        ("PKCS12", "ssl.keystore.password", store.writer("right").write().unwrap()),
    ] {
        let builder = Broker::in_memory().set("listeners", LISTENERS).set("ssl.keystore.type", format);
        let builder = builder.set("ssl.keystore.location", write(&folder, format, content));
        let start = |password: &str| builder.clone().set(password_key, password).start();
        for wrong in ["", "wrong"] {
            assert!(start(wrong).unwrap_err().to_string().contains("password"), "{format}");
        }
        assert!(is_signed_by(&start("right").unwrap(), &authority), "{format}");
    }
}

#[test]
fn a_27_changes_of_the_broker_and_of_the_cluster_default_in_one_request_are_both_kept() {
    let broker = Broker::in_memory().start().unwrap();
    let mut admin = Client::plain(broker.address());
    let mut request = alter_request(BROKER, &[("max.connections", "77")]);
    request.resources.extend(alter_request((4, ""), &[("log.retention.ms", "77")]).resources);
    admin.call(&request, 1);
    for key in ["max.connections", "log.retention.ms"] {
        assert_eq!(admin.describe(BROKER, key).0.as_deref(), Some("77"), "{key}");
    }
}
