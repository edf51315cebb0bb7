//! Delegation tokens (KIP-48): what proves them, and how they log in (S-167, S-170, S-171). Everything is derived from
//! the broker's secret and the token's id.

use crate::scram::{Credential, MIN_ITERATIONS, Mechanism, salt_of};
use crate::secret::Secret;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;

/// What proves a token: HMAC-SHA-512 of its id.
pub fn hmac(secret: &Secret, id: &str) -> Secret {
    Mechanism::Sha512.hmac(secret.bytes(), id.as_bytes())
}

/// The password of a login with a token: what proves it, in base64.
pub fn password(hmac: &Secret) -> Secret {
    Secret::new(STANDARD.encode(hmac.bytes()))
}

/// What a broker compares a login with a token to.
pub fn credential(secret: &Secret, id: &str, mechanism: Mechanism) -> Credential {
    let random = mechanism.hmac(secret.bytes(), format!("salt\0{}\0{id}", mechanism.name()).as_bytes());
    let salt = salt_of(random.bytes());
    let password = password(&hmac(secret, id));
    let salted = mechanism.salted_password(&password, &salt, MIN_ITERATIONS);
    Credential::from_salted_password(mechanism, &salted, salt, MIN_ITERATIONS)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scram::{ClientExchange, ClientFirst, Decoy, ServerExchange};

    #[test]
    fn s_167_what_proves_a_token_is_hmac_sha_512_of_its_id() {
        // Computed by Python's hmac: hmac.new(b"secret", b"id", "sha512").
        let expected = "2aab23f380f61ef9a7111a7ca97f6f02b0771b16c0ba10cc108af5b54985f86d8b0dcd8cbd03ac474c33b27985362edd3ffa0518ae7c9e453e1ceedd535176b5";
        let shown: String =
            hmac(&Secret::new("secret"), "id").bytes().iter().map(|byte| format!("{byte:02x}")).collect();
        assert_eq!(shown, expected);
    }

    #[test]
    fn s_137_s_170_a_token_logs_in_by_scram() {
        let secret = Secret::new("secret");
        for mechanism in [Mechanism::Sha256, Mechanism::Sha512] {
            let log_in = |password: Secret| {
                let (mut client, first) = ClientExchange::begin(mechanism, "id", password, "abc", true);
                let first = ClientFirst::parse(&first).unwrap();
                assert!(first.is_token);
                let known = Some(credential(&secret, "id", mechanism));
                let decoy = Decoy { secret: b"decoy", iterations: MIN_ITERATIONS };
                let (server, challenge) = ServerExchange::begin(first, mechanism, known, "def", decoy);
                server.finish(&client.answer(&challenge).unwrap()).is_ok()
            };
            assert!(log_in(password(&hmac(&secret, "id"))));
            assert!(!log_in(password(&hmac(&Secret::new("another"), "id"))));
        }
    }
}
