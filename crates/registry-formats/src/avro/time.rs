//! Dates and times as text, in the forms of RFC 3339.

use jiff::SignedDuration;
use jiff::civil::DateTime;

const EPOCH: DateTime = DateTime::constant(1970, 1, 1, 0, 0, 0, 0);
const NANOS_PER_SECOND: i128 = 1_000_000_000;
const NANOS_PER_DAY: i128 = 86_400 * NANOS_PER_SECOND;

/// What a number of a logical type counts. `digits` are those after the second: 3, 6 or 9.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TimeType {
    Date,
    Time { digits: u8 },
    Timestamp { digits: u8 },
    LocalTimestamp { digits: u8 },
}

impl TimeType {
    fn digits(self) -> u8 {
        match self {
            TimeType::Date => 0,
            TimeType::Time { digits }
            | TimeType::Timestamp { digits }
            | TimeType::LocalTimestamp { digits } => digits,
        }
    }

    fn unit_nanos(self) -> i128 {
        if self == TimeType::Date { NANOS_PER_DAY } else { 10i128.pow(9 - u32::from(self.digits())) }
    }

    /// None if RFC 3339 has no form for the number. All texts of a type have one length, so they sort by time.
    pub(super) fn format(self, number: i64) -> Option<String> {
        let nanos = i128::from(number) * self.unit_nanos();
        let seconds = i64::try_from(nanos / NANOS_PER_SECOND).ok()?;
        let since_epoch = SignedDuration::new(seconds, (nanos % NANOS_PER_SECOND) as i32);
        let time = EPOCH.checked_add(since_epoch).ok().filter(|time| time.year() >= 0)?;
        let digits = usize::from(self.digits());
        match self {
            TimeType::Date => Some(time.date().to_string()),
            TimeType::Time { .. } => {
                (0..NANOS_PER_DAY).contains(&nanos).then(|| format!("{:.digits$}", time.time()))
            }
            TimeType::Timestamp { .. } => Some(format!("{time:.digits$}Z")),
            TimeType::LocalTimestamp { .. } => Some(format!("{time:.digits$}")),
        }
    }

    /// None if the text has another form, or is more precise than the type.
    pub(super) fn parse(self, text: &str) -> Option<i64> {
        let nanos = match self {
            TimeType::Date => local_nanos(text, "00:00")?,
            TimeType::Time { .. } => local_nanos("1970-01-01", text)?,
            TimeType::LocalTimestamp { .. } => {
                let (date, time) = text.split_once(['T', 't', ' '])?;
                local_nanos(date, time)?
            }
            TimeType::Timestamp { .. } => {
                let (date, rest) = text.split_once(['T', 't', ' '])?;
                let (time, offset) = rest.split_at(rest.find(['Z', 'z', '+', '-'])?);
                local_nanos(date, time)? - offset_nanos(offset)?
            }
        };
        (nanos % self.unit_nanos() == 0).then(|| i64::try_from(nanos / self.unit_nanos()).ok())?
    }

    pub(super) fn example(self) -> String {
        let nanos =
            if matches!(self, TimeType::Time { .. }) { 45_000 } else { 1_769_862_600 } * NANOS_PER_SECOND;
        self.format((nanos / self.unit_nanos()) as i64).unwrap_or_default()
    }
}

/// jiff would also take, and ignore, an offset or a time zone.
fn local_nanos(date: &str, time: &str) -> Option<i128> {
    let is_plain = time.contains(':') && time.bytes().all(|byte| b"0123456789:.".contains(&byte));
    // It would also turn a leap second into the second before.
    if date.len() != "1970-01-01".len() || !is_plain || time.contains(":60") {
        return None;
    }
    let time: DateTime = format!("{date}T{time}").parse().ok()?;
    Some(time.duration_since(EPOCH).as_nanos())
}

fn offset_nanos(offset: &str) -> Option<i128> {
    match offset.split_at_checked(1)? {
        ("Z" | "z", "") => Some(0),
        ("+", amount) => local_nanos("1970-01-01", amount),
        ("-", amount) => local_nanos("1970-01-01", amount).map(|nanos| -nanos),
        _ => None,
    }
}
