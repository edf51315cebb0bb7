//! Marks of the time.

use super::field::fields;
use ottla_types::record::TimeMarked;

fields! {
    TimeMarked { at }
}
