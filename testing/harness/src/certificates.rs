//! PEM certificates for one run: an authority, and the certificates of brokers and clients that it signs.

use crate::files;
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair, KeyUsagePurpose};
use std::path::{Path, PathBuf};

/// A certificate authority whose key exists only in memory.
pub struct Authority {
    issuer: CertifiedIssuer<'static, KeyPair>,
    folder: PathBuf,
}

impl Authority {
    /// Creates an authority and writes its certificate to `ca.pem` in the folder.
    pub fn create(folder: &Path) -> Result<Authority, String> {
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        // Python verifies strictly: an authority needs a key usage, and a leaf the identifier of its issuer's key.
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign];
        // OpenSSL takes a certificate for self-signed if it has its issuer's name.
        params.distinguished_name.push(DnType::CommonName, "e2e authority");
        let key = KeyPair::generate().map_err(describe)?;
        let issuer = CertifiedIssuer::self_signed(params, key).map_err(describe)?;
        let authority = Authority { issuer, folder: folder.to_owned() };
        files::write(authority.certificate().as_ref(), authority.issuer.pem())?;
        Ok(authority)
    }

    /// The path of the authority's certificate.
    pub fn certificate(&self) -> String {
        self.folder.join("ca.pem").display().to_string()
    }

    /// Writes a new key and its certificate to one file in the authority's folder, and returns the path. The subject is
    /// `CN=common_name`, and the certificate is valid for localhost and 127.0.0.1.
    pub fn issue(&self, file_name: &str, common_name: &str) -> Result<String, String> {
        self.issue_for(file_name, common_name, &["localhost", "127.0.0.1"])
    }

    /// Like [`Authority::issue`], for other hosts.
    pub(crate) fn issue_for(
        &self,
        file_name: &str,
        common_name: &str,
        hosts: &[&str],
    ) -> Result<String, String> {
        let hosts: Vec<String> = hosts.iter().map(ToString::to_string).collect();
        let mut params = CertificateParams::new(hosts).map_err(describe)?;
        params.distinguished_name.push(DnType::CommonName, common_name);
        params.use_authority_key_identifier_extension = true;
        let key = KeyPair::generate().map_err(describe)?;
        let certificate = params.signed_by(&key, &self.issuer).map_err(describe)?;
        let path = self.folder.join(file_name).display().to_string();
        files::write(path.as_ref(), key.serialize_pem() + &certificate.pem())?;
        Ok(path)
    }
}

fn describe(error: rcgen::Error) -> String {
    format!("cannot make a certificate: {error}")
}
