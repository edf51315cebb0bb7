//! After `ottla import folder`, a cluster must answer as the version did that wrote the source.

use crate::compatibility::files::Files;
use crate::compatibility::fixture::{self, Medium, Storage};
use crate::compatibility::program::Program;
use crate::compatibility::stored_data::replay_on;

/// Imports a folder into a bucket, or restores a bucket to a folder.
fn convert(source: &Storage) -> Storage {
    let medium = if let Storage::Folder(_) = source { Medium::Bucket } else { Medium::Folder };
    let target = Storage::new(medium, Files::new());
    let (words, folder, store) = match (source, &target) {
        (Storage::Folder(folder), Storage::Bucket(store)) => ("import folder --bucket", folder, store),
        (Storage::Bucket(store), Storage::Folder(folder)) => ("restore", folder, store),
        _ => unreachable!("the media differ"),
    };
    let endpoint = format!("--bucket-endpoint=http://{}", store.address);
    let arguments = words.split(' ').chain(["s3://events", folder.path().to_str().unwrap(), &endpoint]);
    Program::of_this_build().output(&Vec::from_iter(arguments));
    // As the guide describes a planned move. Otherwise the fixture's open transactions and members would be fenced.
    if let Storage::Folder(_) = target {
        Program::of_this_build().output(&["promote", "--moved", folder.path().to_str().unwrap()]);
    }
    target
}

#[test]
#[ignore = "slow: .ci/run slow-tests"]
fn every_stored_folder_becomes_a_cluster_and_goes_round_the_circle() {
    for fixture in fixture::names(Medium::Folder) {
        let bucket = convert(&Storage::of_fixture(Medium::Folder, &fixture));
        let second_bucket = convert(&convert(&bucket));
        replay_on(&bucket, Medium::Folder, &fixture);
        replay_on(&second_bucket, Medium::Folder, &fixture);
    }
}

#[test]
#[ignore = "slow: .ci/run slow-tests"]
fn every_stored_bucket_becomes_a_cluster_again() {
    for fixture in fixture::names(Medium::Bucket) {
        let folder = convert(&Storage::of_fixture(Medium::Bucket, &fixture));
        replay_on(&convert(&folder), Medium::Bucket, &fixture);
    }
}
