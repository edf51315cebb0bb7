//! Private keys that are encrypted with a password (S-23).
//!
//! The schemes are PBES2 and PBES1 of RFC 8018, those of RFC 7292 appendix C, and OpenSSL's traditional one. The old
//! ones are weak, but a Kafka on Java 17 reads no others, so its users have them.

use super::wrong_password;
use aes::{Aes128, Aes192, Aes256};
use cbc::cipher::block_padding::Pkcs7;
use cbc::cipher::{BlockCipherDecrypt, BlockModeDecrypt, InnerIvInit, KeyInit};
use data_encoding::HEXLOWER_PERMISSIVE;
use der::asn1::{ObjectIdentifier, OctetString};
use der::{Any, Decode, Sequence};
use des::{Des, TdesEde2, TdesEde3};
use md5::Md5;
use pkcs5::pbes2;
use pkcs12::kdf::{Pkcs12KeyType, derive_key_utf8};
use rc2::Rc2;
use rustls::pki_types::PrivateKeyDer;
use sha1::{Digest, Sha1};
use zeroize::Zeroizing;

/// OpenSSL uses 2,048 and keytool 10,000; OWASP recommends 600,000.
const MAX_ITERATIONS: u32 = 1_000_000;
/// The memory of scrypt, times its parallelization. OpenSSL uses 16 MiB.
const MAX_SCRYPT_BYTES: u64 = 128 << 20;
const CONVERT: &str = "convert it: `openssl pkcs8 -topk8 -v2 aes256 -in KEY -out new.key` (for an old cipher, \
                       OpenSSL 3 also needs `-provider legacy -provider default`)";

/// `EncryptedPrivateKeyInfo` of RFC 5958.
#[derive(Sequence)]
pub(super) struct EncryptedKey {
    scheme: Scheme,
    pub(super) data: OctetString,
}

#[derive(Sequence)]
struct Scheme {
    id: ObjectIdentifier,
    parameters: Option<Any>,
}

#[derive(Sequence)]
struct SaltAndIterations {
    salt: OctetString,
    iterations: u32,
}

/// None if the password is wrong.
type Plaintext = Option<Vec<u8>>;

pub(super) fn decrypt_pkcs8(der: &[u8], password: &str) -> Result<PrivateKeyDer<'static>, String> {
    let key = EncryptedKey::from_der(der).map_err(|_| "the private key is damaged")?;
    let parameters = key.scheme.parameters.unwrap_or_else(Any::null);
    let data = key.data.as_bytes();
    let plaintext = match key.scheme.id.to_string().as_str() {
        "1.2.840.113549.1.5.13" => decrypt_pbes2(&parameters, data, password)?,
        id => decrypt_old(id, &parameters, data, password)?,
    };
    private_key(plaintext, password)
}

/// `header` is the value of `DEK-Info`: the cipher, a comma, and the IV in hexadecimal.
pub(super) fn decrypt_traditional(
    header: &str,
    data: &[u8],
    password: &str,
) -> Result<PrivateKeyDer<'static>, String> {
    let damaged = "the private key's DEK-Info line is damaged";
    let (cipher, hex) = header.split_once(',').filter(|(cipher, _)| cipher.len() < 24).ok_or(damaged)?;
    let iv = HEXLOWER_PERMISSIVE.decode(hex.as_bytes()).map_err(|_| damaged)?;
    let salt = iv.get(..8).ok_or(damaged)?;
    // OpenSSL's `EVP_BytesToKey`, with MD5 and one iteration.
    let first = Md5::new().chain_update(password).chain_update(salt).finalize();
    let second = Md5::new().chain_update(first).chain_update(password).chain_update(salt).finalize();
    let key = Zeroizing::new([&first[..], &second[..]].concat());
    let plaintext = match cipher {
        "AES-128-CBC" => decrypt_cbc::<Aes128>(&key[..16], &iv, data),
        "AES-192-CBC" => decrypt_cbc::<Aes192>(&key[..24], &iv, data),
        "AES-256-CBC" => decrypt_cbc::<Aes256>(&key, &iv, data),
        "DES-EDE3-CBC" => decrypt_cbc::<TdesEde3>(&key[..24], &iv, data),
        "DES-CBC" => decrypt_cbc::<Des>(&key[..8], &iv, data),
        other => return Err(unsupported(other)),
    };
    private_key(plaintext, password)
}

fn decrypt_pbes2(parameters: &Any, data: &[u8], password: &str) -> Result<Plaintext, String> {
    let parameters: pbes2::Parameters =
        parameters.decode_as().map_err(|_| unsupported("PBES2 and a cipher other than AES or DES"))?;
    match &parameters.kdf {
        pbes2::Kdf::Pbkdf2(pbkdf2) => check_iterations(pbkdf2.iteration_count)?,
        pbes2::Kdf::Scrypt(scrypt) => {
            let block_bytes = 128 * u64::from(scrypt.block_size) * u64::from(scrypt.parallelization);
            if !(1..=MAX_SCRYPT_BYTES).contains(&block_bytes.saturating_mul(scrypt.cost_parameter)) {
                return Err(unsupported("scrypt and more than 128 MiB"));
            }
        }
        _ => return Err(unsupported("PBES2 and an unknown key derivation")),
    }
    Ok(parameters.decrypt(password, data).ok())
}

fn decrypt_old(id: &str, parameters: &Any, data: &[u8], password: &str) -> Result<Plaintext, String> {
    let decrypt = match id {
        "1.2.840.113549.1.5.3" => decrypt_pbes1::<Md5>,
        "1.2.840.113549.1.5.10" => decrypt_pbes1::<Sha1>,
        "1.2.840.113549.1.12.1.3" => decrypt_pkcs12::<TdesEde3, 24>,
        "1.2.840.113549.1.12.1.4" => decrypt_pkcs12::<TdesEde2, 16>,
        "1.2.840.113549.1.12.1.5" => decrypt_pkcs12::<Rc2, 16>,
        "1.2.840.113549.1.12.1.6" => decrypt_pkcs12::<Rc2, 5>,
        "1.2.840.113549.1.12.1.1" => return Err(unsupported("PBE-SHA1-RC4-128")),
        "1.2.840.113549.1.12.1.2" => return Err(unsupported("PBE-SHA1-RC4-40")),
        "1.2.840.113549.1.5.6" => return Err(unsupported("PBE-MD5-RC2-64")),
        "1.2.840.113549.1.5.11" => return Err(unsupported("PBE-SHA1-RC2-64")),
        other => return Err(unsupported(&format!("the scheme {other}"))),
    };
    let parameters: SaltAndIterations = parameters.decode_as().map_err(|_| "the private key is damaged")?;
    check_iterations(parameters.iterations)?;
    Ok(decrypt(&parameters, data, password))
}

/// PBKDF1 and DES.
fn decrypt_pbes1<D: Digest>(parameters: &SaltAndIterations, data: &[u8], password: &str) -> Plaintext {
    let first = D::new().chain_update(password).chain_update(parameters.salt.as_bytes()).finalize();
    let derived = (1..parameters.iterations).fold(first, |digest, _| D::digest(digest));
    decrypt_cbc::<Des>(&derived[..8], &derived[8..16], data)
}

fn decrypt_pkcs12<C: BlockCipherDecrypt + KeyInit, const KEY_BYTES: usize>(
    parameters: &SaltAndIterations,
    data: &[u8],
    password: &str,
) -> Plaintext {
    let iterations = parameters.iterations.cast_signed();
    let derive = |purpose, bytes| {
        derive_key_utf8::<Sha1>(password, parameters.salt.as_bytes(), purpose, iterations, bytes).ok()
    };
    let key = Zeroizing::new(derive(Pkcs12KeyType::EncryptionKey, KEY_BYTES)?);
    decrypt_cbc::<C>(&key, &derive(Pkcs12KeyType::Iv, 8)?, data)
}

fn decrypt_cbc<C: BlockCipherDecrypt + KeyInit>(key: &[u8], iv: &[u8], data: &[u8]) -> Plaintext {
    let decryptor = cbc::Decryptor::inner_iv_slice_init(C::new_from_slice(key).ok()?, iv).ok()?;
    decryptor.decrypt_padded_vec::<Pkcs7>(data).ok()
}

/// One wrong password in 256 yields valid padding, so the plaintext must also be a key.
fn private_key(plaintext: Plaintext, password: &str) -> Result<PrivateKeyDer<'static>, String> {
    let key = plaintext.and_then(|der| PrivateKeyDer::try_from(der).ok());
    key.ok_or_else(|| wrong_password("ssl.key.password", password, "the private key"))
}

fn check_iterations(iterations: u32) -> Result<(), String> {
    if iterations > MAX_ITERATIONS {
        return Err(unsupported(&format!("{iterations} iterations, more than {MAX_ITERATIONS}")));
    }
    Ok(())
}

fn unsupported(scheme: &str) -> String {
    format!("the private key is encrypted with {scheme}, which is not supported; {CONVERT}")
}
