//! Durations and sizes as users write them. The protocol takes plain numbers only, so units are converted before.

use bytesize::ByteSize;
use jiff::{SignedDuration, Span, SpanRelativeTo};

const SECOND_MS: i64 = 1000;
const MINUTE_MS: i64 = 60 * SECOND_MS;
const HOUR_MS: i64 = 60 * MINUTE_MS;
const DAY_MS: i64 = 24 * HOUR_MS;
/// A duration has no calendar, so its months and years have their average lengths of 30.44 and 365.25 days.
const MONTH_SECONDS: i64 = 2_630_016;
const YEAR_SECONDS: i64 = 31_557_600;

/// The endings of the keys for durations, with their units.
const DURATION_KEYS: [(&str, i64); 4] =
    [(".ms", 1), (".seconds", SECOND_MS), (".minutes", MINUTE_MS), (".hours", HOUR_MS)];
const SIZE_KEYS: [&str; 3] = [".bytes", ".buffer.size", ".receive.size"];
const UNIT_NAMES: [(&str, i64); 5] =
    [("day", DAY_MS), ("hour", HOUR_MS), ("minute", MINUTE_MS), ("second", SECOND_MS), ("millisecond", 1)];

/// Parses a duration such as `90s` or `1d 12h` into milliseconds.
///
/// # Errors
/// It has no unit or an unknown one, is negative, or is no whole number of milliseconds.
pub fn parse_duration_ms(text: &str) -> Result<i64, String> {
    let parse = || {
        let span = text.trim().parse::<Span>().ok().filter(|span| !span.is_negative())?;
        let long = i64::from(span.get_years()) * YEAR_SECONDS + i64::from(span.get_months()) * MONTH_SECONDS;
        let short = span.years(0).months(0).to_duration(SpanRelativeTo::days_are_24_hours()).ok()?;
        let total = short.checked_add(SignedDuration::from_secs(long))?;
        i64::try_from(total.as_millis()).ok().filter(|_| total.subsec_nanos() % 1_000_000 == 0)
    };
    parse().ok_or_else(|| "expected a duration with a unit, such as 500ms, 30s, 15m or 7d".to_owned())
}

/// Parses a rate such as `50MB/s` or `10MiB` into bytes per second.
///
/// # Errors
/// It is no size.
pub fn parse_byte_rate(text: &str) -> Result<u64, String> {
    parse_size(text.trim().trim_end_matches("/s"))
        .ok_or_else(|| "expected bytes per second, such as 50MB or 10MiB/s".to_owned())
}

fn parse_size(text: &str) -> Option<u64> {
    text.parse::<ByteSize>().ok().map(|size| size.as_u64())
}

/// Converts a value such as `7d` or `1GiB` to a number in the unit that the name of its key ends with. Any other value
/// stays as it is, also a duration that is no whole number of that unit.
pub fn without_unit(name: &str, value: &str) -> String {
    let text = value.trim();
    let number = match unit_ms(name) {
        Some(unit) => {
            parse_duration_ms(text).ok().filter(|ms| ms % unit == 0).map(|ms| (ms / unit).to_string())
        }
        None if is_size(name) && text.ends_with(char::is_alphabetic) => {
            parse_size(text).map(|bytes| bytes.to_string())
        }
        None => None,
    };
    number.unwrap_or_else(|| value.to_owned())
}

/// The value of a key for a duration or a size in words, such as `1 day 12 hours`. None for any other key, and for
/// the negative numbers that stand for "unlimited".
pub fn in_words(name: &str, value: &str) -> Option<String> {
    let number = value.trim().parse::<i64>().ok().filter(|number| *number >= 0)?;
    match unit_ms(name) {
        Some(unit) => number.checked_mul(unit).map(duration_in_words),
        None => is_size(name).then(|| ByteSize(number.unsigned_abs()).to_string()),
    }
}

fn duration_in_words(mut millis: i64) -> String {
    let mut words = Vec::new();
    for (name, unit) in UNIT_NAMES {
        let count = millis / unit;
        millis %= unit;
        if count > 0 || (unit == 1 && words.is_empty()) {
            words.push(format!("{count} {name}{}", if count == 1 { "" } else { "s" }));
        }
    }
    words.join(" ")
}

fn unit_ms(name: &str) -> Option<i64> {
    DURATION_KEYS.iter().find(|(ending, _)| name.ends_with(ending)).map(|(_, unit)| *unit)
}

fn is_size(name: &str) -> bool {
    SIZE_KEYS.iter().any(|ending| name.ends_with(ending))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_is_converted_to_the_unit_of_its_key() {
        for (name, value, converted) in [
            ("retention.ms", "7d", "604800000"),
            ("retention.ms", "1m", "60000"),
            ("retention.ms", "1s500ms", "1500"),
            ("retention.ms", "2 weeks", "1209600000"),
            ("retention.ms", "1month", "2630016000"),
            ("retention.ms", "1y", "31557600000"),
            ("log.retention.hours", "2d 1h", "49"),
            ("retention.bytes", "1GiB", "1073741824"),
        ] {
            assert_eq!(without_unit(name, value), converted, "{value}");
        }
    }

    #[test]
    fn a_value_without_one_exact_reading_is_left_for_the_broker_to_judge() {
        // `1M` may be a minute, a month or a million.
        for value in ["1M", "7", "-1", "-7d", "7d ago", "500us", "1,5", "soon"] {
            assert_eq!(without_unit("retention.ms", value), value);
        }
        assert_eq!(without_unit("log.retention.hours", "90min"), "90min");
        assert_eq!(without_unit("retention.bytes", "-1"), "-1");
    }

    #[test]
    fn durations_and_sizes_are_put_into_words() {
        let words = |name, value| in_words(name, value).unwrap_or_default();
        assert_eq!(words("retention.ms", "7"), "7 milliseconds");
        assert_eq!(words("retention.ms", "0"), "0 milliseconds");
        assert_eq!(words("log.retention.hours", "25"), "1 day 1 hour");
        assert_eq!(words("retention.bytes", "1536"), "1.5 KiB");
        assert_eq!([words("retention.ms", "-1"), words("min.insync.replicas", "2")], ["", ""]);
    }
}
