//! Offsets in columns: the CSV of `kafka-consumer-groups --export`, rpk's lines, or a spreadsheet with a heading.

use super::{Entry, SavedOffset, whole_number};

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
    fn of_heading(names: &[String]) -> Option<Columns> {
        let find =
            |name: &str| names.iter().position(|own| own.replace(['_', ' '], "-").eq_ignore_ascii_case(name));
        let offset_names =
            ["new-offset", "offset", "committed", "committed-offset", "current-offset", "start"];
        Some(Columns {
            group: find("group"),
            topic: find("topic")?,
            partition: find("partition")?,
            offset: offset_names.into_iter().find_map(find)?,
            metadata: find("metadata"),
            count: names.len(),
        })
    }

    /// When Kafka exports several groups, the group is the first column.
    fn by_position(has_group: bool) -> Columns {
        let topic = usize::from(has_group);
        Columns {
            group: has_group.then_some(0),
            topic,
            partition: topic + 1,
            offset: topic + 2,
            metadata: None,
            count: topic + 3,
        }
    }
}

pub(super) fn entries(text: &str, group: &str) -> Result<Vec<Entry>, String> {
    let first_line = text.lines().find(|line| !line.trim().is_empty()).unwrap_or_default();
    let separator =
        ['\t', ';', ','].into_iter().find(|one| first_line.matches(*one).count() >= 2).unwrap_or(' ');
    let mut rows = rows(text, separator)?;
    let is_heading = |fields: &[String]| {
        fields.iter().skip(1).any(|one| one.eq_ignore_ascii_case("partition"))
            && fields.iter().all(|one| one.parse::<i64>().is_err())
    };
    let heading = rows.first().and_then(|(_, fields)| Columns::of_heading(fields));
    let has_heading = heading.is_some();
    for (_, fields) in rows.iter_mut().filter(|_| !has_heading) {
        // A spreadsheet pads its rows with separators. The offset is in the last field that has a value.
        while fields.len() > 3 && fields.pop_if(|field| field.is_empty()).is_some() {}
    }
    let has_group = rows.iter().all(|(_, fields)| fields.len() > 3);
    let columns = heading.unwrap_or_else(|| Columns::by_position(has_group));
    let mut entries = Vec::new();
    let mut has_other_groups = false;
    for (number, mut fields) in
        rows.into_iter().skip(has_heading.into()).filter(|(_, fields)| !is_heading(fields))
    {
        let wrong = |why: String| format!("line {number} {why}");
        // A file may mix lines with and without a group. A number in the topic column more likely means that a
        // separator split the offset in two.
        if !has_heading
            && !has_group
            && fields.len() == 4
            && fields[1].parse::<i32>().is_err()
            && fields.remove(0) != group
        {
            continue;
        }
        if !has_heading && has_group {
            // Only the name of a group can contain the separator.
            let name = Vec::from_iter(fields.drain(..fields.len() - 3)).join(&separator.to_string());
            fields.insert(0, name);
        }
        if fields.len() <= columns.topic.max(columns.partition).max(columns.offset) {
            return Err(wrong("is neither JSON nor TOPIC,PARTITION,OFFSET".to_owned()));
        }
        // A printed table does not quote its last cells, so neither the field count nor their text is reliable.
        let is_printed = has_heading && separator == ' ';
        if !is_printed && fields.iter().skip(columns.count).any(|field| !field.is_empty()) {
            return Err(wrong(format!("has {} fields instead of {}", fields.len(), columns.count)));
        }
        let offset = match fields[columns.offset].as_str() {
            "" | "-" if columns.metadata.is_some() || is_printed => None,
            offset => Some(whole_number("offset", offset).map_err(wrong)?),
        };
        let partition = whole_number("partition", &fields[columns.partition]).map_err(wrong)?;
        if columns.group.and_then(|index| fields.get(index)).is_some_and(|own| own != group) {
            has_other_groups = true;
            continue;
        }
        let metadata = columns.metadata.and_then(|index| fields.get(index).cloned());
        if is_printed && metadata.as_ref().is_some_and(|text| text != "-") {
            return Err(wrong("has metadata, which a printed table does not preserve".to_owned()));
        }
        let saved = SavedOffset { offset, metadata: metadata.filter(|_| !is_printed) };
        entries.push(Entry { topic: fields.swap_remove(columns.topic), partition, saved });
    }
    match (entries.is_empty(), has_other_groups) {
        (true, true) => Err(format!("it only contains offsets for groups other than {group:?}")),
        (true, false) => Err("it contains no offsets".to_owned()),
        (false, _) => Ok(entries),
    }
}

/// The rows that are not empty, each with the number of its first line. Several spaces count as one separator.
fn rows(text: &str, separator: char) -> Result<Vec<(usize, Vec<String>)>, String> {
    let mut rows = vec![(1, Vec::new())];
    let mut line = 1;
    let mut field = String::new();
    let mut is_quoted = false;
    for character in text.chars().chain(['\n']) {
        line += usize::from(character == '\n');
        if character == '"' && field.trim_start().chars().next().is_none_or(|first| first == '"') {
            is_quoted = !is_quoted;
        }
        if is_quoted || ![separator, '\n', '\r'].contains(&character) {
            field.push(character);
            continue;
        }
        if let Some((_, fields)) = rows.last_mut().filter(|_| separator != ' ' || !field.is_empty()) {
            fields.push(unquoted(&std::mem::take(&mut field)));
        }
        if character != separator {
            rows.pop_if(|(_, fields)| fields.iter().all(String::is_empty));
            rows.push((line, Vec::new()));
        }
    }
    match rows.pop() {
        Some((number, _)) if is_quoted => Err(format!("line {number} has a quote that is never closed")),
        _ => Ok(rows),
    }
}

fn unquoted(field: &str) -> String {
    let field = field.trim();
    let inside = field.strip_prefix('"').and_then(|rest| rest.strip_suffix('"'));
    inside.map_or_else(|| field.to_owned(), |inside| inside.replace("\"\"", "\""))
}
