//! Times as users write them. One that would silently mean something else is refused.

use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use jiff::{Span, Timestamp};
use std::ops::Range;

/// What [`parse_time_at`] accepts, as the end of a sentence.
pub const TIME_FORMS: &str =
    "a time in 1970 or later, such as now, -15m, -7d, 2026-01-31T12:00Z or @MILLISECONDS";
/// The years 2001 to 2099, in seconds since 1970.
const RECENT_SECONDS: Range<i64> = 1_000_000_000..4_102_444_800;
const UNITS: [(&str, i64); 4] =
    [("seconds", 1), ("milliseconds", 1_000), ("microseconds", 1_000_000), ("nanoseconds", 1_000_000_000)];

/// Parses a time into milliseconds since 1970. Without a zone, it is in UTC.
///
/// # Errors
/// The text has none of [`TIME_FORMS`], or is a number in another unit.
pub fn parse_time_at(text: &str, now: Timestamp) -> Result<i64, String> {
    let millis = time_at(text, now).filter(|millis| *millis >= 0);
    let millis = millis.ok_or_else(|| format!("expected {TIME_FORMS}"))?;
    if text.starts_with('@') { check_milliseconds(millis) } else { Ok(millis) }
}

/// The date and time, if the text names no zone.
pub fn without_zone(text: &str) -> Option<DateTime> {
    // The parser of civil times ignores an offset and the name of a zone.
    let has_zone = text.parse::<Timestamp>().is_ok() || text.contains('[');
    text.parse().ok().filter(|_| !has_zone)
}

/// As [`parse_time_at`], for any time, even one before 1970.
pub fn time_at(text: &str, now: Timestamp) -> Option<i64> {
    if let Some(usual) = usual_spelling(text) {
        return time_at(&usual, now);
    }
    let time = if let Some(millis) = text.strip_prefix('@') {
        return millis.parse().ok();
    } else if text == "now" {
        now
    } else if text.starts_with('-') {
        now.to_zoned_datetime(TimeZone::UTC).checked_add(text.parse::<Span>().ok()?).ok()?.timestamp()
    } else if let Ok(time) = text.parse() {
        time
    } else {
        without_zone(text)?.to_zoned_datetime(TimeZone::UTC).ok()?.timestamp()
    };
    Some(time.as_millisecond())
}

/// Rewrites the forms that `date`, `git log` and people use: `2 hours ago`, `… 12:00 UTC` and `… 12:00 +0100`.
fn usual_spelling(text: &str) -> Option<String> {
    let (first, last) = text.rsplit_once(' ')?;
    match last {
        "ago" if !first.starts_with('-') => Some(format!("-{first}")),
        "UTC" | "GMT" | "Z" => Some(format!("{first}Z")),
        _ if last.starts_with(['+', '-']) && first.contains(':') => Some(format!("{first}{last}")),
        _ => None,
    }
}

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
    fn times_are_absolute_or_before_now() {
        const DAY: i64 = 86_400_000;
        let now = Timestamp::from_millisecond(10 * DAY).unwrap();
        for (text, millis) in [
            ("now", 10 * DAY),
            ("-7d", 3 * DAY),
            ("-1m30s", 10 * DAY - 90_000),
            ("@5", 5),
            ("1970-01-02", DAY),
            ("1970-01-02T00:01Z", DAY + 60_000),
            ("1970-01-02 00:00:01.5", DAY + 1_500),
            ("1970-01-02T02:00+02:00", DAY),
            ("1970-01-02 00:01:00 UTC", DAY + 60_000),
            ("1970-01-02 02:00:00 +0200", DAY),
            ("2 seconds ago", 10 * DAY - 2_000),
            ("3 days ago", 7 * DAY),
        ] {
            assert_eq!(time_at(text, now), Some(millis), "{text}");
        }
    }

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
