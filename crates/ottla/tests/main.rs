//! The integration tests of this crate. They are one binary, because each further one would compile the same generic
//! code and link the same libraries again. A new file in this directory needs a line here.

mod broker_process;
mod cli;
mod client;
mod cluster;
mod compatibility;
mod deletions;
mod embedding;
mod faults;
mod http;
mod log;
mod operating;
mod program;
mod protocol;
mod registry;
mod retries;
mod security;
mod serve;
mod storage;
mod tap;
mod web_client;
