//! Finds the limit of a client among those of entities.

use super::{Client, QuotaKind};
use ottla_core::quotas::{QuotaEntity, Quotas};
use ottla_types::record::QuotaRecord;
use std::collections::HashMap;
use std::net::IpAddr;

/// Who shares a meter: a user, a client id, or a user with one client id.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Bucket {
    user: Option<String>,
    client_id: Option<String>,
}

impl Bucket {
    pub(super) fn name_bytes(&self) -> usize {
        self.user.iter().chain(&self.client_id).map(String::len).sum()
    }
}

/// The limits of all entities.
#[derive(Debug)]
pub(super) struct LimitTable {
    quotas: Quotas,
    /// Connections a second of addresses; without an address, of all others.
    of_addresses: HashMap<Option<IpAddr>, f64>,
}

/// How a component of an entity names a client: not at all, by name, or as the default of its type.
#[derive(Clone, Copy)]
enum Component {
    Absent,
    Exact,
    Default,
}

/// The entities that may match a client, first the one that wins.
const PRECEDENCE: [(Component, Component); 8] = {
    use Component::{Absent, Default, Exact};
    [
        (Exact, Exact),
        (Exact, Default),
        (Exact, Absent),
        (Default, Exact),
        (Default, Default),
        (Default, Absent),
        (Absent, Exact),
        (Absent, Default),
    ]
};

impl LimitTable {
    pub(super) fn new(quotas: Quotas) -> LimitTable {
        let of_addresses = of_addresses(&quotas);
        LimitTable { quotas, of_addresses }
    }

    /// Takes a record, and returns whether a limit is higher than before, or gone.
    pub(super) fn apply(&mut self, record: &QuotaRecord) -> bool {
        let QuotaRecord::QuotasChanged(changed) = record;
        let entity: QuotaEntity = changed.entity.iter().cloned().collect();
        let before = self.quotas.of(&entity).cloned().unwrap_or_default();
        self.quotas.apply(record);
        self.of_addresses = of_addresses(&self.quotas);
        let after = self.quotas.of(&entity);
        before.iter().any(|(key, limit)| match after.and_then(|limits| limits.get(key)) {
            Some(now) => now > limit,
            None => true,
        })
    }

    /// The connections a second that an address may open.
    pub(super) fn of_address(&self, address: IpAddr) -> Option<f64> {
        self.of_addresses.get(&Some(address)).or_else(|| self.of_addresses.get(&None)).copied()
    }

    /// Whether any entity has a limit of the kind.
    pub(super) fn has(&self, kind: QuotaKind) -> bool {
        self.quotas.all().any(|(_, limits)| limits.contains_key(kind.key()))
    }

    /// The limit of the first entity that has one for the client, and the meter that counts for it.
    pub(super) fn find(&self, kind: QuotaKind, client: Client<'_>) -> Option<(f64, Bucket)> {
        PRECEDENCE.into_iter().find_map(|(user, client_id)| {
            let mut entity = QuotaEntity::new();
            let mut name = |part, type_name: &str, name: &str| match part {
                Component::Absent => None,
                Component::Exact => {
                    entity.insert(type_name.to_owned(), Some(name.to_owned()));
                    Some(name.to_owned())
                }
                Component::Default => {
                    entity.insert(type_name.to_owned(), None);
                    Some(name.to_owned())
                }
            };
            let bucket = Bucket {
                user: name(user, "user", client.user),
                client_id: name(client_id, "client-id", client.client_id),
            };
            let limit = *self.quotas.of(&entity)?.get(kind.key())?;
            Some((limit, bucket))
        })
    }
}

/// The limits of addresses. A client of IPv4 on a socket of IPv6 has the limits of its IPv4 address.
fn of_addresses(quotas: &Quotas) -> HashMap<Option<IpAddr>, f64> {
    let limits = quotas.all().filter_map(|(entity, limits)| {
        let address = match entity.get("ip")? {
            Some(name) => Some(name.parse::<IpAddr>().ok()?.to_canonical()),
            None => None,
        };
        Some((address, *limits.get(QuotaKind::ConnectionCreation.key())?))
    });
    limits.collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_types::record::QuotasChanged;

    fn table(entities: &[&[(&str, Option<&str>)]]) -> LimitTable {
        let mut table = LimitTable::new(Quotas::default());
        for (at, entity) in entities.iter().enumerate() {
            let entity = entity.iter().map(|(kind, name)| ((*kind).to_owned(), name.map(str::to_owned)));
            let limits = vec![("producer_byte_rate".to_owned(), (at as f64 + 1.0).to_bits())];
            table.apply(&QuotaRecord::QuotasChanged(QuotasChanged { entity: entity.collect(), limits }));
        }
        table
    }

    fn bucket(user: Option<&str>, client_id: Option<&str>) -> Bucket {
        Bucket { user: user.map(str::to_owned), client_id: client_id.map(str::to_owned) }
    }

    #[test]
    fn q_02_the_first_entity_in_the_order_of_precedence_wins() {
        let all: [&[(&str, Option<&str>)]; 8] = [
            &[("client-id", None)],
            &[("client-id", Some("app"))],
            &[("user", None)],
            &[("user", None), ("client-id", None)],
            &[("user", None), ("client-id", Some("app"))],
            &[("user", Some("alice"))],
            &[("user", Some("alice")), ("client-id", None)],
            &[("user", Some("alice")), ("client-id", Some("app"))],
        ];
        let client = Client { user: "alice", client_id: "app" };
        for count in 1..=all.len() {
            let table = table(&all[..count]);
            let (limit, _) = table.find(QuotaKind::Produce, client).unwrap();
            assert_eq!(limit, count as f64);
        }
        assert!(table(&all).find(QuotaKind::Fetch, client).is_none());
    }

    #[test]
    fn q_03_clients_of_a_default_have_a_meter_each() {
        let find = |entity: &[(&str, Option<&str>)], user, client_id| {
            table(&[entity]).find(QuotaKind::Produce, Client { user, client_id }).map(|(_, bucket)| bucket)
        };
        assert_eq!(find(&[("user", None)], "alice", "app"), Some(bucket(Some("alice"), None)));
        assert_eq!(find(&[("user", Some("alice"))], "alice", "app"), Some(bucket(Some("alice"), None)));
        assert_eq!(find(&[("user", Some("alice"))], "bob", "app"), None);
        assert_eq!(find(&[("client-id", None)], "bob", "app"), Some(bucket(None, Some("app"))));
        let pair = [("user", None), ("client-id", None)];
        assert_eq!(find(&pair, "bob", "app"), Some(bucket(Some("bob"), Some("app"))));
    }

    #[test]
    fn q_28_addresses_have_limits_in_any_spelling() {
        let mut table = LimitTable::new(Quotas::default());
        let mut put = |name: Option<&str>, limit: f64| {
            let entity = vec![("ip".to_owned(), name.map(str::to_owned))];
            let limits = vec![("connection_creation_rate".to_owned(), limit.to_bits())];
            table.apply(&QuotaRecord::QuotasChanged(QuotasChanged { entity, limits }))
        };
        assert!(!put(Some("0:0:0:0:0:0:0:1"), 3.0));
        assert!(!put(Some("10.0.0.1"), 2.0));
        assert!(!put(None, 7.0));
        assert!(put(None, 8.0), "a limit that is raised");
        assert!(!put(None, 5.0), "a limit that is lowered");
        for (address, limit) in [("::1", 3.0), ("10.0.0.1", 2.0), ("10.0.0.2", 5.0)] {
            assert_eq!(table.of_address(address.parse().unwrap()), Some(limit), "{address}");
        }
    }
}
