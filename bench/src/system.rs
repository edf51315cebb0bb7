//! What Linux reports of a process, and reads past the page cache. On other systems these measurements fail.

use ottla_harness::files;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

pub(crate) const MIB: f64 = (1 << 20) as f64;

/// The numbers behind the last `label` in a file of /proc, with the other words as None.
fn numbers(process: u32, file: &str, label: &str) -> Result<Vec<Option<f64>>, String> {
    let text = files::read(format!("/proc/{process}/{file}").as_ref())?;
    let rest = text.rsplit_once(label).map_or("", |(_, rest)| rest);
    Ok(rest.split_whitespace().map(|word| word.parse().ok()).collect())
}

/// Seconds of CPU time of a process with all its threads, ended ones included. Linux counts in hundredths.
pub(crate) fn cpu_seconds(process: u32) -> Result<f64, String> {
    // User and system time are the 12th and 13th word behind the name, which is in brackets and may have spaces.
    match numbers(process, "stat", ")")?.get(11..13) {
        Some([Some(user), Some(system)]) => Ok((user + system) / 100.0),
        _ => Err(format!("/proc/{process}/stat has no CPU times")),
    }
}

/// Seconds for which the cores of the machine have been busy, added together.
pub(crate) fn machine_cpu_seconds() -> Result<f64, String> {
    let text = files::read("/proc/stat".as_ref())?;
    let ticks: Vec<f64> = text.split_whitespace().skip(1).map_while(|word| word.parse().ok()).collect();
    match ticks[..] {
        [user, nice, system, _idle, _waiting, interrupts, soft_interrupts, ..] => {
            Ok((user + nice + system + interrupts + soft_interrupts) / 100.0)
        }
        _ => Err("/proc/stat has no CPU times".to_owned()),
    }
}

fn first_number(process: u32, file: &str, label: &str) -> Result<f64, String> {
    let number = numbers(process, file, &format!("\n{label}:"))?.first().copied().flatten();
    number.ok_or_else(|| format!("/proc/{process}/{file} has no {label}"))
}

pub(crate) fn resident_mebibytes(process: u32) -> Result<f64, String> {
    Ok(first_number(process, "status", "VmRSS")? / 1024.0)
}

/// The most resident memory that a running process has had.
pub(crate) fn peak_mebibytes(process: u32) -> Result<f64, String> {
    Ok(first_number(process, "status", "VmHWM")? / 1024.0)
}

/// The bytes that a process has read from storage and written to it. Pages that were deleted in time don't count.
pub(crate) fn storage_bytes(process: u32) -> Result<(f64, f64), String> {
    let counter = |label| first_number(process, "io", label);
    Ok((counter("read_bytes")?, counter("write_bytes")? - counter("cancelled_write_bytes")?))
}

/// Drops the clean pages of a file from the page cache. A file that a broker has removed meanwhile has none.
pub(crate) fn evict_from_page_cache(path: &Path) {
    #[cfg(target_os = "linux")]
    if let Ok(file) = File::open(path) {
        let _ = rustix::fs::fadvise(file, 0, None, rustix::fs::Advice::DontNeed);
    }
    #[cfg(not(target_os = "linux"))]
    let _ = path;
}

/// All files below a folder. A file that a broker removes meanwhile is skipped.
pub(crate) fn files_below(folder: &Path) -> Vec<PathBuf> {
    let mut paths = Vec::new();
    for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
        match entry.file_type() {
            Ok(kind) if kind.is_dir() => paths.extend(files_below(&entry.path())),
            _ => paths.push(entry.path()),
        }
    }
    paths
}

/// Reads a file from front to back in pieces of 1 MiB, past the page cache.
pub(crate) fn read_direct(path: &Path) -> io::Result<()> {
    const PIECE: usize = 1 << 20;
    const HUGE_PAGE: usize = 2 << 20;
    // A huge page, as Ottla uses: with ordinary pages the time depends on how fragmented the memory is.
    let mut memory = memmap2::MmapMut::map_anon(2 * HUGE_PAGE)?;
    #[cfg(target_os = "linux")]
    let _ = memory.advise(memmap2::Advice::HugePage);
    let start = memory.as_ptr().align_offset(HUGE_PAGE).min(HUGE_PAGE);
    let piece = &mut memory[start..start + PIECE];
    let file = open_direct(path)?;
    let mut at = 0;
    loop {
        match file.read_at(piece, at)? {
            0 => return Ok(()),
            found => at += found as u64,
        }
    }
}

/// Opens a file for reads with O_DIRECT.
#[cfg(target_os = "linux")]
fn open_direct(path: &Path) -> io::Result<File> {
    use std::os::unix::fs::OpenOptionsExt;
    File::options().read(true).custom_flags(rustix::fs::OFlags::DIRECT.bits() as i32).open(path)
}

#[cfg(not(target_os = "linux"))]
fn open_direct(_: &Path) -> io::Result<File> {
    Err(io::Error::other("this measurement needs Linux"))
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[test]
    fn the_files_of_this_process_are_understood() {
        let process = std::process::id();
        assert!(resident_mebibytes(process).unwrap() > 1.0);
        assert!(cpu_seconds(process).is_ok());
        assert!(first_number(process, "status", "Missing").is_err());
    }
}
