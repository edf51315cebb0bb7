//! The readers of an adopted segment's index and list of holes: any content behind a correct checksum, and written
//! files that were changed since.

#![no_main]

use libfuzzer_sys::fuzz_target;
use ottla_disk_format::segment_index::{HoleList, IndexEntry, NO_PART, SegmentId};
use ottla_types::record::{BatchPlace, StoredBatch};
use ottla_types::{LogPosition, Millis, Offset};
use std::collections::BTreeMap;

const ID: SegmentId = SegmentId { log_id: 5, segment: 9 };
/// The length of magic and format in both files.
const PREFIX: usize = 10;

fuzz_target!(|data: &[u8]| {
    let frame = with_checksum(data);
    as_head_and_page(&frame);
    as_holes(&frame);
    if let Some((change, steps)) = data.split_first_chunk() {
        changed_index(*change, steps);
    }
});

/// The first frame of a file, or the first page.
fn with_checksum(content: &[u8]) -> Vec<u8> {
    let seed = [ID.log_id, ID.segment, 0].map(u64::to_le_bytes);
    let checksum = crc32c::crc32c_append(crc32c::crc32c(seed.as_flattened()), content);
    [content, &checksum.to_le_bytes()].concat()
}

fn as_head_and_page(frame: &[u8]) {
    let empty = ID.encode_index(&BTreeMap::new(), &[]);
    // Otherwise `with_checksum` is out of date, and no input would get past the checksum.
    assert!(empty.ends_with(&with_checksum(&[0; 4])));
    let _ = ID.decode_page(&ID.decode_head(&empty).unwrap(), empty.len() as u64, frame);

    let file = [&empty[..PREFIX], &(frame.len() as u32).to_le_bytes(), frame].concat();
    let Some(head) = ID.decode_head(&file) else { return };
    let pages: Vec<_> = head.pages_from(NO_PART, Offset(0)).collect();
    assert!(pages.iter().all(|page| file.len() as u64 <= page.start && page.start <= page.end));
    assert!(pages.windows(2).all(|pair| pair[0].end == pair[1].start));
}

fn as_holes(frame: &[u8]) {
    let file = [&ID.encode_holes(&HoleList::default())[..PREFIX], frame].concat();
    let list = ID.decode_holes(&file);
    let unreadable = HoleList { is_punched: true, holes: Vec::new() };
    assert!(list == unreadable || ID.encode_holes(&list) == file);
}

fn changed_index([high, low, bits, cut]: [u8; 4], steps: &[u8]) {
    let entries = entries_from(steps);
    let mut parts: BTreeMap<LogPosition, Vec<StoredBatch>> = BTreeMap::new();
    for (part, batch) in &entries {
        parts.entry(*part).or_default().push(*batch);
    }
    let written = ID.encode_index(&parts, &[]);
    assert_eq!(read(&written, NO_PART, Offset(0)).as_ref(), Some(&entries));

    let at = usize::from(u16::from_be_bytes([high, low]));
    if !entries.is_empty() {
        let rest = &entries[at % entries.len()..];
        let (part, batch) = rest[0];
        assert!(read(&written, part, batch.base_offset).unwrap().ends_with(rest));
    }

    let mut file = written.clone();
    file[at % written.len()] ^= bits;
    file.truncate(written.len().saturating_sub(usize::from(cut)));
    assert!(file == written || read(&file, NO_PART, Offset(0)).is_none());
}

/// Each byte is a batch. Its low bits give the number of records, and its highest bit begins another part.
fn entries_from(steps: &[u8]) -> Vec<IndexEntry> {
    let mut part = LogPosition(1);
    let mut next = 0;
    let mut entries = Vec::new();
    for (step, position) in steps.iter().zip((100..).step_by(100)) {
        if step & 0x80 != 0 {
            (part, next) = (LogPosition(position), 0);
        }
        let last = next + i64::from(step & 0x7f);
        let batch = StoredBatch {
            base_offset: Offset(next),
            last_offset: Offset(last),
            max_timestamp: Millis(last),
            appended: Millis::NONE,
            place: BatchPlace::Log { position: LogPosition(position), size: 100 },
        };
        entries.push((part, batch));
        next = last + 1;
    }
    entries
}

/// The entries of all pages from the one that a search begins with.
fn read(file: &[u8], part: LogPosition, offset: Offset) -> Option<Vec<IndexEntry>> {
    let head = ID.decode_head(file)?;
    let mut entries = Vec::new();
    for page in head.pages_from(part, offset) {
        let bytes = file.get(page.start as usize..page.end as usize)?;
        entries.extend(ID.decode_page(&head, page.start, bytes)?);
    }
    Some(entries)
}
