//! PEM certificates for one run: an authority, and the certificates of brokers and clients that it signs.

use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use std::fs;
use std::path::{Path, PathBuf};

/// A certificate authority whose key exists only in memory.
pub struct Authority {
    issuer: CertifiedIssuer<'static, KeyPair>,
    folder: PathBuf,
}

impl Authority {
    /// Creates an authority and writes its certificate to `ca.pem` in the folder.
    pub fn create(folder: &Path) -> Result<Authority, String> {
        fs::create_dir_all(folder).map_err(|e| format!("cannot make {}: {e}", folder.display()))?;
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        // OpenSSL takes a certificate for self-signed if it has its issuer's name.
        params.distinguished_name.push(DnType::CommonName, "e2e authority");
        let key = KeyPair::generate().map_err(describe)?;
        let issuer = CertifiedIssuer::self_signed(params, key).map_err(describe)?;
        let authority = Authority { issuer, folder: folder.to_owned() };
        write(&authority.certificate(), &authority.issuer.pem())?;
        Ok(authority)
    }

    /// The path of the authority's certificate.
    pub fn certificate(&self) -> String {
        self.folder.join("ca.pem").display().to_string()
    }

    /// Writes a new key and its certificate to one file in the authority's folder, and returns the path. The subject is
    /// `CN=common_name`, and the certificate is valid for localhost and 127.0.0.1.
    pub fn issue(&self, file_name: &str, common_name: &str) -> Result<String, String> {
        let hosts = ["localhost".to_owned(), "127.0.0.1".to_owned()];
        let mut params = CertificateParams::new(hosts).map_err(describe)?;
        params.distinguished_name.push(DnType::CommonName, common_name);
        let key = KeyPair::generate().map_err(describe)?;
        let certificate = params.signed_by(&key, &self.issuer).map_err(describe)?;
        let path = self.folder.join(file_name).display().to_string();
        write(&path, &(key.serialize_pem() + &certificate.pem()))?;
        Ok(path)
    }
}

fn describe(error: rcgen::Error) -> String {
    format!("cannot make a certificate: {error}")
}

fn write(path: &str, text: &str) -> Result<(), String> {
    fs::write(path, text).map_err(|e| format!("cannot write {path}: {e}"))
}
