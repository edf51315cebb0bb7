//! The broker's side of an exchange.

use super::ScramError;
use super::keys::{Credential, MIN_ITERATIONS, Mechanism, salt_of, xor};
use super::message::{attribute, from_base64, is_nonce, to_base64, user_from_wire};
use crate::secret::Secret;
use subtle::ConstantTimeEq;

/// The first message of a client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClientFirst {
    /// The user's name. With [`ClientFirst::is_token`] it is the id of a delegation token.
    pub user: String,
    /// The client logs in with a delegation token (S-137).
    pub is_token: bool,
    nonce: String,
    /// The header before the bare message: "n,," or with an authorization id.
    header: String,
    /// The message without its header, as received.
    bare: String,
}

impl ClientFirst {
    /// Reads the message (S-130).
    ///
    /// # Errors
    /// The message is not legal, or the client wants channel binding, an unknown mandatory extension, or to act as
    /// another user.
    pub fn parse(message: &[u8]) -> Result<ClientFirst, ScramError> {
        let malformed = || ScramError::Malformed("client-first");
        let text = std::str::from_utf8(message).map_err(|_| malformed())?;
        if text.starts_with("y,") || text.starts_with("p=") {
            return Err(ScramError::ChannelBinding);
        }
        let rest = text.strip_prefix("n,").ok_or_else(malformed)?;
        let (authorization_id, bare) = rest.split_once(',').ok_or_else(malformed)?;
        let header = text[..text.len() - bare.len()].to_owned();
        if bare.starts_with("m=") {
            return Err(ScramError::MandatoryExtension);
        }
        let mut parts = bare.split(',');
        let user = parts.next().and_then(|part| attribute(part, 'n')).and_then(user_from_wire);
        let user = user.filter(|user| !user.is_empty()).ok_or_else(malformed)?;
        let nonce = parts.next().and_then(|part| attribute(part, 'r')).filter(|text| is_nonce(text));
        let nonce = nonce.ok_or_else(malformed)?.to_owned();
        let tokenauth = read_extensions(parts, "client-first")?;
        let is_token = tokenauth.is_some_and(|value| value.eq_ignore_ascii_case("true"));
        if !authorization_id.is_empty() {
            let wanted = attribute(authorization_id, 'a').and_then(user_from_wire).ok_or_else(malformed)?;
            if wanted != user {
                return Err(ScramError::OtherUser);
            }
        }
        Ok(ClientFirst { user, is_token, nonce, header, bare: bare.to_owned() })
    }
}

/// Checks the extensions at the end of a message and returns the value of `tokenauth`. RFC 5802 requires a value for
/// each extension, and a failure wherever `m` occurs.
fn read_extensions<'a>(
    extensions: impl Iterator<Item = &'a str>,
    message: &'static str,
) -> Result<Option<&'a str>, ScramError> {
    let mut tokenauth = None;
    for extension in extensions {
        let (name, value) = extension.split_once('=').ok_or(ScramError::Malformed(message))?;
        if name == "m" {
            return Err(ScramError::MandatoryExtension);
        }
        let is_name = !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphabetic());
        let is_repeated = name == "tokenauth" && tokenauth.replace(value).is_some();
        if !is_name || is_repeated || value.is_empty() || value.contains('\0') {
            return Err(ScramError::Malformed(message));
        }
    }
    Ok(tokenauth)
}

/// An exchange in which the broker has sent its first message.
#[derive(Debug)]
pub struct ServerExchange {
    mechanism: Mechanism,
    credential: Credential,
    is_known: bool,
    first: ClientFirst,
    /// The client's nonce and the broker's.
    nonce: String,
    server_first: String,
}

impl ServerExchange {
    /// Answers the first message. Without a credential the exchange looks the same and fails at its end (S-134).
    /// A credential with too few iterations counts as none (S-131).
    /// `server_nonce` needs 128 random bits, in printable ASCII without commas.
    pub fn begin(
        first: ClientFirst,
        mechanism: Mechanism,
        credential: Option<Credential>,
        server_nonce: &str,
        decoy: Decoy<'_>,
    ) -> (ServerExchange, Vec<u8>) {
        let is_known = credential.as_ref().is_some_and(|known| known.iterations >= MIN_ITERATIONS);
        // The decoy is computed for a known user too, so that both answers take the same time.
        let decoy = std::hint::black_box(decoy.credential(mechanism, &first));
        let credential = credential.filter(|_| is_known).unwrap_or(decoy);
        let nonce = format!("{}{server_nonce}", first.nonce);
        let salt = to_base64(&credential.salt);
        let server_first = format!("r={nonce},s={salt},i={}", credential.iterations);
        let message = server_first.clone().into_bytes();
        (ServerExchange { mechanism, credential, is_known, first, nonce, server_first }, message)
    }

    /// The user of the first message.
    pub fn first(&self) -> &ClientFirst {
        &self.first
    }

    /// Judges the final message of the client, and returns the final message of the broker.
    ///
    /// The signed text is made of the bytes that were received (S-133). The channel binding must be the header of the
    /// first message (S-132).
    ///
    /// # Errors
    /// The message is not legal, or the client does not know the password.
    pub fn finish(self, message: &[u8]) -> Result<Vec<u8>, ScramError> {
        let malformed = || ScramError::Malformed("client-final");
        let text = std::str::from_utf8(message).map_err(|_| malformed())?;
        let (unproved, proof) = text.rsplit_once(",p=").ok_or_else(malformed)?;
        let proof = from_base64(proof).ok_or_else(malformed)?;
        let mut parts = unproved.split(',');
        let binding = parts.next().and_then(|part| attribute(part, 'c')).and_then(from_base64);
        let binding = binding.ok_or_else(malformed)?;
        let nonce = parts.next().and_then(|part| attribute(part, 'r')).ok_or_else(malformed)?;
        read_extensions(parts, "client-final")?;
        let signed = format!("{},{},{unproved}", self.first.bare, self.server_first);
        let Credential { stored_key, server_key, .. } = &self.credential;
        let signature = self.mechanism.hmac(stored_key.bytes(), signed.as_bytes());
        let same_length = proof.len() == signature.bytes().len();
        let proved = self.mechanism.hash(xor(&proof, &signature).bytes()) == *stored_key;
        let same_nonce = bool::from(nonce.as_bytes().ct_eq(self.nonce.as_bytes()));
        let same_binding = binding == self.first.header.as_bytes();
        if !(self.is_known & same_length & proved & same_nonce & same_binding) {
            return Err(ScramError::InvalidCredentials);
        }
        let signature = self.mechanism.hmac(server_key.bytes(), signed.as_bytes());
        Ok(format!("v={}", to_base64(signature.bytes())).into_bytes())
    }
}

/// What users that do not exist are answered with, so that they look like the others (S-134).
#[derive(Clone, Copy, Debug)]
pub struct Decoy<'a> {
    /// Random bytes. Salts follow from them, so that a user has the same one at each attempt.
    pub secret: &'a [u8],
    /// The iterations that most users have.
    pub iterations: u32,
}

impl Decoy<'_> {
    /// The credential of a user or token that does not exist.
    ///
    /// A name gets different salts as a user and as a token. With one salt for both, two equal answers would show that
    /// the user does not exist.
    fn credential(&self, mechanism: Mechanism, first: &ClientFirst) -> Credential {
        let (kind, iterations) =
            if first.is_token { ("token", MIN_ITERATIONS) } else { ("user", self.iterations) };
        let name = format!("{kind}\0{}\0{}", mechanism.name(), first.user);
        let salt = salt_of(mechanism.hmac(self.secret, name.as_bytes()).bytes());
        // A proof would need a preimage of zeros, and `finish` refuses an unknown user in any case.
        let key = Secret::new(vec![0; mechanism.hash_length()]);
        Credential { salt, iterations, stored_key: key.clone(), server_key: key }
    }
}
