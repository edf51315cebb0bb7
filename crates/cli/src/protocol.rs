//! The commands that explain Kafka's protocol, and encode, decode and watch its frames.

pub(crate) mod apis;
pub(crate) mod decode;
pub(crate) mod encode;
pub(crate) mod errors;
pub(crate) mod explain;
mod schemas;
pub(crate) mod site;
pub(crate) mod tap;
