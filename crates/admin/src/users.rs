//! DescribeUserScramCredentials and AlterUserScramCredentials (KIP-554).

pub use ottla_auth::scram::{Mechanism, SALT_RANDOM_BYTES};
pub use ottla_auth::secret::Secret;

use bytes::Bytes;
use ottla_auth::scram::salt;
use ottla_wire::messages::alter_user_scram_credentials_request::{
    ScramCredentialDeletion, ScramCredentialUpsertion,
};
use ottla_wire::messages::describe_user_scram_credentials_response::DescribeUserScramCredentialsResult;
use ottla_wire::messages::{AlterUserScramCredentialsRequest, DescribeUserScramCredentialsRequest};
use std::ops::RangeInclusive;

/// The mechanisms that a user can have a credential for.
pub const MECHANISMS: [Mechanism; 2] = [Mechanism::Sha256, Mechanism::Sha512];
/// The rounds of hashing that brokers accept (S-142).
pub const ITERATIONS: RangeInclusive<u32> = 4096..=16_384;
/// Rounds of hashing for a new credential, unless the operator chooses.
pub const DEFAULT_ITERATIONS: u32 = 8192;
/// Why the commands and the console do not delete the user who is logged in.
pub const OWN_DELETION: &str =
    "you cannot delete your own user, because it may be the last administrator; log in as another one";

fn wire_number(mechanism: Mechanism) -> i8 {
    match mechanism {
        Mechanism::Sha256 => 1,
        Mechanism::Sha512 => 2,
    }
}

/// Checks the name of a new user (S-143).
///
/// # Errors
/// A user with this name could not log in.
pub fn check_name(name: &str) -> Result<(), &'static str> {
    match !name.is_empty() && name.bytes().all(|byte| (b' '..=b'~').contains(&byte)) {
        true => Ok(()),
        false => Err("a user name must be printable ASCII, or the user could not log in"),
    }
}

/// Asks for all users.
pub fn describe_all() -> DescribeUserScramCredentialsRequest {
    // Null also means all users, but Kafka does not answer it if the client is not authorized (S-145).
    DescribeUserScramCredentialsRequest { users: Some(Vec::new()), ..Default::default() }
}

/// The names of a user's mechanisms, sorted, each with its iterations.
pub fn credentials(user: &DescribeUserScramCredentialsResult) -> Vec<(&'static str, i32)> {
    let name = |number| {
        MECHANISMS.into_iter().find(|one| wire_number(*one) == number).map_or("UNKNOWN", Mechanism::name)
    };
    let mut credentials: Vec<_> =
        user.credential_infos.iter().map(|info| (name(info.mechanism), info.iterations)).collect();
    credentials.sort_unstable();
    credentials
}

/// Stores one credential, with a salt made of `random`. It hashes the password, which takes milliseconds.
pub fn store(
    name: &str,
    mechanism: Mechanism,
    iterations: u32,
    password: &Secret,
    random: [u8; SALT_RANDOM_BYTES],
) -> AlterUserScramCredentialsRequest {
    let salt = salt(random);
    let salted = mechanism.salted_password(password, &salt, iterations);
    let upsertions = vec![ScramCredentialUpsertion {
        name: name.into(),
        mechanism: wire_number(mechanism),
        iterations: i32::try_from(iterations).unwrap_or(i32::MAX),
        salt: salt.into(),
        salted_password: Bytes::from_owner(salted),
        ..Default::default()
    }];
    AlterUserScramCredentialsRequest { upsertions, ..Default::default() }
}

/// Deletes one credential. A request may name a user only once (S-141).
pub fn delete(name: &str, mechanism: Mechanism) -> AlterUserScramCredentialsRequest {
    let deletion = ScramCredentialDeletion {
        name: name.into(),
        mechanism: wire_number(mechanism),
        ..Default::default()
    };
    AlterUserScramCredentialsRequest { deletions: vec![deletion], ..Default::default() }
}
