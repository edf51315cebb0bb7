//! Works out how far a configuration makes clients authenticate, before its listeners are bound.

use crate::config::Config;
use ottla_broker::ListenerConfig;
use ottla_core::config::{Authentication, Settings};
use std::net::IpAddr;

/// None if the listeners are not legal, which the start reports when it binds them.
pub(super) fn of_listeners(config: &Config, settings: &Settings) -> Option<Authentication> {
    let listeners = ListenerConfig::all(settings, &config.listen).ok()?;
    let authenticates = |listener: &ListenerConfig| {
        let client_auth = settings.value_for(&listener.name, None, "ssl.client.auth").unwrap_or_default();
        listener.protocol.has_sasl() || listener.protocol.has_tls() && client_auth.trim() == "required"
    };
    Some(if !listeners.iter().any(authenticates) {
        Authentication::Off
    } else if listeners.iter().all(|listener| authenticates(listener) || is_loopback(&listener.bind)) {
        Authentication::AllListeners
    } else {
        Authentication::SomeListeners
    })
}

fn is_loopback(bind: &str) -> bool {
    let host = bind.rsplit_once(':').map_or(bind, |(host, _)| host).trim_matches(['[', ']']);
    host == "localhost" || host.parse().is_ok_and(|address: IpAddr| address.is_loopback())
}
