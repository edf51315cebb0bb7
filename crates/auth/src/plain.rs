//! PLAIN (RFC 4616) with Kafka's rules: the users of a broker, and the message of a client (S-120 to S-123).

use crate::secret::Secret;
use data_encoding::HEXLOWER_PERMISSIVE;
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;
use subtle::ConstantTimeEq;
use thiserror::Error;

/// All salts have one length, so that hashing takes the same time for every user (S-122).
const SALT_BYTES: usize = 32;

/// The users of PLAIN, with the hashes of their passwords.
#[derive(Clone, Debug, Default)]
pub struct PlainUsers {
    hashes: BTreeMap<String, PasswordHash>,
}

#[derive(Clone, Default)]
struct PasswordHash {
    salt: [u8; SALT_BYTES],
    digest: [u8; 32],
}

impl PasswordHash {
    /// Parses `sha256:SALT:DIGEST`.
    fn parse(text: &str) -> Option<PasswordHash> {
        let (salt, hex) = text.strip_prefix("sha256:")?.split_once(':')?;
        let digest = HEXLOWER_PERMISSIVE.decode(hex.as_bytes()).ok()?.try_into().ok()?;
        Some(PasswordHash { salt: salt.as_bytes().try_into().ok()?, digest })
    }
}

impl std::fmt::Debug for PasswordHash {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("[hidden]")
    }
}

/// Why a login is refused. The text may be shown to the client.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum PlainError {
    /// The message is not `authzid NUL user NUL password`.
    #[error("Invalid SASL/PLAIN response: expected 3 tokens, got {0}")]
    Tokens(usize),
    /// The message is not UTF-8.
    #[error("Authentication failed: the SASL/PLAIN response is not UTF-8")]
    NotText,
    /// The user name is empty.
    #[error("Authentication failed: username not specified")]
    NoUser,
    /// The password is empty.
    #[error("Authentication failed: password not specified")]
    NoPassword,
    /// The user is unknown, or the password is wrong.
    #[error("Authentication failed: Invalid username or password")]
    Invalid,
    /// The client wants to act as another user (CVE-2017-12610).
    #[error("Authentication failed: Client requested an authorization id that is different from username")]
    OtherUser,
}

/// Why a file of users is refused. The text has only the number of the line, which may contain a password.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum UserFileError {
    /// A line has another form.
    #[error("line {0} is not USER = sha256:SALT:DIGEST, with a 32-character salt and a 64-character digest")]
    Malformed(usize),
    /// Two lines have the same user.
    #[error("line {0} repeats a user from an earlier line")]
    Repeated(usize),
}

impl PlainUsers {
    /// Users with their passwords.
    pub fn new<'a>(users: impl Iterator<Item = (&'a str, &'a Secret)>) -> PlainUsers {
        let entry = |(name, password): (&str, &Secret)| {
            let salt = [0; SALT_BYTES];
            (name.to_owned(), PasswordHash { salt, digest: hash(&salt, password.bytes()) })
        };
        PlainUsers { hashes: users.map(entry).collect() }
    }

    /// Whether there is a user of this name.
    pub fn contains(&self, user: &str) -> bool {
        self.hashes.contains_key(user)
    }

    /// These users and those of a file, which take precedence (S-123).
    ///
    /// A line is `USER = sha256:SALT:DIGEST`. The digest is SHA-256 of the salt followed by the password. Empty lines
    /// and lines that begin with `#` are ignored.
    ///
    /// # Errors
    /// A line has another form, or repeats a user.
    pub fn with_file(&self, text: &str) -> Result<PlainUsers, UserFileError> {
        let mut of_file = BTreeMap::new();
        let lines = (1..).zip(text.lines().map(str::trim));
        for (number, line) in lines.filter(|(_, line)| !line.is_empty() && !line.starts_with('#')) {
            // A user name may contain the separator.
            let parts = line.rsplit_once('=').filter(|(user, _)| !user.is_empty());
            let entry = parts.and_then(|(user, hash)| Some((user.trim(), PasswordHash::parse(hash.trim())?)));
            let (user, hash) = entry.ok_or(UserFileError::Malformed(number))?;
            if of_file.insert(user.to_owned(), hash).is_some() {
                return Err(UserFileError::Repeated(number));
            }
        }
        let mut hashes = self.hashes.clone();
        hashes.append(&mut of_file);
        Ok(PlainUsers { hashes })
    }

    /// The digest of a user's password. It differs after the password has changed.
    pub fn digest_of(&self, user: &str) -> Option<[u8; 32]> {
        self.hashes.get(user).map(|hash| hash.digest)
    }

    /// Judges the message of a client and returns the user's name. An unknown user takes as long as a wrong password
    /// (S-122).
    ///
    /// # Errors
    /// The message is not legal, the user is unknown, or the password is wrong.
    pub fn authenticate(&self, message: &[u8]) -> Result<String, PlainError> {
        let text = std::str::from_utf8(message).map_err(|_| PlainError::NotText)?;
        let tokens: Vec<&str> = text.splitn(4, '\0').collect();
        let [authorization_id, user, password] = tokens[..] else {
            return Err(PlainError::Tokens(text.split('\0').count()));
        };
        if user.is_empty() {
            return Err(PlainError::NoUser);
        }
        if password.is_empty() {
            return Err(PlainError::NoPassword);
        }
        let known = self.hashes.get(user);
        let placeholder = PasswordHash::default();
        let expected = known.unwrap_or(&placeholder);
        let same = bool::from(hash(&expected.salt, password.as_bytes()).ct_eq(&expected.digest));
        if known.is_none() || !same {
            return Err(PlainError::Invalid);
        }
        if !authorization_id.is_empty() && authorization_id != user {
            return Err(PlainError::OtherUser);
        }
        Ok(user.to_owned())
    }
}

/// The message of a client.
pub fn initial_response(user: &str, password: &Secret) -> Vec<u8> {
    [b"\0", user.as_bytes(), b"\0", password.bytes()].concat()
}

/// A hash has the same length for every password, so that a comparison tells nothing of the length.
fn hash(salt: &[u8; SALT_BYTES], password: &[u8]) -> [u8; 32] {
    Sha256::new().chain_update(salt).chain_update(password).finalize().into()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn users() -> PlainUsers {
        let users = [("alice", Secret::new("secret")), ("bob", Secret::new("ü"))];
        PlainUsers::new(users.iter().map(|(name, password)| (*name, password)))
    }

    #[test]
    fn s_120_exactly_three_parts() {
        let judge = |message: &[u8]| users().authenticate(message);
        assert_eq!(judge(b"\0alice\0secret"), Ok("alice".to_owned()));
        assert_eq!(judge("\0bob\0ü".as_bytes()), Ok("bob".to_owned()));
        assert_eq!(judge(b"\0alice"), Err(PlainError::Tokens(2)));
        assert_eq!(judge(b"\0alice\0secret\0"), Err(PlainError::Tokens(4)));
        assert_eq!(judge(b""), Err(PlainError::Tokens(1)));
        assert_eq!(judge(b"\0\0secret"), Err(PlainError::NoUser));
        assert_eq!(judge(b"\0alice\0"), Err(PlainError::NoPassword));
        assert_eq!(judge(b"\0\xff\0x"), Err(PlainError::NotText));
    }

    #[test]
    fn s_120_an_unknown_user_is_answered_as_a_wrong_password() {
        let unknown = users().authenticate(b"\0carol\0secret").unwrap_err();
        let wrong = users().authenticate(b"\0alice\0secreT").unwrap_err();
        assert_eq!(unknown.to_string(), wrong.to_string());
        assert_eq!(unknown.to_string(), "Authentication failed: Invalid username or password");
    }

    #[test]
    fn s_121_the_authorization_id_is_the_user_or_empty() {
        assert_eq!(users().authenticate(b"alice\0alice\0secret"), Ok("alice".to_owned()));
        assert_eq!(users().authenticate(b"bob\0alice\0secret"), Err(PlainError::OtherUser));
        assert_eq!(users().authenticate(b"bob\0alice\0wrong"), Err(PlainError::Invalid));
    }

    /// The hash of the password `other`.
    const HASH: &str = "sha256:0123456789abcdef0123456789abcdef:\
                        17233470240e12a249189f3c84b1f267ab8cf5f93b6cf7399b4f05608f1ef561";

    #[test]
    fn s_123_a_file_adds_users_and_replaces_passwords() {
        let users = users().with_file(&format!("# comment\n\n a=b = {HASH} \r\nalice={HASH}")).unwrap();
        for message in ["\0a=b\0other", "\0alice\0other", "\0bob\0ü"] {
            assert!(users.authenticate(message.as_bytes()).is_ok(), "{message:?}");
        }
        for message in ["\0alice\0secret".to_owned(), format!("\0alice\0{HASH}")] {
            assert_eq!(users.authenticate(message.as_bytes()), Err(PlainError::Invalid));
        }
    }

    #[test]
    fn s_123_a_file_with_a_wrong_line_is_refused() {
        let error = |line: &str| users().with_file(&format!("a = {HASH}\n{line}")).unwrap_err();
        let short_salt = HASH.replacen(":0", ":", 1);
        for line in
            ["b", "b = password", &format!("= {HASH}"), &format!("b = {HASH}0"), &format!("b = {short_salt}")]
        {
            assert_eq!(error(line), UserFileError::Malformed(2), "{line}");
        }
        assert_eq!(error(&format!("a = {HASH}")), UserFileError::Repeated(2));
    }

    #[test]
    fn what_a_client_sends_is_accepted() {
        let message = initial_response("alice", &Secret::new("secret"));
        assert_eq!(users().authenticate(&message), Ok("alice".to_owned()));
    }
}
