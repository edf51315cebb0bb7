//! A data folder or a bucket on which brokers run.

use crate::compatibility::files::{self, Files};
use crate::compatibility::program::{Program, Server};
use crate::compatibility::{here, wait_for};
use ottla_test_support::s3;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use tempfile::TempDir;

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Medium {
    Folder,
    Bucket,
}

impl Medium {
    /// The stored data (`zip`) of a fixture, or the answers (`jsonl`) of the version that wrote it.
    pub(crate) fn file(self, fixture: &str, ending: &str) -> PathBuf {
        here(&format!("fixtures/{fixture}/{}.{ending}", format!("{self:?}").to_lowercase()))
    }
}

/// The names of the fixtures that have this medium.
pub(crate) fn names(medium: Medium) -> Vec<String> {
    let entries = here("fixtures").read_dir().unwrap();
    let names = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap());
    let names = Vec::from_iter(names.filter(|name| medium.file(name, "zip").exists()));
    assert!(names.iter().any(|name| name == FIRST));
    names
}

/// The backup that a release has made of its fixture's folder.
pub(crate) fn backup_file(fixture: &str) -> PathBuf {
    here(&format!("fixtures/{fixture}/backup.zip"))
}

/// The fixture of the first released version.
pub(crate) const FIRST: &str = "a953df2";

pub(crate) enum Storage {
    Folder(TempDir),
    Bucket(Bucket),
}

/// A mock of S3 that serves until the process exits.
pub(crate) struct Bucket {
    pub(crate) address: SocketAddr,
    store: Arc<s3::Store>,
}

impl Bucket {
    fn start(files: Files) -> Bucket {
        let store = Arc::<s3::Store>::default();
        store.objects().extend(files.into_iter().map(|(key, bytes)| (key, bytes.into())));
        let served = Arc::clone(&store);
        let address = s3::serve(move |request| served.answer(&request)).unwrap();
        Bucket { address, store }
    }

    fn objects(&self) -> Files {
        self.store.objects().iter().map(|(key, bytes)| (key.clone(), bytes.to_vec())).collect()
    }
}

impl Storage {
    pub(crate) fn new(medium: Medium, files: Files) -> Storage {
        if medium == Medium::Bucket {
            return Storage::Bucket(Bucket::start(files));
        }
        let folder = tempfile::tempdir().unwrap();
        // A fixture stands for the directory itself, and its birth mark would reveal it as a copy.
        for (name, bytes) in files.iter().filter(|(name, _)| !name.starts_with("born-")) {
            std::fs::write(folder.path().join(name), bytes).unwrap();
        }
        Storage::Folder(folder)
    }

    pub(crate) fn of_fixture(medium: Medium, fixture: &str) -> Storage {
        Storage::new(medium, files::unpack(&medium.file(fixture, "zip")))
    }

    /// The path of a folder.
    pub(crate) fn path(&self) -> &str {
        let Storage::Folder(folder) = self else { panic!("a bucket has no path") };
        folder.path().to_str().unwrap()
    }

    pub(crate) fn files(&self) -> Files {
        match self {
            Storage::Folder(folder) => files::read_folder(folder.path()),
            Storage::Bucket(store) => store.objects(),
        }
    }

    /// The flags of `ottla serve`.
    pub(crate) fn flags(&self) -> Vec<String> {
        match self {
            Storage::Folder(folder) => vec![format!("--data={}", folder.path().display())],
            Storage::Bucket(store) => {
                vec!["--bucket=s3://events".to_owned(), format!("--bucket-endpoint=http://{}", store.address)]
            }
        }
    }

    /// Starts the only broker, and waits until it writes the log.
    pub(crate) fn serve(&self, program: &Program, settings: &[&str]) -> Server {
        let server = program.serve(&self.flags(), settings);
        wait_for("a leader", || server.metric("ottla_is_leader") == Some(1.0));
        server
    }
}
