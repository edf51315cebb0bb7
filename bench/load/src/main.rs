//! The cheapest load for `cargo xtask bench`: raw frames. It must not know how a broker works, and sends the same
//! bytes to all.
//!
//! `produce` and `topic` receive their settings as NAME=VALUE words. `topics` prepares a broker for the transactions
//! of e2e/bench/txn.

use std::process::ExitCode;

mod connection;
mod load;
mod setup;

fn main() -> ExitCode {
    let words: Vec<String> = std::env::args().skip(1).collect();
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    let outcome = match words[..] {
        ["produce", ref words @ ..] => load::produce(words),
        ["topic", ref words @ ..] => load::topic(words),
        ["topics", broker] => setup::topics(broker),
        _ => Err("usage: ottla-bench produce|topic NAME=VALUE.. | topics HOST:PORT".to_owned()),
    };
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(message) => {
            eprintln!("ottla-bench: {message}");
            ExitCode::FAILURE
        }
    }
}
