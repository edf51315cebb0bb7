//! The integration tests of this crate. They are one binary, because each further one would compile the same generic
//! code and link the same libraries again. A new file in this directory needs a line here.

mod classes;
mod common;
mod random;
