//! Compares the values of topic settings.

use ottla_core::config::list_items;

/// The settings with which a smaller number removes records sooner, each with whether -1 means no limit.
const LIFETIMES: [(&str, bool); 4] = [
    ("retention.ms", true),
    ("retention.bytes", true),
    ("delete.retention.ms", false),
    ("min.compaction.lag.ms", false),
];

/// Brokers report a value in their own spelling, as in `0.5` for `0.50`, or a list without its blanks.
pub(super) fn are_equal(one: &str, other: &str) -> bool {
    let [one, other] = [one, other].map(|text| Vec::from_iter(list_items(text)));
    let is_same = |(one, other): (&&str, &&str)| match (one.parse::<i64>(), other.parse::<i64>()) {
        (Ok(one), Ok(other)) => one == other,
        _ => one.eq_ignore_ascii_case(other) || one.parse::<f64>().is_ok_and(|one| other.parse() == Ok(one)),
    };
    one.len() == other.len() && one.iter().zip(&other).all(is_same)
}

/// What a topic can lose if the value in effect is replaced. None stands for the broker's default, which is unknown.
pub(super) fn danger(key: &str, old: Option<&str>, new: Option<&str>) -> Option<&'static str> {
    if key == "cleanup.policy" {
        let was_in_effect =
            |policy: &str| list_items(old.unwrap_or_default()).any(|old| old.eq_ignore_ascii_case(policy));
        let is_safe = new.is_some_and(|new| list_items(new).all(was_in_effect));
        return (!is_safe).then_some("can delete records");
    }
    let (_, has_unlimited) = LIFETIMES.iter().find(|(name, _)| *name == key)?;
    let length = |value: Option<&str>| {
        let number: i64 = value?.trim().parse().ok()?;
        Some(if number < 0 && *has_unlimited { i64::MAX } else { number })
    };
    let is_safe = length(old).zip(length(new)).is_some_and(|(old, new)| new >= old);
    (!is_safe).then_some("can delete records")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_compared_by_their_meaning() {
        for (one, other) in
            [("0.50", "0.5"), ("compact, delete", "compact,delete"), ("True", "true"), ("+7", "7")]
        {
            assert!(are_equal(one, other), "{one}");
        }
        for (one, other) in
            [("9223372036854775807", "9223372036854775806"), ("compact", "compact,delete"), ("", "a")]
        {
            assert!(!are_equal(one, other), "{one}");
        }
    }

    #[test]
    fn whatever_removes_records_sooner_is_dangerous() {
        for (key, old, new, is_dangerous) in [
            ("retention.ms", "1000", Some("999"), true),
            ("retention.ms", "1000", Some("1000"), false),
            ("retention.ms", "1000", Some("-1"), false),
            ("retention.ms", "1000", None, true),
            ("retention.bytes", "-1", Some("1000000000000"), true),
            ("min.compaction.lag.ms", "5", Some("0"), true),
            ("cleanup.policy", "compact", Some("compact,delete"), true),
            ("cleanup.policy", "delete", Some("compact"), true),
            ("cleanup.policy", "compact,delete", Some("compact"), false),
            ("cleanup.policy", "compact", None, true),
            ("segment.ms", "1000", Some("1"), false),
        ] {
            assert_eq!(danger(key, Some(old), new).is_some(), is_dangerous, "{key}: {old} to {new:?}");
        }
    }
}
