//! Serves records to consumers: plans and reads them, and keeps the sessions of Fetch and ShareFetch.

pub(crate) mod fetch_session;
pub(crate) mod linked_inputs;
pub(crate) mod reading;
pub(crate) mod redirects;
pub(crate) mod share_session;
pub(crate) mod turns;
