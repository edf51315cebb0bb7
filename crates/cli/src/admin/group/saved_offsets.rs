//! Reads a file of offsets: the JSON of `ottla group offsets`, or a table.

mod table;

use crate::arguments::bounded;
use crate::failure::Failure;
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::Path;

/// A group's saved offset and metadata for one partition.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct SavedOffset {
    /// None if nothing is committed.
    pub(super) offset: Option<i64>,
    /// None if the file has no such field.
    pub(super) metadata: Option<String>,
}

/// By topic and partition.
pub(super) type SavedOffsets = BTreeMap<String, BTreeMap<i32, SavedOffset>>;

struct Entry {
    topic: String,
    partition: i32,
    saved: SavedOffset,
}

pub(super) fn read(path: &Path, group: &str) -> Result<SavedOffsets, Failure> {
    let name = path.display().to_string();
    let bytes = bounded::read_file(path, bounded::SMALL_FILE_MIB)
        .map_err(|error| Failure::new(format!("{name}: {error}")))?;
    let text = ottla_text::decode(&name, &bytes).map_err(|error| Failure::new(error.to_string()))?;
    parse(&text, group).map_err(|why| {
        Failure::new(format!("{name}: {why}")).remedy(
            "Provide the output of `ottla group offsets GROUP -o json`, or lines of TOPIC,PARTITION,OFFSET.",
        )
    })
}

fn parse(text: &str, group: &str) -> Result<SavedOffsets, String> {
    let entries = if text.trim_start().starts_with(['[', '{']) {
        from_json(text)?
    } else {
        table::entries(text, group)?
    };
    let mut offsets = SavedOffsets::new();
    for Entry { topic, partition, saved } in entries {
        let earlier = offsets.entry(topic.clone()).or_default().insert(partition, saved.clone());
        if earlier.is_some_and(|earlier| earlier != saved) {
            return Err(format!("it contains two different offsets for {topic}[{partition}]"));
        }
    }
    Ok(offsets)
}

fn from_json(text: &str) -> Result<Vec<Entry>, String> {
    let document: Value = serde_json::from_str(text).map_err(|error| error.to_string())?;
    // `ottla group describe` nests the list in an `offsets` field.
    let rows =
        document.get("offsets").unwrap_or(&document).as_array().ok_or("it is not a list of offsets")?;
    let entry = |row: &Value| {
        let offset = row.get("committed").or(row.get("start"));
        let (Some(topic), Some(partition), Some(offset)) =
            (row["topic"].as_str(), row.get("partition"), offset)
        else {
            return Err("needs the fields topic, partition and committed".to_owned());
        };
        let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        let offset = if offset.is_null() { None } else { Some(whole_number("offset", &text(offset))?) };
        let metadata = row["metadata"].as_str().map(str::to_owned);
        let partition = whole_number("partition", &text(partition))?;
        Ok(Entry { topic: topic.to_owned(), partition, saved: SavedOffset { offset, metadata } })
    };
    (1..).zip(rows).map(|(number, row)| entry(row).map_err(|why| format!("entry {number} {why}"))).collect()
}

/// Spreadsheets and pandas write 9 as `9.0`, which is exact only below 2^53.
fn whole_number<T: TryFrom<i64>>(name: &str, text: &str) -> Result<T, String> {
    let of_float = || text.strip_suffix(".0")?.parse().ok().filter(|number| *number < 1 << 53);
    let number: Option<i64> = text.parse().ok().or_else(of_float).filter(|number| *number >= 0);
    number
        .and_then(|number| number.try_into().ok())
        .ok_or_else(|| format!("has the {name} {text:?}, which is not a non-negative integer"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn json_and_csv_give_the_same_offsets() {
        let expected = parse(r#"[{"topic":"t","partition":1,"committed":9}]"#, "g,1").unwrap();
        assert_eq!(expected["t"][&1].offset, Some(9));
        for text in [
            r#"{"offsets":[{"topic":"t","partition":"1","committed":9.0}]}"#,
            "t,1,9\r\n\r\n",
            "topic,partition,offset,note\nt,1,9,\"stuck, again\"",
            "Offset;Topic;Partition\n9;t;1\n;;",
            "t\t1\t9",
            "t 1 9",
            "\"g,1\",t,1,9",
            "topic,partition,offset\n\"t\", 1, 9\n",
            "other,t,1,5\n\"g,1\",t,1,9\n",
        ] {
            assert_eq!(parse(text, "g,1").as_ref(), Ok(&expected), "{text}");
        }
    }

    #[test]
    fn a_metadata_column_is_restored_as_it_is() {
        let saved =
            parse("topic,partition,committed,metadata\nt,1,9,\" a,\"\"b\"\"\nc\"\nt,2,,", "g").unwrap();
        assert_eq!(saved["t"][&1].metadata.as_deref(), Some(" a,\"b\"\nc"));
        assert_eq!(saved["t"][&2].offset, None);
    }

    #[test]
    fn a_doubtful_file_is_refused() {
        for (text, reason) in [
            ("", "no offsets"),
            ("t,1,", "the offset \"\""),
            ("t,1,9,", "the offset \"\""),
            ("t,1", "first line is neither"),
            ("g,1,t,1,9", "first line is neither"),
            ("TOPIC PARTITION CURRENT-OFFSET LOG-END-OFFSET\nt 1 9 20", "first line is neither"),
            ("topic,partition,current-offset,new-offset\nt,1,9,5", "has both"),
            ("topic,partition,lag\nt,1,9", "no column \"offset\""),
            ("t,0,1\ng,t,1,9", "line 2 has 4 fields"),
            ("topic,partition,offset,note\nt,0,1,\"a\nt,1,9,", "never closed"),
            ("t,1,9\nt,1,8", "two different offsets"),
            ("t,0,1\nt,1,\"1,500\"", "line 2 has the offset \"1,500\""),
            ("t,0,1\nt,1,1,500", "line 2 has 4 fields"),
            ("t,0,1,stuck", "the offset \"stuck\""),
            ("t,1,-1", "the offset \"-1\""),
            ("t,1,9.5", "the offset \"9.5\""),
            ("other,t,1,9", "groups other than"),
            (r#"[{"topic":"t","committed":null}]"#, "entry 1 needs"),
        ] {
            assert!(parse(text, "g").unwrap_err().contains(reason), "{text}");
        }
    }
}
