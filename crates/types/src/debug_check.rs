//! Assertions that only development builds evaluate.
//!
//! They replace `debug_assert!`. Turning on `debug-assertions` for a crate also makes the standard library check the
//! preconditions of its unsafe functions in all the generic code of that crate. Without unsafe code, this only slows
//! down the build and the tests. So the default profile turns it on for this crate alone, and these macros follow this
//! crate's setting wherever they are used.

/// Whether [`debug_check!`](crate::debug_check) evaluates its condition.
pub const DEBUG_CHECKS: bool = cfg!(debug_assertions);

/// Like `assert!`, but only in development builds.
#[macro_export]
macro_rules! debug_check {
    ($($arguments:tt)+) => {
        if $crate::DEBUG_CHECKS {
            assert!($($arguments)+);
        }
    };
}

/// Like `assert_eq!`, but only in development builds.
#[macro_export]
macro_rules! debug_check_eq {
    ($($arguments:tt)+) => {
        if $crate::DEBUG_CHECKS {
            assert_eq!($($arguments)+);
        }
    };
}

#[cfg(test)]
mod tests {
    use std::hint::black_box;
    use std::panic::catch_unwind;

    /// Overflow checks identify a development build independently of the setting under test.
    #[test]
    fn development_builds_evaluate_the_checks() {
        let is_development = catch_unwind(|| black_box(u8::MAX) + 1).is_err();
        assert_eq!(catch_unwind(|| debug_check!(black_box(false))).is_err(), is_development);
        assert_eq!(catch_unwind(|| debug_check_eq!(black_box(1), 2)).is_err(), is_development);
        debug_check!(black_box(true));
        debug_check_eq!(black_box(1), 1);
    }
}
