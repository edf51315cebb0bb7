//! The values of `share.auto.offset.reset`.

use ottla_types::Millis;

/// Where a share group starts in a partition for which it has no start offset (G-128).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OffsetReset {
    /// At the high watermark.
    Latest,
    /// At the start of the log.
    Earliest,
    /// At the first record that is at most this old.
    ByDuration(Millis),
}

impl OffsetReset {
    pub(super) fn parse(text: &str) -> Option<OffsetReset> {
        match text {
            "latest" => Some(OffsetReset::Latest),
            "earliest" => Some(OffsetReset::Earliest),
            _ => duration(&text.strip_prefix("by_duration:")?.to_ascii_uppercase())
                .map(OffsetReset::ByDuration),
        }
    }
}

/// A duration of the form `PnDTnHnMn.nS`, in which each part is optional.
fn duration(text: &str) -> Option<Millis> {
    let text = text.strip_prefix('P').filter(|rest| !rest.is_empty() && !rest.ends_with('T'))?;
    let (days, time) = text.split_once('T').unwrap_or((text, ""));
    let seconds = sum(days, &[('D', 86_400.0)])? + sum(time, &[('H', 3600.0), ('M', 60.0), ('S', 1.0)])?;
    Some(Millis((seconds * 1000.0) as i64))
}

/// The seconds of numbers with units, which come in the given order.
fn sum(mut text: &str, units: &[(char, f64)]) -> Option<f64> {
    let mut total = 0.0;
    for &(unit, seconds) in units {
        let Some((number, rest)) = text.split_once(unit) else { continue };
        let is_plain = number.chars().all(|c| c.is_ascii_digit() || (c == '.' && unit == 'S'));
        total += seconds * number.parse::<f64>().ok().filter(|_| is_plain)?;
        text = rest;
    }
    text.is_empty().then_some(total)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_have_days_hours_minutes_and_seconds() {
        assert_eq!(duration("P1DT1H1M1.5S"), Some(Millis(90_061_500)));
        assert_eq!(OffsetReset::parse("by_duration:pt2m"), Some(OffsetReset::ByDuration(Millis(120_000))));
        for wrong in ["", "P", "PT", "P1M", "PT-1S", "PT1S1M", "PT1.5H", "PT1E3S", "1H"] {
            assert_eq!(duration(wrong), None, "{wrong}");
        }
    }
}
