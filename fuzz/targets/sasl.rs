//! The input as each message of a client in PLAIN, SCRAM and OAUTHBEARER. A line end separates the two of SCRAM.

#![no_main]

use libfuzzer_sys::fuzz_target;
use ottla_auth::oauthbearer::{self, ClientMessage};
use ottla_auth::plain::PlainUsers;
use ottla_auth::scram::{ClientExchange, ClientFirst, Credential, Decoy, Mechanism, ServerExchange};
use ottla_auth::secret::Secret;
use ottla_fuzz::auth::{SERVER_NONCE, scram_login};
use std::sync::LazyLock;

/// For each mechanism, a credential and the only login that the fuzzer knows.
static LOGINS: LazyLock<[(Mechanism, (Credential, Vec<u8>)); 2]> = LazyLock::new(|| {
    [Mechanism::Sha256, Mechanism::Sha512].map(|mechanism| (mechanism, scram_login(mechanism)))
});

fuzz_target!(|data: &[u8]| {
    plain(data);
    bearer(data);
    for (mechanism, (credential, login)) in &*LOGINS {
        assert_eq!(scram_accepts(data, *mechanism, credential), data == login);
    }
    scram_name(data);
});

fn plain(data: &[u8]) {
    let users = PlainUsers::new([("alice", &Secret::new("secret")), ("bob", &Secret::new(""))].into_iter());
    let is_valid = data == b"\0alice\0secret" || data == b"alice\0alice\0secret";
    assert_eq!(users.authenticate(data).ok().as_deref(), is_valid.then_some("alice"));
}

fn bearer(data: &[u8]) {
    let Ok(message) = ClientMessage::parse(data) else { return };
    assert!(data.starts_with(b"n,") && data.ends_with(b"\x01\x01"));
    assert_eq!(data.windows(6).filter(|part| part == b"\x01auth=").count(), 1);
    let again = ClientMessage::parse(&oauthbearer::initial_response(&message.token)).unwrap();
    assert_eq!(again.token, message.token);
}

/// Whether a known user logs in. An unknown user must fail, and with the same error.
fn scram_accepts(data: &[u8], mechanism: Mechanism, credential: &Credential) -> bool {
    let mut messages = data.splitn(2, |byte| *byte == b'\n');
    let Ok(first) = ClientFirst::parse(messages.next().unwrap()) else { return false };
    let last = messages.next().unwrap_or_default();
    let [known, unknown] = [Some(credential.clone()), None].map(|credential| {
        let decoy = Decoy { secret: b"decoy", iterations: 4096 };
        let (server, challenge) =
            ServerExchange::begin(first.clone(), mechanism, credential, SERVER_NONCE, decoy);
        let attributes: Vec<_> = challenge.split(|byte| *byte == b',').map(<[u8]>::to_vec).collect();
        // Real and decoy salts are both random numbers without leading zeros, so even their lengths can differ.
        let [nonce, _salt, iterations] = attributes.try_into().expect("the nonce adds no attribute");
        ((nonce, iterations), server.finish(last))
    });
    assert!(unknown.1.is_err());
    assert!(known.1.is_ok() || known == unknown);
    known.1.is_ok()
}

/// A name arrives unchanged or is refused; it cannot add attributes.
fn scram_name(data: &[u8]) {
    let Ok(name) = str::from_utf8(data) else { return };
    let (_, first) = ClientExchange::begin(Mechanism::Sha256, name, Secret::new(""), "nonce", false);
    let is_legal = !data.is_empty() && data.iter().all(|byte| (b' '..=b'~').contains(byte));
    let parsed = ClientFirst::parse(&first).ok().map(|first| (first.user, first.is_token));
    assert_eq!(parsed, is_legal.then(|| (name.to_owned(), false)));
}
