//! What keeps a commit when the primary's machine is lost. Ottla can see a synchronous standby, but must be told of
//! anything else (C-42).

use ottla_postgres::{Address, connection_string, invalid};
use std::io;

/// Ottla's own parameter in the connection string.
pub(super) const PARAMETER: &str = "ottla_replication";

/// Whether a primary must have `synchronous_standby_names`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Standby {
    Required,
    Optional,
}

impl Standby {
    pub(super) fn of(url: &str, address: &Address) -> io::Result<Standby> {
        let parameters = connection_string::parse(url).map_err(invalid)?;
        match parameters.get(PARAMETER).map_or("standby", String::as_str) {
            "standby" => Ok(Standby::Required),
            "none" if address.servers.len() > 1 => Err(invalid(format!(
                "{PARAMETER}=none is for a single server, but several are listed, and a failover between them \
                 could lose acknowledged records: list only one, or remove the parameter"
            ))),
            "storage" | "none" => Ok(Standby::Optional),
            _ => Err(invalid(format!("{PARAMETER} must be one of: standby, storage, none"))),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn standby(url: &str) -> Option<Standby> {
        Standby::of(url, &Address::parse_except(url, &[PARAMETER], &|_| None).unwrap()).ok()
    }

    #[test]
    fn c_42_a_standby_is_required_unless_the_connection_string_says_why_not() {
        for (url, expected) in [
            ("postgres://u@a/d", Some(Standby::Required)),
            ("postgres://u@a,b/d?ottla_replication=standby", Some(Standby::Required)),
            ("postgres://u@a,b/d?sslmode=disable&ottla_replication=storage", Some(Standby::Optional)),
            ("host=a user=u ottla_replication=none", Some(Standby::Optional)),
            ("postgres://u@a,b/d?ottla_replication=none", None),
            ("postgres://u@a/d?ottla_replication=off", None),
        ] {
            assert_eq!(standby(url), expected, "{url}");
        }
    }
}
