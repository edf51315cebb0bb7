//! Checks of a listener's own certificates. They warn of what clients may refuse (S-25, S-41).

use rustls::pki_types::CertificateDer;
use std::collections::BTreeSet;
use x509_parser::parse_x509_certificate;

const DAY_SECONDS: i64 = 24 * 3600;
/// A certificate that expires within this many days causes a warning.
const WARNING_DAYS: i64 = 30;

/// The properties of a certificate chain.
#[derive(Debug)]
pub(super) struct ChainSummary {
    /// The subject and the alternative names of the first certificate.
    names: BTreeSet<String>,
    /// The earliest expiry of a certificate, in seconds since the Unix epoch.
    pub(super) expiry: Option<i64>,
    /// Each certificate is followed by its issuer.
    is_ordered: bool,
}

impl ChainSummary {
    pub(super) fn of(chain: &[CertificateDer<'_>]) -> ChainSummary {
        let chain: Vec<_> =
            chain.iter().filter_map(|der| Some(parse_x509_certificate(der).ok()?.1)).collect();
        let alternatives = chain.first().and_then(|leaf| leaf.subject_alternative_name().ok()?);
        let alternatives =
            alternatives.iter().flat_map(|names| &names.value.general_names).map(ToString::to_string);
        ChainSummary {
            names: alternatives.chain(chain.first().map(|leaf| leaf.subject().to_string())).collect(),
            expiry: chain.iter().map(|certificate| certificate.validity().not_after.timestamp()).min(),
            is_ordered: chain.windows(2).all(|pair| pair[0].issuer().as_raw() == pair[1].subject().as_raw()),
        }
    }

    /// Warnings for the operator. `now` is in seconds since the Unix epoch.
    pub(super) fn warnings(&self, previous: Option<&ChainSummary>, now: i64) -> Vec<String> {
        let mut warnings = Vec::new();
        match self.expiry.map(|expiry| (expiry - now).div_euclid(DAY_SECONDS)) {
            Some(..0) => warnings.push("a certificate has expired".to_owned()),
            Some(days @ 0..WARNING_DAYS) => warnings.push(format!("a certificate expires in {days} days")),
            _ => {}
        }
        if !self.is_ordered {
            warnings
                .push("the certificates are out of order: each must be followed by its issuer".to_owned());
        }
        let lost = previous.into_iter().flat_map(|previous| previous.names.difference(&self.names));
        warnings.extend(lost.map(|name| {
            format!("the new certificate is missing the name {name}, which the previous one had")
        }));
        warnings
    }
}
