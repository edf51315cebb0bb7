//! Whether the credentials of an open connection still hold.

use super::Context;
use crate::host::LiveAccess;
use crate::security::login::Accounts;
use crate::session::Session;
use ottla_types::record::ScramMechanism;

impl Accounts for Context {
    fn access(&self) -> &LiveAccess {
        self.host.settings().access()
    }

    fn may_have_user(&self, name: &str) -> bool {
        let has_credential = |mechanism| self.access().scram_credential(name, mechanism).is_some();
        self.listeners.iter().any(|served| served.may_have_user(name))
            || [ScramMechanism::Sha256, ScramMechanism::Sha512].into_iter().any(has_credential)
    }
}

impl Context {
    /// Whether the client's certificate was accepted by a truststore, and the current one rejects it (S-43).
    pub(crate) fn distrusts(&self, session: &Session) -> bool {
        let Some(certificate) = session.certificate() else { return false };
        let served = self.listeners.iter().find(|served| served.name() == session.listener_name());
        served.and_then(|served| served.tls.as_ref()).is_none_or(|tls| !tls.trusts(certificate))
    }

    /// Whether the client's certificate or the credential of its login was revoked.
    pub(crate) fn has_revoked(&self, session: &Session) -> bool {
        self.distrusts(session) || session.login().is_some_and(|login| login.is_revoked(self))
    }
}
