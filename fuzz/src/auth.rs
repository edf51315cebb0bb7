//! Valid inputs that the seeds and the targets for authentication share.

use ottla_auth::scram::{
    ClientExchange, ClientFirst, Credential, Decoy, Mechanism, SALT_LENGTH, ServerExchange,
};
use ottla_auth::secret::Secret;

/// A key set, with signed tokens in its member `tokens`.
pub const JWT_VECTORS: &str = include_str!("../../crates/auth/src/jwt/vectors.json");
/// The class in a JAAS line for PLAIN.
pub const PLAIN_MODULE: &str = "org.apache.kafka.common.security.plain.PlainLoginModule";
/// It is fixed, so that a recorded login stays valid.
pub const SERVER_NONCE: &str = "server";

/// A credential, and both messages of a client that logs in with it, separated by a line end.
pub fn scram_login(mechanism: Mechanism) -> (Credential, Vec<u8>) {
    let password = Secret::new("secret");
    let credential = Credential::from_password(mechanism, &password, vec![b's'; SALT_LENGTH], 4096);
    let (mut client, first) = ClientExchange::begin(mechanism, "alice", password, "client", false);
    let parsed = ClientFirst::parse(&first).unwrap();
    let decoy = Decoy { secret: b"", iterations: 4096 };
    let (_, challenge) =
        ServerExchange::begin(parsed, mechanism, Some(credential.clone()), SERVER_NONCE, decoy);
    (credential, [first, client.answer(&challenge).unwrap()].join(&b'\n'))
}
