//! Positions in a partition and times, as all commands accept them, and their translation to offsets.

use crate::failure::Failure;
use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use ottla_admin::times::{
    TIME_FORMS, as_recent_date, as_recent_time, date_alone, parse_time_at, without_zone,
};
use ottla_client::{Client, Isolation, Start, TopicPartition, all_ok};
use std::collections::BTreeMap;
use std::str::FromStr;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Position {
    /// The beginning, the end or a time: the broker looks it up.
    Query(Start),
    Offset(i64),
    /// This many offsets before the end, but not before the beginning.
    BeforeEnd(u64),
}

/// A position in one partition, and the bounds of that partition.
#[derive(Clone, Copy)]
pub(crate) struct PartitionOffset {
    /// An offset that the user gave may be outside of the bounds.
    pub(crate) offset: i64,
    pub(crate) earliest: i64,
    pub(crate) end: i64,
}

pub(crate) type PartitionOffsets = BTreeMap<TopicPartition, PartitionOffset>;

impl PartitionOffset {
    pub(crate) fn clamped(self) -> i64 {
        self.offset.min(self.end).max(self.earliest)
    }
}

impl FromStr for Position {
    type Err = String;

    fn from_str(text: &str) -> Result<Position, String> {
        match (text, text.parse::<i64>()) {
            ("beginning" | "earliest" | "start", _) => Ok(Position::Query(Start::Earliest)),
            ("end" | "latest", _) => Ok(Position::END),
            (_, Ok(number)) if text.starts_with('-') => Ok(Position::BeforeEnd(number.unsigned_abs())),
            // `+5` reads as a shift, so it must not mean offset 5.
            (_, Ok(offset)) if !text.starts_with('+') => Ok(Position::Offset(offset)),
            _ if text.starts_with('@') || without_zone(text).is_some() => {
                parse_time(text).map(|time| Position::Query(Start::Time(time)))
            }
            _ => parse_time(text).map(|time| Position::Query(Start::Time(time))).map_err(|_| {
                format!(
                    "expected beginning, end, an offset, -N for N offsets before the end, or {TIME_FORMS}"
                )
            }),
        }
    }
}

impl Position {
    pub(crate) const END: Position = Position::Query(Start::Latest);

    /// This position in each of the partitions, sorted. A time after the last record is the end.
    pub(crate) async fn resolve(
        self,
        client: &Client,
        partitions: &[TopicPartition],
        isolation: Isolation,
    ) -> Result<PartitionOffsets, Failure> {
        let query = async |start| all_ok(client.offsets(partitions, start, isolation).await);
        let by_time = match self {
            Position::Query(time @ Start::Time(_)) => query(time).await?,
            _ => BTreeMap::new(),
        };
        let beginnings = query(Start::Earliest).await?;
        let ends = query(Start::Latest).await?;
        self.check_is_no_time(&ends)?;
        let resolve = |(at, end): (TopicPartition, i64)| {
            let earliest = beginnings[&at];
            let offset = match self {
                Position::Query(Start::Earliest) => earliest,
                Position::Query(Start::Latest) => end,
                Position::Query(Start::Time(_)) => by_time[&at],
                Position::Offset(offset) => offset,
                Position::BeforeEnd(count) => end.saturating_sub_unsigned(count).max(earliest),
            };
            (at, PartitionOffset { offset, earliest, end })
        };
        Ok(ends.into_iter().map(resolve).collect())
    }

    /// rpk takes a large number for a time. As an offset, it would skip to the end.
    fn check_is_no_time(self, ends: &BTreeMap<TopicPartition, i64>) -> Result<(), Failure> {
        let Position::Offset(offset) = self else { return Ok(()) };
        let (kind, time) = match (as_recent_date(offset), as_recent_time(offset)) {
            (Some(date), _) => ("a date".to_owned(), format!("{date}T00:00Z")),
            (None, Some((unit, millis))) => (format!("a time in {unit}"), format!("@{millis}")),
            (None, None) => return Ok(()),
        };
        let ends = Vec::from_iter(ends);
        let mut topics = ends.chunk_by(|(a, _), (b, _)| a.topic == b.topic);
        let Some(passed) = topics.find(|ends| ends.iter().all(|(_, end)| offset > **end)) else {
            return Ok(());
        };
        let topic = &passed[0].0.topic;
        Err(Failure::usage(format!(
            "offset {offset} is past the end of topic {topic:?} and looks like {kind}"
        ))
        .remedy(format!("Write that time as {time}.")))
    }
}

/// Parses a time into milliseconds since the Unix epoch. It needs a zone, unless local time is UTC.
pub(crate) fn parse_time(text: &str) -> Result<i64, String> {
    if let Some(time) = without_zone(text) {
        check_is_unambiguous(time)?;
    }
    parse_time_at(text, Timestamp::now())
}

/// Parses the position at which a range ends. A date alone could include its day or exclude it.
pub(crate) fn parse_end(text: &str) -> Result<Position, String> {
    let Some(date) = date_alone(text) else { return text.parse() };
    let next = date.tomorrow().map_err(|error| error.to_string())?;
    Err(format!(
        "the date has no time; write {date}T00:00Z to stop before that day, or {next}T00:00Z to include it"
    ))
}

/// Users read local time off their clocks and UTC off Ottla's output, so either may be meant.
fn check_is_unambiguous(time: DateTime) -> Result<(), String> {
    let in_local_time = match TimeZone::try_system() {
        Ok(zone) => match time.to_zoned_datetime(zone).map(|local| local.offset()) {
            Ok(offset) if !offset.is_zero() => format!("{time}{offset}"),
            _ => return Ok(()),
        },
        // TZ names a zone whose rules are not installed, as in the container image.
        Err(_) if std::env::var_os("TZ").is_some_and(|name| !name.is_empty()) => "add its offset".to_owned(),
        Err(_) => return Ok(()),
    };
    Err(format!("the time has no zone; write {time}Z for UTC, or {in_local_time} for local time"))
}

pub(crate) fn now_ms() -> i64 {
    Timestamp::now().as_millisecond()
}

/// A record's timestamp as in RFC 3339; the number itself if it is not a time.
pub(crate) fn time_text(millis: i64) -> String {
    match Timestamp::from_millisecond(millis) {
        Ok(time) if millis >= 0 => format!("{time:.3}"),
        _ => millis.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ambiguous_and_impossible_positions_are_refused() {
        for wrong in [
            "",
            "middle",
            "+5",
            "15m",
            "@-1",
            "@1769860800",
            "1969-12-31",
            "2026-02-30",
            "-19000y",
            "2026-01-01T00:00[Asia/Tokyo]",
        ] {
            assert!(wrong.parse::<Position>().is_err(), "{wrong}");
        }
        assert_eq!("-0".parse(), Ok(Position::BeforeEnd(0)));
        assert!(parse_end("2027-01-03").unwrap_err().contains("2027-01-04T00:00Z to include it"));
        assert_eq!(parse_end("20270103"), Ok(Position::Offset(20_270_103)));
    }
}
