//! Whether a reader accepts all values of a writer.
//!
//! The comparison looks for a proof, and refuses what it cannot prove. Every shortcut therefore lets the writer write
//! more, or the reader accept less. Decision 0049 lists what this refuses although no value shows a difference.
//!
//! A *goal* says that a subschema of the reader accepts all that some subschemas of the writer allow together. Goals
//! for properties and elements wait in a queue, so a long chain of definitions needs no stack. A goal that is met again
//! counts as proved: it is then about a smaller value, so this is an induction over the depth of values.
//!
//! ```text
//!   subschema   a node of either graph, and the budget of work
//!   identity    subschemas that are the same, wherever they are defined
//!   writer      what is known of a value that the writer can write
//!   listed      whether a subschema accepts a value of an `enum`
//!   members     the subschemas that apply to a property or an element
//!   disjoint    whether a subschema accepts no value of the writer
//!   scalars     the rules for types, listed values, numbers, strings and counts
//!   comparison  the goals, and the rules for objects, arrays and combinations
//! ```
#![expect(
    clippy::mutable_key_type,
    reason = "subschemas are ordered by their numbers; only their patterns are lazy"
)]

mod comparison;
mod disjoint;
mod identity;
mod listed;
mod members;
mod scalars;
mod subschema;
mod writer;

pub(super) use comparison::incompatibilities;
