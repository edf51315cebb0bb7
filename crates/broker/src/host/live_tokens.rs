//! The delegation tokens that connections read without a command: for logins, and to find a token by what proves it.
//!
//! The log holds no secret of a token: what proves it, and the keys of its logins, are derived from its id and
//! `delegation.token.secret.key` (S-171).

use ottla_auth::delegation_token;
use ottla_auth::scram::{Credential, Mechanism};
use ottla_auth::secret::Secret;
use ottla_core::Shard;
use ottla_sync::{Mutex, RwLock};
use ottla_types::Millis;
use ottla_types::record::{DelegationToken, DelegationTokenRecord};
use std::collections::{BTreeMap, HashMap};

/// The delegation tokens.
#[derive(Debug)]
pub(crate) struct LiveTokens {
    /// `delegation.token.secret.key`; without it there are no tokens.
    secret: Option<Secret>,
    tokens: RwLock<Tokens>,
    /// The keys of tokens that have logged in, because they take thousands of hashes to derive.
    credentials: Mutex<BTreeMap<(String, Mechanism), Credential>>,
}

#[derive(Debug, Default)]
struct Tokens {
    by_id: BTreeMap<String, DelegationToken>,
    by_hmac: HashMap<Vec<u8>, String>,
}

impl LiveTokens {
    /// The tokens of a shard that was replayed.
    pub(super) fn of_shard(shard: &Shard) -> LiveTokens {
        let secret = shard.catalog().settings().value("delegation.token.secret.key");
        let secret = secret.filter(|text| !text.is_empty()).map(Secret::new);
        let tokens = LiveTokens { secret, tokens: RwLock::default(), credentials: Mutex::default() };
        for token in shard.delegation_tokens().all() {
            tokens.applied(&DelegationTokenRecord::Stored(token.clone()));
        }
        tokens
    }

    /// Takes note of a record that was applied.
    pub(super) fn applied(&self, record: &DelegationTokenRecord) {
        let mut tokens = self.tokens.write();
        match record {
            DelegationTokenRecord::Stored(token) => {
                if let Some(hmac) = self.hmac(&token.id) {
                    tokens.by_hmac.insert(hmac.bytes().to_vec(), token.id.clone());
                }
                tokens.by_id.insert(token.id.clone(), token.clone());
            }
            DelegationTokenRecord::Removed(removed) => {
                let Tokens { by_id, by_hmac } = &mut *tokens;
                for id in &removed.ids {
                    by_id.remove(id);
                }
                by_hmac.retain(|_, id| by_id.contains_key(id));
                let mut credentials = self.credentials.lock();
                credentials.retain(|(id, _), _| by_id.contains_key(id));
            }
        }
    }

    /// Whether there may be tokens.
    pub(crate) fn are_on(&self) -> bool {
        self.secret.is_some()
    }

    /// What proves a token; none without `delegation.token.secret.key`.
    pub(crate) fn hmac(&self, id: &str) -> Option<Secret> {
        self.secret.as_ref().map(|secret| delegation_token::hmac(secret, id))
    }

    /// The id of the token that these bytes prove.
    pub(crate) fn id_of(&self, hmac: &[u8]) -> Option<String> {
        self.tokens.read().by_hmac.get(hmac).cloned()
    }

    /// When the token of this id expires; none if it has been removed.
    pub(crate) fn expiry(&self, id: &str) -> Option<Millis> {
        self.tokens.read().by_id.get(id).map(|token| token.expires)
    }

    /// All tokens, by id.
    pub(crate) fn all(&self) -> Vec<DelegationToken> {
        self.tokens.read().by_id.values().cloned().collect()
    }

    /// The token of this id, and the keys of its logins (S-170).
    pub(crate) fn login(&self, id: &str, mechanism: Mechanism) -> Option<(DelegationToken, Credential)> {
        let secret = self.secret.as_ref()?;
        let token = self.tokens.read().by_id.get(id).cloned()?;
        let key = (id.to_owned(), mechanism);
        let known = self.credentials.lock().get(&key).cloned();
        let credential = known.unwrap_or_else(|| {
            let derived = delegation_token::credential(secret, id, mechanism);
            let mut credentials = self.credentials.lock();
            credentials.insert(key, derived.clone());
            derived
        });
        Some((token, credential))
    }
}
