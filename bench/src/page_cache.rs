//! Reading past the page cache. Only Linux offers both ways, so elsewhere these measurements fail.

use std::fs::File;
use std::io;
use std::path::Path;

/// Drops the clean pages of a file.
#[cfg(target_os = "linux")]
pub(super) fn forget(file: &File) -> io::Result<()> {
    Ok(rustix::fs::fadvise(file, 0, None, rustix::fs::Advice::DontNeed)?)
}

/// Opens a file for reads with O_DIRECT.
#[cfg(target_os = "linux")]
pub(super) fn open_direct(path: &Path) -> io::Result<File> {
    use std::os::unix::fs::OpenOptionsExt;
    File::options().read(true).custom_flags(rustix::fs::OFlags::DIRECT.bits() as i32).open(path)
}

#[cfg(not(target_os = "linux"))]
pub(super) fn forget(_: &File) -> io::Result<()> {
    Err(io::Error::other("this measurement needs Linux"))
}

#[cfg(not(target_os = "linux"))]
pub(super) fn open_direct(_: &Path) -> io::Result<File> {
    Err(io::Error::other("this measurement needs Linux"))
}
