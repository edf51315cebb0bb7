//! What `ottla serve --apply` has granted before. A start makes each grant of its files only once, so that it never
//! undoes a later revocation.

use sha2::{Digest as _, Sha256};
use std::collections::BTreeSet;

const DIGEST_BYTES: usize = 8;

type Digest = [u8; DIGEST_BYTES];

/// Something in a file that gives access, and that an operator may take back by command.
#[derive(Clone, Copy)]
pub(super) enum Grant<'a> {
    /// That this user, ACL or outbox exists.
    Object(&'a str),
    /// Its password, with the other values that are stored along with it.
    Secret { object: &'a str, values: &'a [&'a str] },
}

#[derive(Debug)]
pub(super) struct Grants {
    /// No client knows it, so a reader of the topic cannot test guesses of a password.
    secret_key: u64,
    earlier: BTreeSet<Digest>,
    current: BTreeSet<Digest>,
}

impl Grants {
    /// `stored` is the result of [`Grants::changed_digests`] at an earlier start.
    pub(super) fn new(secret_key: u64, stored: &[u8]) -> Grants {
        Grants {
            secret_key,
            earlier: stored.as_chunks().0.iter().copied().collect(),
            current: BTreeSet::new(),
        }
    }

    /// Notes that the files have this grant. Returns whether the last applied ones lacked it.
    pub(super) fn add(&mut self, grant: Grant<'_>) -> bool {
        let text = match grant {
            Grant::Object(object) => format!("{object:?}"),
            Grant::Secret { object, values } => format!("{} {object:?} {values:?}", self.secret_key),
        };
        let hash = Sha256::digest(text);
        let digest = std::array::from_fn(|index| hash[index]);
        self.current.insert(digest);
        !self.earlier.contains(&digest)
    }

    /// What to store for the next start; none if that is stored already.
    pub(super) fn changed_digests(&self) -> Option<Vec<u8>> {
        (self.current != self.earlier).then(|| self.current.iter().flatten().copied().collect())
    }
}
