//! The content of a data folder or a bucket, and the kinds of record in it.

use ottla_disk_format::snapshot::{ChunkReader, ChunkStep, SNAPSHOT_HEADER, SnapshotHeader};
use ottla_disk_format::{IDENTITY_LEN, Identity, open_group};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{Read, Write};
use std::path::Path;
use zip::write::SimpleFileOptions;

/// Files or objects by name.
pub(crate) type Files = BTreeMap<String, Vec<u8>>;

pub(crate) fn unpack(archive: &Path) -> Files {
    let mut archive = zip::ZipArchive::new(File::open(archive).unwrap()).unwrap();
    let count = archive.len();
    let read = |index| {
        let mut file = archive.by_index(index).unwrap();
        let mut bytes = Vec::new();
        file.read_to_end(&mut bytes).unwrap();
        (String::from_utf8(file.name_raw().to_vec()).unwrap(), bytes)
    };
    (0..count).map(read).collect()
}

pub(crate) fn pack(files: &Files, archive: &Path) {
    let mut archive = zip::ZipWriter::new(File::create(archive).unwrap());
    for (name, bytes) in files {
        archive.start_file(name, SimpleFileOptions::default().compression_level(Some(9))).unwrap();
        archive.write_all(bytes).unwrap();
    }
    archive.finish().unwrap();
}

pub(crate) fn read_folder(folder: &Path) -> Files {
    let entries = folder.read_dir().unwrap().map(Result::unwrap);
    // A running broker renames and removes files.
    entries
        .filter_map(|file| Some((file.file_name().into_string().ok()?, fs::read(file.path()).ok()?)))
        .collect()
}

pub(crate) fn has(files: &Files, prefix: &str) -> bool {
    files.keys().any(|name| name.starts_with(prefix) && !name.ends_with(".tmp"))
}

/// The tags of the records that a start reads: those of the newest snapshot, and those of the log after it.
pub(crate) fn replayed_tags(files: &Files) -> BTreeSet<u8> {
    let with_prefix = |prefixes: [&'static str; 2]| {
        files.iter().filter(move |(name, _)| prefixes.iter().any(|prefix| name.starts_with(prefix)))
    };
    let identity = Identity::decode(&files["identity"][..IDENTITY_LEN]).unwrap();
    let snapshots = with_prefix(["snapshot-", "snap/"]).map(|(_, bytes)| {
        let (header, chunks) = bytes.split_first_chunk::<SNAPSHOT_HEADER>().unwrap();
        (SnapshotHeader::check(header, &identity).unwrap(), chunks)
    });
    let (header, chunks) = snapshots.max_by_key(|(header, _)| header.position).unwrap();
    let mut tags = snapshot_tags(&header, chunks);
    for (_, bytes) in with_prefix(["segment-", "log/"]) {
        let groups = (0..bytes.len()).step_by(4096).filter_map(|start| open_group(&bytes[start..]).ok());
        let entries = groups.flat_map(|group| group.entries());
        tags.extend(entries.filter(|entry| entry.position >= header.position).map(|entry| entry.bytes[0]));
    }
    tags
}

fn snapshot_tags(header: &SnapshotHeader, mut chunks: &[u8]) -> BTreeSet<u8> {
    let mut reader = ChunkReader::new(header);
    let mut tags = BTreeSet::new();
    while let ChunkStep::Payload(length) = reader.step(&chunks[..reader.header_len()]).unwrap() {
        let chunk = chunks.split_off(..reader.header_len() + length).unwrap();
        tags.extend(reader.entries(chunk).unwrap().iter().map(|entry| entry[0]));
    }
    tags
}
