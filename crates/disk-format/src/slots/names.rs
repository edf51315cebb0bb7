//! The keys of slots and snapshots.

/// The folder of all slots.
pub const LOG_FOLDER: &str = "log/";
/// The folder of all snapshots.
pub const SNAPSHOT_FOLDER: &str = "snap/";

/// One node's claim to lead an epoch. The default is epoch 0, which has no leader.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Claim {
    /// The number of seals before it.
    pub epoch: u32,
    /// A random number, so that no two claims write to the same keys (C-11).
    pub nonce: u64,
}

impl Claim {
    /// The folder of its slots.
    pub fn folder(self) -> String {
        format!("{LOG_FOLDER}{self}/")
    }

    /// The key of its snapshot that is replayed from `position`.
    pub fn snapshot_key(self, position: u64) -> String {
        format!("{SNAPSHOT_FOLDER}{self}.{position:020}")
    }

    /// The inverse of [`Claim::snapshot_key`].
    pub fn parse_snapshot_key(key: &str) -> Option<(Claim, u64)> {
        parse(key.strip_prefix(SNAPSHOT_FOLDER)?)
    }
}

impl std::fmt::Display for Claim {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{:010}.{:016x}", self.epoch, self.nonce)
    }
}

/// The name of an object of the log. The default is the first slot.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Slot {
    /// The claim whose leader writes groups to it.
    pub claim: Claim,
    /// The log position after the previous group, padding included.
    pub position: u64,
}

impl Slot {
    /// Keys sort in the order of the log.
    pub fn key(self) -> String {
        format!("{}{:020}", self.claim.folder(), self.position)
    }

    /// The inverse of [`Slot::key`].
    pub fn parse_key(key: &str) -> Option<Slot> {
        parse(key.strip_prefix(LOG_FOLDER)?).map(|(claim, position)| Slot { claim, position })
    }
}

pub(super) fn parse(name: &str) -> Option<(Claim, u64)> {
    let [epoch, nonce, position] = name.split(['.', '/']).collect::<Vec<_>>()[..] else { return None };
    let claim = Claim { epoch: epoch.parse().ok()?, nonce: u64::from_str_radix(nonce, 16).ok()? };
    Some((claim, position.parse().ok().filter(|position| *position < 1 << 63)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn c_11_keys_contain_the_claim() {
        let slot = Slot { claim: Claim { epoch: 3, nonce: 0xab }, position: 8192 };
        let log = "log/0000000003.00000000000000ab/00000000000000008192";
        let snapshot = "snap/0000000003.00000000000000ab.00000000000000000007";
        assert_eq!([slot.key(), slot.claim.snapshot_key(7)], [log, snapshot]);
        assert_eq!([log, snapshot, "log/notes.txt"].map(Slot::parse_key), [Some(slot), None, None]);
        assert_eq!(Claim::parse_snapshot_key(snapshot), Some((slot.claim, 7)));
    }
}
