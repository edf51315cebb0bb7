//! The credential that a login rests on. The login ends when the credential is revoked (S-135).

use super::options::LoginOptions;
use crate::host::LiveAccess;
use ottla_types::record::{DelegationToken, ScramCredential};

/// What a broker knows of its users, across all listeners.
pub(crate) trait Accounts {
    /// The SCRAM credentials and the delegation tokens.
    fn access(&self) -> &LiveAccess;

    /// False if this user, named without its type, certainly cannot log in on any listener.
    fn may_have_user(&self, name: &str) -> bool;
}

/// A credential as it was at the time of a login.
#[derive(Debug)]
pub(super) enum LoginCredential {
    Scram(Box<ScramCredential>),
    Plain {
        user: String,
        password_digest: [u8; 32],
    },
    DelegationToken(Box<DelegationToken>),
    /// The fingerprint of the key that signed a token of OAUTHBEARER.
    SigningKey([u8; 32]),
}

impl LoginCredential {
    /// Whether the credential is gone. With `ends_with_password`, a new password also revokes it.
    pub(super) fn is_revoked(
        &self,
        options: &LoginOptions,
        accounts: &dyn Accounts,
        ends_with_password: bool,
    ) -> bool {
        let access = accounts.access();
        match self {
            LoginCredential::Scram(stored) if ends_with_password => !access.is_current(stored),
            LoginCredential::Scram(stored) => {
                access.scram_credential(&stored.user, stored.mechanism).is_none()
            }
            LoginCredential::Plain { user, password_digest } => {
                let current = options.plain_users.current().digest_of(user);
                current.is_none_or(|current| ends_with_password && current != *password_digest)
            }
            LoginCredential::DelegationToken(token) => {
                // Deleting a SCRAM user removes its tokens, but a PLAIN user disappears without a record in the log.
                let requester = token.requester.strip_prefix("User:").unwrap_or(&token.requester);
                // The session's lifetime comes from the token, so a client logs in again if that was shortened.
                access.tokens().expiry(&token.id).is_none_or(|expiry| expiry < token.expires)
                    || !accounts.may_have_user(requester)
            }
            LoginCredential::SigningKey(fingerprint) => {
                options.tokens.as_ref().is_none_or(|verifier| !verifier.has_key(fingerprint))
            }
        }
    }
}
