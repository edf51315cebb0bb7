//! Finds the files, reads them, and checks all that can be checked without a cluster.

use super::acls::{AclEntry, DeclaredAcls};
use super::diff::Kind;
use super::outboxes::{DeclaredOutboxes, OutboxEntry};
use super::quotas::{DeclaredQuotas, QuotaEntry};
use super::schemas::{DeclaredSchemas, SchemaEntry};
use super::topics::{DeclaredTopics, TopicEntry};
use super::users::{DeclaredUsers, UserEntry};
use super::yaml::Place;
use crate::failure::{Failure, in_one_line};
use serde::Deserialize;
use serde_saphyr::Spanned;
use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;

const MAX_FILE_MIB: u64 = 32;
/// It also ends a loop of symbolic links.
const MAX_FOLDER_DEPTH: usize = 8;

/// A section that is missing or has no value says nothing. One with an empty list says that there are no such objects.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Document {
    topics: Option<Vec<Spanned<TopicEntry>>>,
    users: Option<Vec<Spanned<UserEntry>>>,
    acls: Option<Vec<Spanned<AclEntry>>>,
    quotas: Option<Vec<Spanned<QuotaEntry>>>,
    schemas: Option<Vec<Spanned<SchemaEntry>>>,
    outboxes: Option<Vec<Spanned<OutboxEntry>>>,
}

/// The contents of all files.
#[derive(Default)]
pub(super) struct Declarations {
    /// The kinds for which some file has a section.
    pub(super) sections: BTreeSet<Kind>,
    pub(super) topics: DeclaredTopics,
    pub(super) users: DeclaredUsers,
    pub(super) acls: DeclaredAcls,
    pub(super) quotas: DeclaredQuotas,
    pub(super) schemas: DeclaredSchemas,
    pub(super) outboxes: DeclaredOutboxes,
}

impl Declarations {
    /// Each path is a file, or a folder whose YAML files are read.
    pub(super) fn read(paths: &[PathBuf]) -> Result<Declarations, Failure> {
        let mut declarations = Declarations::default();
        for path in paths {
            let mut files = BTreeSet::new();
            if path.is_dir() {
                find_files(path, MAX_FOLDER_DEPTH, &mut files)?;
            } else {
                files.insert(path.clone());
            }
            if files.is_empty() {
                return Err(Failure::new(format!("{} has no .yaml or .yml file", path.display())));
            }
            for file in files.into_iter().map(Arc::<Path>::from) {
                parse(&file)?.into_iter().try_for_each(|document| declarations.add(&file, document))?;
            }
        }
        if declarations.sections.is_empty() {
            return Err(Failure::new("the files declare nothing")
                .remedy("`ottla export yaml` writes a file to begin with."));
        }
        Ok(declarations)
    }

    fn add(&mut self, file: &Arc<Path>, document: Document) -> Result<(), Failure> {
        let sections = &mut self.sections;
        for (place, entry) in entries(file, document.topics, Kind::Topics, sections) {
            entry.declare(place, &mut self.topics)?;
        }
        for (place, entry) in entries(file, document.users, Kind::Users, sections) {
            entry.declare(place, &mut self.users)?;
        }
        for (place, entry) in entries(file, document.acls, Kind::Acls, sections) {
            entry.declare(&place, &mut self.acls)?;
        }
        for (place, entry) in entries(file, document.quotas, Kind::Quotas, sections) {
            entry.declare(place, &mut self.quotas)?;
        }
        for (place, entry) in entries(file, document.schemas, Kind::Schemas, sections) {
            entry.declare(place, &mut self.schemas)?;
        }
        for (place, entry) in entries(file, document.outboxes, Kind::Outboxes, sections) {
            entry.declare(place, &mut self.outboxes)?;
        }
        Ok(())
    }
}

fn entries<T>(
    file: &Arc<Path>,
    section: Option<Vec<Spanned<T>>>,
    kind: Kind,
    sections: &mut BTreeSet<Kind>,
) -> Vec<(Place, T)> {
    let Some(section) = section else { return Vec::new() };
    sections.insert(kind);
    section.into_iter().map(|entry| (Place::of(file, &entry), entry.value)).collect()
}

fn find_files(folder: &Path, depth: usize, files: &mut BTreeSet<PathBuf>) -> Result<(), Failure> {
    if depth == 0 {
        return Err(Failure::new(format!(
            "{} is more than {MAX_FOLDER_DEPTH} folders deep",
            folder.display()
        )));
    }
    for entry in fs::read_dir(folder).map_err(|error| unreadable(folder, &error))? {
        let entry = entry.map_err(|error| unreadable(folder, &error))?;
        let path = entry.path();
        let is_yaml = path
            .extension()
            .is_some_and(|found| ["yaml", "yml"].iter().any(|known| found.eq_ignore_ascii_case(known)));
        // Git, editors and the volumes of Kubernetes keep other copies under such names.
        if entry.file_name().as_encoded_bytes().starts_with(b".") {
            continue;
        } else if path.is_dir() {
            find_files(&path, depth - 1, files)?;
        } else if is_yaml {
            files.insert(path);
        }
    }
    Ok(())
}

fn parse(path: &Path) -> Result<Vec<Document>, Failure> {
    let name = path.display().to_string();
    let mut bytes = Vec::new();
    let read = File::open(path).and_then(|file| file.take((MAX_FILE_MIB << 20) + 1).read_to_end(&mut bytes));
    if read.map_err(|error| unreadable(path, &error))? as u64 > MAX_FILE_MIB << 20 {
        return Err(Failure::new(format!("{name} is larger than {MAX_FILE_MIB} MiB"))
            .remedy("Split it into several files."));
    }
    let text = ottla_text::decode(&name, &bytes).map_err(|error| Failure::new(error.to_string()))?;
    // A snippet could show a password that was put into the file by mistake. Many topics may share one anchor.
    let options = serde_saphyr::options! {
        with_snippet: false,
        budget: serde_saphyr::budget! { enforce_alias_anchor_ratio: false, max_documents: 100_000 },
    };
    serde_saphyr::from_multiple_with_options(&text, options).map_err(|error| {
        Failure::new(format!(
            "{name}: {}",
            in_one_line(error.render_with_formatter(&serde_saphyr::UserMessageFormatter))
        ))
    })
}

fn unreadable(path: &Path, error: &io::Error) -> Failure {
    Failure::new(format!("cannot read {}: {error}", path.display()))
}
