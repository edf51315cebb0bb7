//! Who has sent a request, as the authorizer and the audit log see it.

use ottla_wire::Text;
use std::net::IpAddr;

/// The principal of clients that do not authenticate (S-50).
pub(crate) const ANONYMOUS: &str = "User:ANONYMOUS";

/// A principal at an address.
#[derive(Clone, Debug)]
pub(crate) struct Caller {
    /// `Type:name`.
    pub(crate) principal: Text,
    /// The client's address as ACLs compare it: an IPv4 address mapped into IPv6 is the IPv4 address (S-206).
    pub(crate) host: IpAddr,
    /// The name of the listener that accepted the connection.
    pub(crate) listener: Text,
}

impl Caller {
    /// A client that has not authenticated.
    pub(crate) fn anonymous(listener: Text, address: IpAddr) -> Caller {
        Caller { principal: Text::from_static(ANONYMOUS), host: address.to_canonical(), listener }
    }
}
