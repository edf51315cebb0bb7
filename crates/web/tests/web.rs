//! The HTTP side of a broker in memory: every page and the JSON behind it, hostile names, aborts, and a broker that is
//! not ready.
#![expect(clippy::unwrap_used, reason = "a step that fails ends its test")]

mod aborts;
mod actions;
mod codes;
mod config;
mod confirmations;
mod daily;
mod decode;
mod decoded;
mod figures;
mod frames;
mod grafana;
mod groups;
mod guard;
mod lag;
mod logins;
mod messages;
mod pages;
mod registered;
mod registry;
mod rights;
mod secured;
mod slips;
mod subjects;
mod world;
