//! Reads a whole input into memory, and refuses one that is too large or endless.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

/// The limit for settings, keys, certificates and other files that people write or save.
pub(crate) const SMALL_FILE_MIB: u64 = 64;
/// The limit for frames of the protocol, also as hex or as JSON.
pub(crate) const FRAMES_MIB: u64 = 512;

pub(crate) fn read_file(path: &Path, max_mib: u64) -> io::Result<Vec<u8>> {
    read(File::open(path)?, max_mib)
}

pub(crate) fn read(input: impl Read, max_mib: u64) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    if input.take((max_mib << 20) + 1).read_to_end(&mut bytes)? as u64 > max_mib << 20 {
        return Err(io::Error::new(io::ErrorKind::FileTooLarge, format!("it is larger than {max_mib} MiB")));
    }
    Ok(bytes)
}
