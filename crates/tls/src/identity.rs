//! The key and the certificates that a broker or a client presents (S-25).

use crate::certificate::{self, NEW_KEY, quoted};
use crate::store::{KeyEntry, Passwords, Store, StoreError};
use rustls::pki_types::CertificateDer;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use std::sync::Arc;
use x509_parser::prelude::X509Certificate;

/// Peers accept far fewer: Java 10, rustls 8 on one path.
const MAX_CERTIFICATES: usize = 1000;

/// A private key, its certificate, and then the issuers of that certificate.
#[derive(Debug)]
pub struct Identity {
    key: Arc<CertifiedKey>,
    warning: Option<String>,
}

impl Identity {
    /// The identity in a keystore. Of several keys it is the first by alias, and one that is no CA is preferred.
    ///
    /// # Errors
    /// The store is damaged, a password is wrong, or no key of a supported type has a certificate.
    pub fn of_store(store: &Store, passwords: Passwords<'_>) -> Result<Identity, StoreError> {
        Identity::choose(store.key_entries(passwords)?).map_err(|why| store.error(why))
    }

    /// The identity whose certificates and key are stored apart.
    ///
    /// # Errors
    /// As for [`Identity::of_store`].
    pub fn of_parts(chain: &Store, key: &Store, passwords: Passwords<'_>) -> Result<Identity, StoreError> {
        let certificates = chain.certificates(passwords.store)?;
        let mut entries = key.key_entries(passwords)?;
        for entry in &mut entries {
            entry.certificates.extend_from_slice(&certificates);
        }
        let at_fault = if entries.is_empty() { key } else { chain };
        Identity::choose(entries).map_err(|why| at_fault.error(why))
    }

    /// The certificates that peers receive.
    pub fn chain(&self) -> &[CertificateDer<'static>] {
        &self.key.cert
    }

    /// Which key was chosen, if the store has several.
    pub fn warning(&self) -> Option<&str> {
        self.warning.as_deref()
    }

    /// Presents this identity to every peer, whatever host name or issuer the peer asks for (S-28).
    pub fn resolver(&self) -> Arc<SingleCertAndKey> {
        Arc::new(Arc::clone(&self.key).into())
    }

    fn choose(mut entries: Vec<KeyEntry>) -> Result<Identity, String> {
        let count = entries.len();
        entries.sort_by(|one, other| one.alias.cmp(&other.alias));
        let rank = |key: &Result<CertifiedKey, String>| match key {
            Ok(key) => u8::from(certificate::parse(&key.cert[0]).is_some_and(|leaf| leaf.is_ca())),
            Err(_) => 2,
        };
        let keys = entries.into_iter().map(|entry| (entry.alias.clone(), certified_key(entry)));
        let (alias, key) = keys.min_by_key(|(_, key)| rank(key)).ok_or(
            "there is no private key; a keystore needs a key and its certificate, as PEM, PKCS12 or JKS",
        )?;
        let warning = (count > 1).then(|| format!("the keystore has {count} private keys; using {alias:?}"));
        Ok(Identity { key: Arc::new(key?), warning })
    }
}

fn certified_key(entry: KeyEntry) -> Result<CertifiedKey, String> {
    if entry.certificates.len() > MAX_CERTIFICATES {
        return Err(format!("there are more than {MAX_CERTIFICATES} certificates for the private key"));
    }
    let parsed: Option<Vec<_>> = entry.certificates.iter().map(certificate::parse).collect();
    let parsed = parsed.ok_or("a certificate is damaged; copy it again")?;
    let first =
        parsed.first().ok_or("there is no certificate for the private key; add it to the keystore")?;
    let Ok(signer) = rustls::crypto::aws_lc_rs::sign::any_supported_type(&entry.key) else {
        let reason = parsed.iter().find_map(|certificate| {
            let key = certificate::unsupported_key(certificate)?;
            Some(format!(
                "the certificate {} has {key}, which is not supported",
                quoted(certificate.subject())
            ))
        });
        let reason =
            reason.unwrap_or_else(|| "the private key is damaged, or of an unsupported type".to_owned());
        return Err(format!("{reason}; {NEW_KEY}"));
    };
    let public_key = signer.public_key();
    let leaf = parsed.iter().position(|leaf| Some(leaf.public_key().raw) == public_key.as_deref());
    let leaf = leaf.ok_or_else(|| {
        let first = quoted(first.subject());
        format!("the key does not match the certificate: {first} was issued for a different key")
    })?;
    let chain = chain_order(&parsed, leaf).into_iter().map(|index| entry.certificates[index].clone());
    Ok(CertifiedKey::new(chain.collect(), Arc::clone(&signer)))
}

/// The positions of the leaf, of its issuers in turn, and then of the other certificates. Copies are left out.
fn chain_order(certificates: &[X509Certificate<'_>], leaf: usize) -> Vec<usize> {
    let mut order = Vec::new();
    let mut remaining: Vec<usize> = (0..certificates.len()).collect();
    let mut next = Some(leaf);
    while let Some(index) = next {
        let certificate = &certificates[index];
        order.push(index);
        remaining.retain(|other| certificates[*other].as_raw() != certificate.as_raw());
        let is_issuer =
            |other: &&usize| certificates[**other].subject().as_raw() == certificate.issuer().as_raw();
        next = remaining.iter().find(is_issuer).or(remaining.first()).copied();
    }
    order
}
