//! A user of the web console. The broker treats it like a client with the same principal at the same address.

use crate::context::Context;
use crate::security::audit;
use crate::security::authorizer::{Resource, STARTUP_PRINCIPAL};
use crate::security::listeners::Listener;
use crate::session::Session;
use ottla_core::Author;
use ottla_types::acl::Operation;
use ottla_wire::Text;
use std::fmt;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;

/// The name of the console in the field `listener` of the audit log.
const CONSOLE_LISTENER: &str = "HTTP";

/// A principal at an address, whose requests are answered inside the process.
#[derive(Clone)]
pub struct LocalUser {
    pub(crate) ctx: Arc<Context>,
    pub(crate) session: Arc<Session>,
}

impl LocalUser {
    /// `User:ANONYMOUS` at this address.
    pub fn anonymous(ctx: &Arc<Context>, address: SocketAddr) -> LocalUser {
        // The leader only serves a forwarded client whose listener name matches one of its own listeners.
        let name = match ctx.listeners.first().filter(|_| ctx.is_replica()) {
            Some(first) => first.listener.name.clone(),
            None => Text::from_static(CONSOLE_LISTENER),
        };
        let listener = Listener { name, ..Listener::plaintext(ctx.advertised().clone()) };
        LocalUser { ctx: Arc::clone(ctx), session: Arc::new(Session::new(Arc::new(listener), address)) }
    }

    /// The node itself, as it applies its files at the start. It may do everything.
    pub fn startup(ctx: &Arc<Context>) -> LocalUser {
        LocalUser::anonymous(ctx, (Ipv4Addr::LOCALHOST, 0).into()).authenticated_as(STARTUP_PRINCIPAL)
    }

    /// The same client after it has proved that it is this principal, `Type:name`.
    #[must_use]
    pub fn authenticated_as(mut self, principal: &str) -> LocalUser {
        Arc::make_mut(&mut self.session).set_principal(principal);
        self
    }

    /// Who the user is, as `Type:name`.
    pub fn principal(&self) -> &str {
        self.session.principal()
    }

    /// Whether the user may do the operation on the resource. A denial is counted and logged for the audit (S-400).
    pub fn allows(&self, operation: Operation, resource: Resource<'_>) -> bool {
        self.ctx.rights(&self.session).allows(operation, resource)
    }

    /// Like `allows`, for a check that only filters a list or hides a button.
    pub fn probes(&self, operation: Operation, resource: Resource<'_>) -> bool {
        self.ctx.rights(&self.session).probes(operation, resource)
    }

    /// Whether the user may do the operation on some topic, which need not exist (S-209).
    pub fn allows_on_any_topic(&self, operation: Operation) -> bool {
        self.ctx.rights(&self.session).allows_on_any_topic(operation)
    }

    /// The user, as recorded in the notes about destructive changes.
    pub fn author(&self) -> Author {
        self.session.author()
    }

    /// Writes to the audit log what the user has done. Call it when the change is durable.
    pub fn audit(&self, what: &'static str, subject: impl fmt::Display) {
        audit::change(self.session.caller(), what, subject);
    }
}

impl fmt::Debug for LocalUser {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} at {}", self.principal(), self.session.peer)
    }
}
