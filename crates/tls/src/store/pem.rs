//! PEM (RFC 7468), in files and in settings.
//!
//! Settings and variables lose or escape their line breaks, so the markers may stand anywhere in a line. Text outside
//! the markers, such as the bag attributes of `openssl pkcs12`, is skipped.

use super::{KeyEntry, encrypted_key};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use zeroize::Zeroizing;

const BEGIN: &str = "-----BEGIN ";
const DASHES: &str = "-----";

/// The text between a pair of markers.
struct Block<'a> {
    /// The number of the line of the first marker.
    line: usize,
    label: &'a str,
    body: &'a str,
}

pub(super) fn certificates(bytes: &[u8]) -> Result<Vec<CertificateDer<'static>>, String> {
    certificates_of(&blocks(&text(bytes)?)?)
}

/// The only private key, with all certificates (S-22).
pub(super) fn key_entry(bytes: &[u8], password: &str) -> Result<Option<KeyEntry>, String> {
    let text = text(bytes)?;
    let blocks = blocks(&text)?;
    let keys: Vec<_> = blocks.iter().filter(|block| block.label.ends_with("PRIVATE KEY")).collect();
    let key = match keys[..] {
        [] => return Ok(None),
        [key] => key.private_key(password)?,
        _ => return Err(format!("there are {} private keys, but there must be exactly one", keys.len())),
    };
    Ok(Some(KeyEntry { alias: String::new(), key, certificates: certificates_of(&blocks)? }))
}

fn text(bytes: &[u8]) -> Result<Zeroizing<String>, String> {
    let text = ottla_text::decode_lossy("", bytes);
    text.map(Zeroizing::new).map_err(|error| format!("it is not PEM, DER, PKCS12 or JKS: {error}"))
}

fn certificates_of(blocks: &[Block<'_>]) -> Result<Vec<CertificateDer<'static>>, String> {
    let is_certificate = |block: &&Block<'_>| matches!(block.label, "CERTIFICATE" | "X509 CERTIFICATE");
    blocks.iter().filter(is_certificate).map(|block| block.decode(block.body).map(Into::into)).collect()
}

fn blocks(text: &str) -> Result<Vec<Block<'_>>, String> {
    let mut blocks = Vec::new();
    let mut parts = text.split(BEGIN);
    let mut before = parts.next().unwrap_or_default();
    let mut line = 1;
    let has_lines = text.trim().contains('\n');
    let mut is_comment = false;
    for (index, part) in parts.enumerate() {
        if index == 0 || before.contains('\n') {
            let indent = before.rsplit('\n').next().unwrap_or_default().trim();
            // Without line breaks the end of a comment is unknown.
            is_comment = if has_lines { indent.starts_with('#') } else { indent == "#" };
        }
        line += before.matches('\n').count();
        before = part;
        // A CA that was commented out must not be trusted.
        if is_comment {
            continue;
        }
        let block = part.split_once(DASHES).and_then(|(label, rest)| {
            let (body, _) = rest.split_once(&format!("-----END {label}{DASHES}"))?;
            Some(Block { line, label, body })
        });
        blocks
            .push(block.ok_or_else(|| {
                format!("line {line}: the PEM block has no END line; copy the whole block")
            })?);
    }
    Ok(blocks)
}

impl Block<'_> {
    fn private_key(&self, password: &str) -> Result<PrivateKeyDer<'static>, String> {
        let der = match self.label {
            "ENCRYPTED PRIVATE KEY" => {
                return encrypted_key::decrypt_pkcs8(&self.decode(self.body)?, password);
            }
            "OPENSSH PRIVATE KEY" => {
                return Err(
                    "the key is in OpenSSH format; convert it: `ssh-keygen -p -m PKCS8 -f FILE`".to_owned()
                );
            }
            _ => match self.body.split_once("DEK-Info:") {
                Some((_, rest)) => return self.traditional_key(rest.trim_start(), password),
                None => self.decode(self.body)?,
            },
        };
        PrivateKeyDer::try_from(der).map_err(|_| format!("line {}: the private key is damaged", self.line))
    }

    /// `text` is `CIPHER,IV`, and then the encrypted key.
    fn traditional_key(&self, text: &str, password: &str) -> Result<PrivateKeyDer<'static>, String> {
        let end = text.find(|letter: char| letter.is_whitespace() || letter == '\\').unwrap_or(text.len());
        let (header, body) = text.split_at(end);
        encrypted_key::decrypt_traditional(header, &self.decode(body)?, password)
    }

    /// Skips blanks, and the escapes `\n` and `\r` of variables and JSON.
    fn decode(&self, base64: &str) -> Result<Vec<u8>, String> {
        let mut letters = Zeroizing::new(String::with_capacity(base64.len()));
        let mut is_escaped = false;
        for letter in base64.chars() {
            if !(letter.is_whitespace() || letter == '\\' || is_escaped && matches!(letter, 'n' | 'r')) {
                letters.push(letter);
            }
            is_escaped = letter == '\\';
        }
        let wrong = |_| format!("line {}: the PEM block is not valid base64; copy it again", self.line);
        STANDARD.decode(&letters).map_err(wrong)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BLOCK: &str = "-----BEGIN CERTIFICATE-----\nAQID\nnAUG\n-----END CERTIFICATE-----\n";

    fn read(text: &str) -> Result<Vec<Vec<u8>>, String> {
        Ok(certificates(text.as_bytes())?.iter().map(|der| der.to_vec()).collect())
    }

    #[test]
    fn line_breaks_may_be_lost_or_escaped() {
        for line_break in ["\n", "\r\n", "\r", " ", "", "\\n", "\\r\\n", " \\\n    ", "\u{a0}\n\n\t"] {
            let text = BLOCK.repeat(2).replace('\n', line_break);
            assert_eq!(read(&text), Ok(vec![vec![1, 2, 3, 0x9c, 5, 6]; 2]), "{line_break:?}");
        }
    }

    #[test]
    fn a_block_in_a_comment_is_skipped() {
        let one_line = BLOCK.replace('\n', " ");
        for comment in [format!("#{}", BLOCK.replace('\n', "\n#")), format!("  # {one_line}{one_line}")] {
            assert_eq!(read(&format!("{comment}\n# new\n{BLOCK}{comment}")).unwrap().len(), 1, "{comment}");
        }
        assert_eq!(read(&format!("# {one_line}")).unwrap().len(), 0);
        assert_eq!(read(&format!("# Issuer: CN=ca {one_line}")).unwrap().len(), 1);
    }

    #[test]
    fn a_damaged_block_is_named_by_its_line() {
        let cut = read(&format!("{BLOCK}{}{BLOCK}", &BLOCK[..35]));
        assert_eq!(cut.unwrap_err(), "line 5: the PEM block has no END line; copy the whole block");
        let garbled = read(&format!("\n{}", BLOCK.replace("AQID", "AQ?D")));
        assert_eq!(garbled.unwrap_err(), "line 2: the PEM block is not valid base64; copy it again");
    }
}
