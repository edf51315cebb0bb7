//! The cheapest load for `cargo xtask bench`: raw frames, and sinks that only receive frames and make them durable,
//! whose rate is the limit. It must not know how a broker works, and sends the same bytes to all.
//!
//! `ottla-bench worker` reads cells of transactions from stdin (e2e/bench/txn/README.md says how), `ottla-bench null
//! PORT FILE` is the broker for them. `produce`, `fetch`, `single` and `topic` receive a cell as NAME=VALUE words;
//! `sink` is the broker for those. `registry` is the load of a schema registry, and `http-sink` its sink.

use std::process::ExitCode;

mod connection;
mod http;
mod load;
#[cfg(target_os = "linux")]
mod memory;
#[cfg(target_os = "linux")]
mod null;
mod producer;
mod setup;
#[cfg(target_os = "linux")]
mod sink;
mod stream;
mod worker;

fn main() -> ExitCode {
    let words: Vec<String> = std::env::args().skip(1).collect();
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    let outcome = match words[..] {
        ["worker"] => worker::run(),
        ["topics", broker] => setup::topics(broker),
        #[cfg(target_os = "linux")]
        ["null", port, file] => null::run(port, file),
        ["produce", ref words @ ..] => load::produce(words),
        ["fetch", ref words @ ..] => load::fetch(words),
        ["single", ref words @ ..] => load::single(words),
        ["topic", ref words @ ..] => load::topic(words),
        ["registry", ref words @ ..] => load::registry(words),
        ["http-sink", port] => http::run_sink(port),
        #[cfg(target_os = "linux")]
        ["sink", port, folder, keep] => sink::run(port, folder, keep),
        #[cfg(not(target_os = "linux"))]
        ["null" | "sink", ..] => Err("the null brokers need Linux, for O_DIRECT and eventfd".to_owned()),
        _ => Err("usage: ottla-bench worker | topics HOST:PORT | null PORT FILE | produce|fetch|single|topic NAME=VALUE.. | \
                  sink PORT FOLDER durable|discard | registry NAME=VALUE.. | http-sink PORT"
            .to_owned()),
    };
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(message) => {
            eprintln!("ottla-bench: {message}");
            ExitCode::FAILURE
        }
    }
}
