//! A spare of a cluster, and how `ottla cluster nodes` asks for the spares inside DescribeConfigs.

/// The resource type that has a key for each spare: its internal address, with [`Spare::details`] as the value.
pub const SPARES: i8 = 114;

/// A node that advertises the same address as the leader. It serves no clients, and is ready to take over.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Spare {
    /// Where it accepts other nodes, as `host:port`.
    pub internal: String,
    /// The highest cluster level that it supports.
    pub highest_level: i16,
    /// Its availability zone.
    pub zone: Option<String>,
}

impl Spare {
    /// Its level, followed by a blank and its zone if it has one.
    pub fn details(&self) -> String {
        let zone = self.zone.as_ref().map(|zone| format!(" {zone}")).unwrap_or_default();
        format!("{}{zone}", self.highest_level)
    }

    /// The inverse of [`Spare::details`].
    pub fn parse(internal: &str, details: &str) -> Option<Spare> {
        let (level, zone) =
            details.split_once(' ').map_or((details, None), |(level, zone)| (level, Some(zone)));
        Some(Spare {
            internal: internal.to_owned(),
            highest_level: level.parse().ok()?,
            zone: zone.map(str::to_owned),
        })
    }
}
