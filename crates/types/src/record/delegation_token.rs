//! The records of delegation tokens. They hold no secret: what proves a token is derived from its id and the broker's
//! key.

use crate::Millis;

/// A record of delegation tokens.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DelegationTokenRecord {
    /// A token was created, or its end was changed.
    Stored(DelegationToken),
    /// Tokens were removed.
    Removed(DelegationTokensRemoved),
}

/// A delegation token (KIP-48). Principals are `Type:name`. Times are wall time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DelegationToken {
    /// Its id, which is the user name of its logins.
    pub id: String,
    /// Who its logins are.
    pub owner: String,
    /// Who asked for it.
    pub requester: String,
    /// Who may renew it beside the owner.
    pub renewers: Vec<String>,
    /// When it was created.
    pub issued: Millis,
    /// When it ends unless it is renewed.
    pub expires: Millis,
    /// When it ends at last.
    pub latest: Millis,
}

/// Tokens that were removed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DelegationTokensRemoved {
    /// Their ids.
    pub ids: Vec<String>,
}
