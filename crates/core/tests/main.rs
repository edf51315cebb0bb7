//! The integration tests of this crate. They are one binary, because each further one would compile the same generic
//! code and link the same libraries again. A new file in this directory needs a line here.

mod access;
mod groups;
mod invariants;
mod maintenance;
mod memory;
mod nodes;
mod outboxes;
mod pieces;
mod registry;
mod rules;
mod states;
mod support;

use ottla_test_support::allocations::CountingAllocator;

#[global_allocator]
static ALLOCATOR: CountingAllocator = CountingAllocator;
