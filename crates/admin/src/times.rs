//! Recognizes a time that was given where it would silently mean something else.

use std::ops::Range;

/// The years 2001 to 2099, in seconds since 1970.
const RECENT_SECONDS: Range<i64> = 1_000_000_000..4_102_444_800;
const UNITS: [(&str, i64); 4] =
    [("seconds", 1), ("milliseconds", 1_000), ("microseconds", 1_000_000), ("nanoseconds", 1_000_000_000)];

/// If a number is a time of this century in some unit: that unit, and the time in milliseconds since 1970.
pub fn as_recent_time(number: i64) -> Option<(&'static str, i64)> {
    let (unit, per_second) =
        UNITS.into_iter().find(|(_, per_second)| RECENT_SECONDS.contains(&(number / per_second)))?;
    Some((unit, (i128::from(number) * 1000 / i128::from(per_second)) as i64))
}

/// Accepts a number as milliseconds since 1970.
///
/// # Errors
/// It is far more likely a time in another unit, as `date +%s` prints it.
pub fn check_milliseconds(number: i64) -> Result<i64, String> {
    match as_recent_time(number) {
        Some((unit, millis)) if millis != number => {
            Err(format!("{number} looks like a time in {unit}; specify it in milliseconds, as {millis}"))
        }
        _ => Ok(number),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_recent_time_in_another_unit_is_refused() {
        for accepted in [0, 5_000, 999_999_999, 1_769_860_800_000, i64::MAX] {
            assert_eq!(check_milliseconds(accepted), Ok(accepted));
        }
        for refused in [1_769_860_800, 1_769_860_800_000_000, 1_769_860_800_000_000_000] {
            assert!(check_milliseconds(refused).unwrap_err().ends_with("as 1769860800000"), "{refused}");
        }
    }
}
