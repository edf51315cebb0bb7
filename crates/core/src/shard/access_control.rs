//! Remembers with the data how it was last secured, so that a start with forgotten settings cannot open it to anybody.

use super::Shard;
use crate::config::{AUTHENTICATION, Authentication, Protections, list_items};

const AUTHORIZER: &str = "security.authorizer";

const LOST_AUTHENTICATION: &str = "this data requires authentication, but these settings have a listener without \
    it: add the security settings that it was last served with, or start once with \
    --set ottla.security.off=authentication";
const LOST_AUTHORIZER: &str = "this data is protected by ACLs, but authorizer.class.name is not set, so every \
    client could do everything: set it, or start once with --set ottla.security.off=authorizer";
const LOST_BOTH: &str = "this data requires authentication and is protected by ACLs, but these settings have \
    neither authorizer.class.name nor the same authentication: add the security settings that it was last served \
    with, or start once with --set ottla.security.off=authentication,authorizer";
const CONTRADICTION: &str = "ottla.security.off names something that these settings turn on: remove it, or it \
    would let a later start without them pass";

#[derive(Clone, Copy)]
struct AccessControl {
    authentication: Authentication,
    has_authorizer: bool,
}

impl Shard {
    /// Checks that the settings of this start secure the data as well as before, unless they say that they don't.
    ///
    /// # Errors
    /// What is missing, and what to do.
    pub fn check_access_control(&self) -> Result<(), &'static str> {
        let Some(given) = self.given_access_control() else { return Ok(()) };
        let stored = self.stored_access_control();
        let turned_off = self.catalog.given_settings().value("ottla.security.off").unwrap_or_default();
        let is_off = |what| list_items(&turned_off).any(|item| item == what);
        if is_off("authentication") && given.authentication == Authentication::AllListeners
            || is_off("authorizer") && given.has_authorizer
        {
            return Err(CONTRADICTION);
        }
        let loses_authentication = given.authentication < stored.authentication && !is_off("authentication");
        let loses_authorizer = stored.has_authorizer && !given.has_authorizer && !is_off("authorizer");
        match (loses_authentication, loses_authorizer) {
            (true, true) => Err(LOST_BOTH),
            (true, false) => Err(LOST_AUTHENTICATION),
            (false, true) => Err(LOST_AUTHORIZER),
            (false, false) => Ok(()),
        }
    }

    /// The protections that describe the settings of this start. Data that was never secured needs none.
    pub fn access_control_to_store(&self) -> Protections {
        let is_secured =
            |control: AccessControl| control.has_authorizer || control.authentication != Authentication::Off;
        let stored = self.stored_access_control();
        let Some(given) =
            self.given_access_control().filter(|given| is_secured(*given) || is_secured(stored))
        else {
            return Protections::new();
        };
        Protections::from([
            (AUTHENTICATION.to_owned(), given.authentication.name().to_owned()),
            (AUTHORIZER.to_owned(), given.has_authorizer.to_string()),
        ])
    }

    fn given_access_control(&self) -> Option<AccessControl> {
        let settings = self.catalog.given_settings();
        let authorizer = settings.value("authorizer.class.name").unwrap_or_default();
        Some(AccessControl {
            authentication: settings.authentication?,
            has_authorizer: !authorizer.trim().is_empty(),
        })
    }

    /// If the log has no such values, its ACLs speak for it, because only a broker with an authorizer accepts them.
    fn stored_access_control(&self) -> AccessControl {
        let stored = self.catalog.broker_configs().protections();
        let has_acls = self.acls().all().next().is_some();
        let assumed = match has_acls && self.users().all().next().is_some() {
            true => Authentication::SomeListeners,
            false => Authentication::Off,
        };
        AccessControl {
            authentication: stored.get(AUTHENTICATION).map_or(assumed, |name| Authentication::named(name)),
            has_authorizer: stored.get(AUTHORIZER).map_or(has_acls, |value| value != "false"),
        }
    }
}
