//! How far the listeners of a broker make clients prove who they are.

/// The name under which the log stores an [`Authentication`] among its protections.
pub const AUTHENTICATION: &str = "security.authentication";

/// Which listeners require a login or a client certificate, from the weakest to the strongest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Authentication {
    /// None does.
    Off,
    /// One does, but another one admits anonymous clients from the network.
    SomeListeners,
    /// One does, and so does every listener that is not on loopback.
    AllListeners,
}

impl Authentication {
    /// The value that the log stores.
    pub fn name(self) -> &'static str {
        match self {
            Authentication::Off => "off",
            Authentication::SomeListeners => "some",
            Authentication::AllListeners => "all",
        }
    }

    /// A name from a later version counts as the strongest.
    pub(crate) fn named(name: &str) -> Authentication {
        let weaker = [Authentication::Off, Authentication::SomeListeners];
        weaker.into_iter().find(|known| known.name() == name).unwrap_or(Authentication::AllListeners)
    }
}
