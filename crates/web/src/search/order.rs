//! The direction of a search.

use std::ops::Range;

/// Which records come first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Order {
    #[default]
    Newest,
    Oldest,
}

impl Order {
    pub(super) fn parse(text: &str) -> Result<Order, String> {
        let found = [Order::Newest, Order::Oldest].into_iter().find(|order| order.name() == text);
        found.ok_or_else(|| format!("the order {text:?} is neither newest nor oldest"))
    }

    pub(crate) fn name(self) -> &'static str {
        match self {
            Order::Newest => "newest",
            Order::Oldest => "oldest",
        }
    }

    pub(crate) fn continuation_parameter(self) -> &'static str {
        match self {
            Order::Newest => "before",
            Order::Oldest => "after",
        }
    }

    /// Shrinks `unread` to exclude `offset` and everything that precedes it in this order.
    pub(super) fn pass(self, unread: &mut Range<i64>, offset: i64) {
        match self {
            Order::Newest => unread.end = unread.end.min(offset.max(0)),
            Order::Oldest => unread.start = unread.start.max(offset.saturating_add(1)),
        }
    }
}
