//! A client of a schema registry of any vendor, by Confluent's REST API.
//!
//! The modules in their order; each uses only modules above it:
//!
//! ```text
//!   subject    names of subjects and versions on the command line
//!   settings   URLs, logins and TLS, from the flags and the client properties
//!   client     requests, retries and errors
//!   schemas    schemas and versions, and their references
//!   locator    which registry a command uses
//!   decoder    keys and values as JSON, with a cache of schemas
//! ```

pub(crate) mod client;
pub(crate) mod decoder;
pub(crate) mod locator;
pub(crate) mod schemas;
mod settings;
pub(crate) mod subject;
