//! Reads the text that users bring, whichever editor or shell saved it. It must not know how files are opened, or
//! what the text means.
//!
//! | input | function |
//! | --- | --- |
//! | a text file: TOML, JSON, PEM, a token | [`decode`] |
//! | a password, from a file or from standard input | [`first_line`] |
//! | a properties file | [`read_properties`] |
//! | a file whose comments may be in any encoding | [`decode_lossy`] |
//! | input of any size | [`Utf8Reader`] |
//!
//! Each takes UTF-8 with or without a byte order mark (BOM), and UTF-16 with one. Errors name the source,
//! the line, the cause and the fix. They never quote the text, which may hold a password.
//!
//! [`indent_json`] shows records, [`unescape_json`] serves searches in them, and [`shell_word`] quotes
//! a user's text in a suggested command.

#![forbid(unsafe_code)]

mod client_properties;
mod error;
mod indent;
mod json;
mod properties;
mod shell;
mod stream;
mod whole;

pub use client_properties::read_client_properties;
pub use error::TextError;
pub use indent::{JsonPiece, indent_json};
pub use json::unescape_json;
pub use properties::{parse_properties, parse_property_value, read_properties};
pub use shell::{shell_flag, shell_word};
pub use stream::Utf8Reader;
pub use whole::{decode, decode_lossy, first_line, has_bom};
