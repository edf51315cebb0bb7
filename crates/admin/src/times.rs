//! Times as users write them. One that would silently mean something else is refused.

use jiff::civil::{Date, DateTime};
use jiff::tz::TimeZone;
use jiff::{Span, Timestamp};
use std::ops::Range;

/// What [`parse_time_at`] accepts, as the end of a sentence.
pub const TIME_FORMS: &str =
    "a time in 1970 or later, such as now, -15m, -7d, 2026-01-31T12:00Z or @MILLISECONDS";
/// The years 2001 to 2099, in seconds since 1970.
const RECENT_SECONDS: Range<i64> = 1_000_000_000..4_102_444_800;
/// A number without `@` counts as milliseconds only in the years 1990 to 2099. `202701041030` would be in 1976.
const PLAUSIBLE_MILLIS: Range<i64> = 631_152_000_000..RECENT_SECONDS.end * 1000;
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

/// As [`parse_time_at`], for a field that takes no offsets, so that milliseconds need no `@`.
///
/// # Errors
/// Those of [`parse_time_at`], or it is a number that is more likely something else, such as `20270104` or `1030`.
pub fn parse_time_field(text: &str, now: Timestamp) -> Result<i64, String> {
    match text.parse::<i64>() {
        Ok(millis) if millis == 0 || PLAUSIBLE_MILLIS.contains(&millis) => Ok(millis),
        Ok(number) => Err(match (as_recent_date(number), check_milliseconds(number)) {
            (Some(date), _) => format!("write the date as {date}"),
            (None, Err(other_unit)) => other_unit,
            (None, Ok(_)) => format!("expected {TIME_FORMS}"),
        }),
        Err(_) => parse_time_at(text, now),
    }
}

/// The last millisecond of a range that ends with this field. A date includes its day.
///
/// # Errors
/// Those of [`parse_time_field`].
pub fn parse_end_field(text: &str, now: Timestamp) -> Result<i64, String> {
    match date_alone(text) {
        Some(date) => parse_time_field(&format!("{date}T23:59:59.999"), now),
        None => parse_time_field(text, now),
    }
}

/// The date, if the text is in the form `2026-01-31`.
pub fn date_alone(text: &str) -> Option<Date> {
    text.parse::<Date>().ok().filter(|date| date.to_string() == text)
}

/// The date, if the number is one of this century in the form `20260131`.
pub fn as_recent_date(number: i64) -> Option<Date> {
    (20_000_101..21_000_101).contains(&number).then(|| number.to_string().parse().ok())?
}

/// The date and time, if the text names no zone.
pub fn without_zone(text: &str) -> Option<DateTime> {
    // The parser of civil times ignores an offset and the name of a zone.
    let has_zone = text.parse::<Timestamp>().is_ok() || text.contains('[');
    text.parse().ok().filter(|_| !has_zone)
}

/// As [`parse_time_at`], for any time, even one before 1970.
fn time_at(text: &str, now: Timestamp) -> Option<i64> {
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
    fn a_number_in_a_field_is_a_time_only_if_that_is_plausible() {
        let parse = |text| parse_time_field(text, Timestamp::UNIX_EPOCH);
        assert_eq!(["0", "1799058600000", "@1030"].map(parse), [Ok(0), Ok(1_799_058_600_000), Ok(1030)]);
        assert_eq!(parse("20270104"), Err("write the date as 2027-01-04".to_owned()));
        for mistake in ["1030", "2027", "202701041030", "20270104103000", "1799058600", "-1"] {
            assert!(parse(mistake).is_err(), "{mistake}");
        }
    }

    #[test]
    fn an_end_date_includes_its_day() {
        let parse = |text| parse_end_field(text, Timestamp::UNIX_EPOCH);
        assert_eq!(["1970-01-01", "1970-01-01 00:00"].map(parse), [Ok(86_399_999), Ok(0)]);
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
