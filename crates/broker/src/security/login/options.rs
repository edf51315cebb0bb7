//! The SASL mechanisms, and how a listener offers them.

use super::plain_users::LivePlainUsers;
use crate::host::LiveAccess;
use crate::security::crypto::TokenVerifier;
use ottla_auth::scram::Mechanism as Scram;
use ottla_types::record::ScramMechanism;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// A SASL mechanism that is served.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum SaslMechanism {
    Plain,
    Scram(Scram),
    OauthBearer,
}

impl SaslMechanism {
    /// All mechanisms.
    pub(crate) const ALL: [SaslMechanism; 4] = [
        SaslMechanism::Plain,
        SaslMechanism::Scram(Scram::Sha256),
        SaslMechanism::Scram(Scram::Sha512),
        SaslMechanism::OauthBearer,
    ];

    /// The name in SASL.
    pub(crate) const fn name(self) -> &'static str {
        match self {
            SaslMechanism::Plain => "PLAIN",
            SaslMechanism::Scram(scram) => scram.name(),
            SaslMechanism::OauthBearer => "OAUTHBEARER",
        }
    }
}

/// How clients of one listener authenticate.
#[derive(Clone, Debug)]
pub(crate) struct LoginOptions {
    /// The mechanisms, each with the time after which a client has to authenticate again, if it has to
    /// (`connections.max.reauth.ms`).
    pub(crate) mechanisms: BTreeMap<SaslMechanism, Option<Duration>>,
    /// The users of PLAIN.
    pub(crate) plain_users: Arc<LivePlainUsers>,
    /// Judges the tokens of OAUTHBEARER, if it is enabled.
    pub(crate) tokens: Option<Arc<dyn TokenVerifier>>,
    /// `sasl.server.max.receive.size`, in bytes.
    pub(crate) max_receive: usize,
    /// `connection.failed.authentication.delay.ms`.
    pub(crate) failure_delay: Duration,
    /// Whether a new password ends the logins with the old one (`ottla.sasl.close.revoked`, S-135).
    pub(crate) ends_with_password: bool,
}

impl LoginOptions {
    /// Whether this user could log in without a SCRAM credential. Only the identity provider knows its users.
    pub(crate) fn may_have_user(&self, user: &str) -> bool {
        self.tokens.is_some() || self.plain_users.current().contains(user)
    }

    /// Whether a mechanism has a list of users, and this user is not in it.
    pub(crate) fn lacks_user(&self, mechanism: SaslMechanism, user: &str, access: &LiveAccess) -> bool {
        match mechanism {
            SaslMechanism::Plain => !self.plain_users.current().contains(user),
            SaslMechanism::Scram(scram) => access.scram_credential(user, stored_mechanism(scram)).is_none(),
            SaslMechanism::OauthBearer => false,
        }
    }
}

pub(super) fn stored_mechanism(scram: Scram) -> ScramMechanism {
    match scram {
        Scram::Sha256 => ScramMechanism::Sha256,
        Scram::Sha512 => ScramMechanism::Sha512,
    }
}
