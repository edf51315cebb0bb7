//! PKCS12, which keytool writes by default from Java 9 on, also into files named `.jks`.

use super::{KeyEntry, wrong_password};
use p12_keystore::error::Error;
use p12_keystore::{CertificateBag, Pkcs12Archive, PrivateKeyBag};
use rustls::pki_types::{CertificateDer, PrivatePkcs8KeyDer};

/// Java ignores certificates without keytool's mark of trust. They count here if the file has nothing else, as one of
/// `openssl pkcs12 -export -nokeys`.
pub(super) fn trusted(bytes: &[u8], password: &str) -> Result<Vec<CertificateDer<'static>>, String> {
    let archive = open(bytes, "ssl.truststore.password", password)?;
    let is_trusted =
        |bag: &&CertificateBag| bag.trusted || archive.keys.iter().any(|key| is_of_key(bag, key));
    let trusted: Vec<_> = archive.certs.iter().filter(is_trusted).map(der).collect();
    let is_bundle = trusted.is_empty() && archive.keys.is_empty();
    Ok(if is_bundle { archive.certs.iter().map(der).collect() } else { trusted })
}

pub(super) fn key_entries(bytes: &[u8], password: &str) -> Result<Vec<KeyEntry>, String> {
    /// Each entry copies the certificates of its chain.
    const MAX_KEYS: usize = 100;
    let archive = open(bytes, "ssl.keystore.password", password)?;
    if archive.keys.len() > MAX_KEYS {
        return Err(format!("there are more than {MAX_KEYS} private keys; put the key in its own file"));
    }
    let entry = |key: &PrivateKeyBag| KeyEntry {
        alias: key.friendly_name.clone().unwrap_or_default(),
        key: PrivatePkcs8KeyDer::from(key.key.as_der().to_vec()).into(),
        certificates: certificates_of(key, &archive.certs),
    };
    Ok(archive.keys.iter().map(entry).collect())
}

/// The file links a key to its own certificate only. The issuers are found by name, and other certificates are not
/// meant for peers.
fn certificates_of(key: &PrivateKeyBag, bags: &[CertificateBag]) -> Vec<CertificateDer<'static>> {
    const MAX_CHAIN: usize = 10;
    let Some(own) = bags.iter().find(|bag| is_of_key(bag, key)) else {
        return bags.iter().take(MAX_CHAIN).map(der).collect();
    };
    let issuer = |child: &&CertificateBag| {
        let name = Some(child.cert.issuer()).filter(|name| *name != child.cert.subject())?;
        // The entries of trusted certificates may hold an older CA of the same name.
        bags.iter().filter(|bag| bag.cert.subject() == name).min_by_key(|bag| bag.trusted)
    };
    std::iter::successors(Some(own), issuer).take(MAX_CHAIN).map(der).collect()
}

fn is_of_key(bag: &CertificateBag, key: &PrivateKeyBag) -> bool {
    key.local_key_id.as_ref().is_some_and(|id| bag.local_key_id.as_deref() == Some(id.as_ref()))
}

fn der(bag: &CertificateBag) -> CertificateDer<'static> {
    bag.cert.as_der().to_vec().into()
}

fn open(bytes: &[u8], setting: &str, password: &str) -> Result<Pkcs12Archive, String> {
    Pkcs12Archive::from_pkcs12(bytes, password).map_err(|error| {
        let why = match error {
            Error::MacError(_) => return wrong_password(setting, password, "this PKCS12 file"),
            Error::UnpadError | Error::Pkcs5Error(_) => {
                return format!("{setting} does not decrypt all of the PKCS12 file; save it with one password for the store and its keys");
            }
            Error::UnsupportedEncryptionScheme | Error::UnsupportedMacAlgorithm => {
                "uses a cipher other than AES, 3DES or RC2-40, or a MAC other than HMAC with SHA-1 or SHA-2"
            }
            Error::InvalidParameters => "requires more than 1000000 iterations",
            _ => "is damaged, is BER-encoded, or uses a cipher other than AES, 3DES or RC2-40",
        };
        format!(
            "the PKCS12 file {why}; convert it to PEM: `openssl pkcs12 -legacy -nodes -in FILE -out new.pem`"
        )
    })
}
