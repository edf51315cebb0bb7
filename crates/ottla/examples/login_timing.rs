//! Measures through a socket whether a broker answers an unknown user as fast as a known user with a wrong password
//! (S-122, S-134). docs/internals/reliability.md explains the method.
//!
//!     cargo run --release --example login_timing [ROUNDS]

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ottla::Broker;
use ottla_auth::scram::{Mechanism, SALT_LENGTH};
use ottla_client::BlockingConnection;
use ottla_wire::ErrorCode;
use ottla_wire::messages::alter_user_scram_credentials_request::ScramCredentialUpsertion;
use ottla_wire::messages::{AlterUserScramCredentialsRequest, SaslAuthenticateRequest, SaslHandshakeRequest};
use std::net::SocketAddr;
use std::time::{Duration, Instant};

type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;

/// A known user, a second known user as the control, and an unknown user.
const USERS: [&str; 3] = ["anna", "cora", "bert"];
const ORDERS: [[usize; 3]; 6] = [[0, 1, 2], [0, 2, 1], [1, 0, 2], [1, 2, 0], [2, 0, 1], [2, 1, 0]];
const JAAS: &str =
    "org.apache.kafka.common.security.plain.PlainLoginModule required user_anna=a user_cora=c;";

fn main() -> Result<()> {
    let rounds = std::env::args().nth(1).map_or(Ok(5000), |text| text.parse::<usize>())?.max(100);
    let broker = start_broker()?;
    let address = broker.addresses()[1].1;
    println!("{rounds} rounds; medians in µs, with 99 % confidence intervals\n");
    println!("| answer | known | other known − known | unknown − known |\n| --- | --- | --- | --- |");
    measure("PLAIN", ["refusal"], rounds, |user| plain(address, user))?;
    for mechanism in [Mechanism::Sha256, Mechanism::Sha512] {
        measure(mechanism.name(), ["challenge", "refusal"], rounds, |user| scram(address, mechanism, user))?;
    }
    Ok(())
}

fn start_broker() -> Result<Broker> {
    let broker = Broker::in_memory()
        .set("listeners", "PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0")
        .set("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512")
        .set("sasl.jaas.config", JAAS)
        .set("connection.failed.authentication.delay.ms", "0")
        .start()?;
    for (number, mechanism) in [(1, Mechanism::Sha256), (2, Mechanism::Sha512)] {
        let upsertions = USERS[..2].iter().map(|user| ScramCredentialUpsertion {
            name: (*user).into(),
            mechanism: number,
            iterations: 4096,
            salt: vec![b's'; SALT_LENGTH].into(),
            salted_password: vec![1; mechanism.hash_length()].into(),
            ..Default::default()
        });
        let request =
            AlterUserScramCredentialsRequest { upsertions: upsertions.collect(), ..Default::default() };
        let results = connect(broker.address())?.call(&request, 0)?.results;
        assert!(results.iter().all(|result| result.error_code == 0), "{results:?}");
    }
    Ok(broker)
}

/// Tries all users in each round, in a random order, and prints a row for each step of the login.
fn measure<const STEPS: usize>(
    mechanism: &str,
    steps: [&str; STEPS],
    rounds: usize,
    attempt: impl Fn(&str) -> Result<[f64; STEPS]>,
) -> Result<()> {
    let mut samples = vec![[[0.0; STEPS]; 3]; rounds];
    for round in &mut samples {
        let random = getrandom::u32().map_err(|error| error.to_string())?;
        for user in ORDERS[random as usize % ORDERS.len()] {
            round[user] = attempt(USERS[user])?;
        }
    }
    for (step, name) in steps.iter().enumerate() {
        let [_, known, _] = median(samples.iter().map(|round| round[0][step]).collect());
        let [control, unknown] = [1, 2].map(|user| {
            let [low, middle, high] =
                median(samples.iter().map(|round| round[user][step] - round[0][step]).collect());
            format!("{middle:+.2} ({low:+.2} to {high:+.2})")
        });
        println!("| {mechanism} {name} | {known:.1} | {control} | {unknown} |");
    }
    Ok(())
}

/// The median between the bounds of its 99 % confidence interval, by ranks: it assumes no distribution.
fn median(mut values: Vec<f64>) -> [f64; 3] {
    values.sort_by(f64::total_cmp);
    let middle = values.len() / 2;
    let margin = (2.576 * (values.len() as f64).sqrt() / 2.0).ceil() as usize;
    [middle - margin, middle, middle + margin].map(|rank| values[rank])
}

fn plain(address: SocketAddr, user: &str) -> Result<[f64; 1]> {
    let mut connection = handshake(address, "PLAIN")?;
    Ok([send(&mut connection, format!("\0{user}\0wrong"), ErrorCode::SASL_AUTHENTICATION_FAILED)?.0])
}

fn scram(address: SocketAddr, mechanism: Mechanism, user: &str) -> Result<[f64; 2]> {
    let mut connection = handshake(address, mechanism.name())?;
    let (first, challenge) = send(&mut connection, format!("n,,n={user},r=nonce"), ErrorCode::NONE)?;
    let nonce = challenge.split(',').next().unwrap_or_default();
    let wrong = format!("c=biws,{nonce},p={}", STANDARD.encode(vec![0; mechanism.hash_length()]));
    Ok([first, send(&mut connection, wrong, ErrorCode::SASL_AUTHENTICATION_FAILED)?.0])
}

fn connect(address: SocketAddr) -> Result<BlockingConnection> {
    Ok(BlockingConnection::open(address, "login-timing", Duration::from_secs(10))?)
}

fn handshake(address: SocketAddr, mechanism: &str) -> Result<BlockingConnection> {
    let mut connection = connect(address)?;
    connection.call(&SaslHandshakeRequest { mechanism: mechanism.into(), ..Default::default() }, 1)?;
    Ok(connection)
}

/// Sends a token. Returns the microseconds until the answer, and the broker's token.
fn send(connection: &mut BlockingConnection, token: String, expected: ErrorCode) -> Result<(f64, String)> {
    let request = SaslAuthenticateRequest { auth_bytes: token.into(), ..Default::default() };
    let start = Instant::now();
    let answer = connection.call(&request, 2)?;
    let micros = start.elapsed().as_secs_f64() * 1e6;
    assert_eq!(ErrorCode(answer.error_code), expected);
    Ok((micros, String::from_utf8(answer.auth_bytes.to_vec())?))
}
