//! The HTTP side of the broker: metrics, health, JSON, and the pages. It must not know how state is decided or kept.
//! One module, `shard`, reads the state machine's views and copies them into rows; every other module knows only those
//! rows, the broker's metrics and the trace. `actions` changes the broker with Kafka's own requests.
//!
//! One rule for JSON: what a page at `/path?query` shows is at `/api/v1/path?query` as JSON. To add a page, write its
//! file under `pages/`: a struct that is an askama template and serializes, and a function from
//! [`request::PageRequest`] to it; then add its line to [`routes`], with the [`Right`] that it needs. A page that
//! lists things leaves out those that `request.user` may not describe.
#![forbid(unsafe_code)]

mod access;
mod actions;
mod admin;
mod app;
mod authentication;
pub mod build_info;
mod chart;
mod cookie;
mod decoder;
mod diagnosis;
mod draining;
mod error;
mod escape;
mod format;
mod guard;
mod health;
mod history;
mod json_text;
mod kafka;
mod layout;
mod maintenance;
mod metrics;
mod outcomes;
mod pages;
mod peer;
mod prefix;
mod record;
mod reference;
pub mod registry;
mod request;
mod respond;
mod route_table;
mod routes;
mod search;
mod server;
mod sessions;
mod shard;
mod standby;
mod subject;
mod user;

pub use app::App;
pub use draining::DRAIN_LIMIT;
pub use peer::Peer;
pub use reference::{RenderError, Site};
pub use route_table::Route;
pub use routes::{all_routes, routes};
pub use server::Web;
pub use standby::Standby;
pub use user::Right;
