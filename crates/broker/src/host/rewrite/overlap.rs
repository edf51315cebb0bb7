//! Reads the next piece of a job while the last one is being written.

use super::error::JobError;

/// Reads each piece into a buffer and then writes it, in order. Whenever `overlaps` says so, a second thread reads the
/// next piece into a second buffer during the write. Ends at the first error.
pub(super) fn read_and_write<P: Sync, B: Default + Send>(
    pieces: &[P],
    overlaps: impl Fn() -> bool,
    mut read: impl FnMut(&P, &mut B) -> Result<(), JobError> + Send,
    mut write: impl FnMut(&P, &B) -> Result<(), JobError>,
) -> Result<(), JobError> {
    let mut current = B::default();
    let mut next = B::default();
    pieces.first().map_or(Ok(()), |first| read(first, &mut current))?;
    for (index, piece) in pieces.iter().enumerate() {
        match pieces.get(index + 1) {
            Some(following) if overlaps() => {
                in_parallel(|| read(following, &mut next), || write(piece, &current))?;
                std::mem::swap(&mut current, &mut next);
            }
            following => {
                write(piece, &current)?;
                following.map_or(Ok(()), |following| read(following, &mut current))?;
            }
        }
    }
    Ok(())
}

/// Runs `read` on a new thread and `write` on this one.
fn in_parallel(
    read: impl FnOnce() -> Result<(), JobError> + Send,
    write: impl FnOnce() -> Result<(), JobError>,
) -> Result<(), JobError> {
    std::thread::scope(|scope| {
        let thread = std::thread::Builder::new().name("ottla-gather".to_owned());
        let reading = thread.spawn_scoped(scope, read).map_err(JobError::Thread)?;
        let written = write();
        written.and(reading.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::cell::Cell;
    use std::sync::mpsc::channel;
    use std::time::Duration;

    /// Copies the pieces 0 to 4. Bit `n` of `pattern` says whether write `n` overlaps. Returns what was written.
    fn copy(pattern: u8, bad_read: u8, bad_write: u8) -> (Vec<u8>, Result<(), JobError>) {
        let mut written = Vec::new();
        let pattern = Cell::new(pattern);
        let read = |piece: &u8, buffer: &mut u8| {
            *buffer = *piece;
            if *piece == bad_read { Err(JobError::Stopped) } else { Ok(()) }
        };
        let write = |piece: &u8, buffer: &u8| {
            written.push(*buffer);
            if *piece == bad_write { Err(JobError::Secret(String::new())) } else { Ok(()) }
        };
        let overlaps = || pattern.replace(pattern.get() >> 1) & 1 == 1;
        let outcome = read_and_write(&[0, 1, 2, 3, 4], overlaps, read, write);
        (written, outcome)
    }

    #[test]
    fn pieces_keep_their_order_and_an_error_ends_the_job_however_they_overlap() {
        for pattern in 0..16 {
            assert!(matches!(copy(pattern, 9, 9), (written, Ok(())) if written == [0, 1, 2, 3, 4]));
            assert!(matches!(copy(pattern, 2, 9), (written, Err(JobError::Stopped)) if written == [0, 1]));
            assert!(matches!(copy(pattern, 9, 1), (written, Err(JobError::Secret(_))) if written == [0, 1]));
        }
    }

    #[test]
    fn the_next_piece_is_read_before_the_write_ends() {
        let (was_read, reads) = channel();
        let read = move |piece: &u8, (): &mut ()| was_read.send(*piece).map_err(|_| JobError::Stopped);
        let write = |piece: &u8, (): &()| {
            let next = (piece + 1).min(2);
            while *piece < 2 && reads.recv_timeout(Duration::from_secs(60)).unwrap() < next {}
            Ok(())
        };
        read_and_write(&[0, 1, 2], || true, read, write).unwrap();
    }
}
