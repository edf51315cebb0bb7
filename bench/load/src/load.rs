//! The load of `cargo xtask bench`: one run of the program measures one cell, which NAME=VALUE words describe, and
//! prints one line of figures.

mod histogram;
mod link;
mod procstat;
mod produce;
mod settings;
mod setup;
mod template;

use settings::Settings;

/// Produces for a time, as fast as responses allow.
pub(crate) fn produce(words: &[&str]) -> Result<(), String> {
    produce::run(&Settings::parse(words)?)
}

/// Creates or deletes a topic.
pub(crate) fn topic(words: &[&str]) -> Result<(), String> {
    setup::topic(&Settings::parse(words)?)
}
