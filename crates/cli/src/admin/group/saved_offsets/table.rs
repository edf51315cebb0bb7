//! Offsets in columns: the CSV of `kafka-consumer-groups --export`, rpk's lines, or a spreadsheet with a heading.
//!
//! The first row decides the layout, and every other row must have it. The result resets a group, so an error is safer
//! than a guess.

use super::{Entry, SavedOffset, whole_number};
use csv::{ReaderBuilder, StringRecord};

/// Only rpk separates with a space, and it writes no heading.
const SEPARATORS: [u8; 4] = *b",;\t ";
const OFFSET_HEADINGS: [&str; 6] =
    ["offset", "new-offset", "committed", "committed-offset", "current-offset", "start"];

/// The position of each field in a row.
struct Columns {
    group: Option<usize>,
    topic: usize,
    partition: usize,
    offset: usize,
    metadata: Option<usize>,
    count: usize,
}

impl Columns {
    fn of_heading(heading: &StringRecord) -> Result<Columns, String> {
        let find = |wanted: &[&str]| {
            let is_wanted =
                |name: &str| wanted.contains(&&*name.trim().to_lowercase().replace(['_', ' '], "-"));
            match Vec::from_iter((0..heading.len()).filter(|index| is_wanted(&heading[*index])))[..] {
                [] => Ok(None),
                [index] => Ok(Some(index)),
                [one, other, ..] => {
                    Err(format!("it has both {:?} and {:?}; remove one", &heading[one], &heading[other]))
                }
            }
        };
        let require =
            |wanted: &[&str]| find(wanted)?.ok_or_else(|| format!("it has no column {:?}", wanted[0]));
        Ok(Columns {
            group: find(&["group"])?,
            topic: require(&["topic"])?,
            partition: require(&["partition"])?,
            offset: require(&OFFSET_HEADINGS)?,
            metadata: find(&["metadata"])?,
            count: heading.len(),
        })
    }

    /// When Kafka exports several groups, the group is the first column.
    fn by_position(count: usize) -> Columns {
        let topic = count - 3;
        let group = topic.checked_sub(1);
        Columns { group, topic, partition: topic + 1, offset: topic + 2, metadata: None, count }
    }

    fn entry(&self, row: &StringRecord) -> Result<Entry, String> {
        if row.len() != self.count {
            return Err(format!("has {} fields instead of {}", row.len(), self.count));
        }
        let partition = whole_number("partition", row[self.partition].trim())?;
        let offset = match row[self.offset].trim() {
            "" if self.metadata.is_some() => None,
            offset => Some(whole_number("offset", offset)?),
        };
        let saved = SavedOffset { offset, metadata: self.metadata.map(|index| row[index].to_owned()) };
        Ok(Entry { topic: row[self.topic].trim().to_owned(), partition, saved })
    }
}

pub(super) fn entries(text: &str, group: &str) -> Result<Vec<Entry>, String> {
    // The reader would put all later rows into the field.
    if !text.matches('"').count().is_multiple_of(2) {
        return Err("it has a quote that is never closed".to_owned());
    }
    let (columns, rows) = layout(text)?;
    let mut entries = Vec::new();
    for row in &rows {
        let line = row.position().map_or(0, csv::Position::line);
        let entry = columns.entry(row).map_err(|why| format!("line {line} {why}"))?;
        if columns.group.is_none_or(|index| row[index].trim() == group) {
            entries.push(entry);
        }
    }
    match (entries.is_empty(), rows.is_empty()) {
        (true, true) => Err("it contains no offsets".to_owned()),
        (true, false) => Err(format!("it only contains offsets for groups other than {group:?}")),
        (false, _) => Ok(entries),
    }
}

/// The columns, and the rows below the heading.
fn layout(text: &str) -> Result<(Columns, Vec<StringRecord>), String> {
    for separator in SEPARATORS {
        let reader = ReaderBuilder::new()
            .has_headers(false)
            .flexible(true)
            .delimiter(separator)
            .from_reader(text.as_bytes());
        let mut rows =
            reader.into_records().collect::<Result<Vec<_>, _>>().map_err(|error| error.to_string())?;
        // A spreadsheet saves its empty rows as separators.
        rows.retain(|row| row.iter().any(|field| !field.trim().is_empty()));
        let Some(first) = rows.first() else { return Err("it contains no offsets".to_owned()) };
        let is_number = |index: usize| first[index].trim().parse::<f64>().is_ok();
        if matches!(first.len(), 3 | 4) && is_number(first.len() - 2) {
            return Ok((Columns::by_position(first.len()), rows));
        }
        if separator != b' ' && first.iter().any(|name| name.trim().eq_ignore_ascii_case("partition")) {
            return Ok((Columns::of_heading(&rows.remove(0))?, rows));
        }
    }
    Err("its first line is neither JSON, a heading nor TOPIC,PARTITION,OFFSET".to_owned())
}
