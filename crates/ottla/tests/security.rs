//! Listeners, TLS, SASL, ACLs and quotas, seen through sockets.
#![expect(
    clippy::unwrap_used,
    reason = "helpers of tests; clippy.toml lets tests unwrap, but not their helpers"
)]

mod acls;
mod administration;
mod audit;
mod changes;
mod client_files;
mod commands;
mod console;
mod keystores;
mod large_requests;
mod oauth;
mod page;
mod plain_users;
mod quotas;
mod registry;
mod revocation;
mod sasl;
mod settings;
mod tap;
mod telemetry;
mod tls;
mod tls_cases;
mod tokens;
pub(crate) mod world;
