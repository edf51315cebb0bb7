//! Finds the files that a schema imports, among its references and the files that are built in.

use super::built_in;
use super::descriptor::FileProto;
use super::source::{FileReader, descriptor_bytes};
use super::tokens::excerpt;
use crate::error::SchemaError;
use crate::language::Import;
use std::collections::{BTreeMap, BTreeSet};

/// A schema with all that it imports.
pub(super) struct FileSet {
    /// The schema is the first.
    pub(super) files: Vec<FileProto>,
    /// The files whose types the schema may use: itself, its imports, and their public imports.
    pub(super) visible: BTreeSet<usize>,
    /// The imports of the schema that were not found.
    pub(super) missing: BTreeSet<String>,
}

impl FileSet {
    pub(super) fn load(
        root: FileProto,
        references: &[Import<'_>],
        mut reader: FileReader,
    ) -> Result<FileSet, SchemaError> {
        let texts: BTreeMap<&str, &str> =
            references.iter().map(|import| (import.name, import.text)).collect();
        let mut indexes = BTreeMap::new();
        let mut pending = root.imports.clone();
        let mut files = vec![root];
        while let Some(path) = pending.pop() {
            if indexes.contains_key(&path) {
                continue;
            }
            let file = match texts.get(path.as_str()) {
                Some(text) => Some(read_reference(&mut reader, &path, text)?),
                None => built_in::find(&path),
            };
            let Some(mut file) = file else { continue };
            pending.extend(file.imports.iter().cloned());
            file.name.clone_from(&path);
            indexes.insert(path, files.len());
            files.push(file);
        }
        let missing = files[0].imports.iter().filter(|path| !indexes.contains_key(*path)).cloned().collect();
        Ok(FileSet { visible: visible_files(&files, &indexes), files, missing })
    }
}

fn read_reference(reader: &mut FileReader, path: &str, text: &str) -> Result<FileProto, SchemaError> {
    let file = match descriptor_bytes(text) {
        Some(bytes) => reader.read_descriptor(&bytes),
        None => reader.read_text(text),
    };
    file.map_err(|error| match error {
        SchemaError::Invalid(why) => SchemaError::Invalid(format!("the reference {}: {why}", excerpt(path))),
        too_large => too_large,
    })
}

fn visible_files(files: &[FileProto], indexes: &BTreeMap<String, usize>) -> BTreeSet<usize> {
    let mut visible = BTreeSet::from([0]);
    let mut pending: Vec<&String> = files[0].imports.iter().collect();
    while let Some(path) = pending.pop() {
        if let Some(&index) = indexes.get(path)
            && visible.insert(index)
        {
            let file = &files[index];
            pending
                .extend(file.public_imports.iter().filter_map(|public| file.imports.get(*public as usize)));
        }
    }
    visible
}
