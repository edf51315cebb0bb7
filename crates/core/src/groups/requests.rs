//! Finds or creates the group that a request names, for each type of group but the classic one.

mod consumer;
mod share;
mod streams;
