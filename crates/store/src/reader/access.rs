//! Decides how a range of the log is read from a disk: through the page cache or past it, and with or without
//! read-ahead. Filling the cache costs a copy, which pays only if somebody reads the bytes again.

/// What one access reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Span {
    OneBatch,
    SeveralBatches,
    /// Little, or with much of other partitions in between, whose readers should find that in the page cache.
    Scattered,
}

/// The facts of a read.
#[derive(Clone, Copy, Debug)]
pub(super) struct Read {
    pub(super) span: Span,
    /// For smaller reads, the kernel's own read-ahead is enough.
    pub(super) is_large: bool,
    pub(super) was_written_to_cache: bool,
    pub(super) was_read_before: bool,
    /// Few readers will want the range at about the same time.
    pub(super) is_old: bool,
    pub(super) is_on_disk: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Access {
    /// Through the page cache.
    Cached,
    /// Through the page cache, and the next range is read ahead.
    CachedStream,
    /// Past the page cache, and the next range is read ahead.
    DirectStream,
    /// Past the page cache. What follows in the log often belongs to other partitions, so it is not read ahead.
    Alone,
}

impl Access {
    pub(super) fn of(read: Read) -> Access {
        match read.span {
            Span::Scattered => Access::Cached,
            _ if read.was_written_to_cache || !read.is_large => Access::Cached,
            _ if read.was_read_before || !read.is_on_disk => Access::CachedStream,
            Span::OneBatch => Access::Alone,
            Span::SeveralBatches if read.is_old => Access::DirectStream,
            Span::SeveralBatches => Access::CachedStream,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_first_large_read_of_old_or_isolated_batches_bypasses_the_cache() {
        let backlog = Read {
            span: Span::SeveralBatches,
            is_large: true,
            was_written_to_cache: false,
            was_read_before: false,
            is_old: true,
            is_on_disk: true,
        };
        let one = Read { span: Span::OneBatch, is_old: false, ..backlog };
        for (read, expected) in [
            (backlog, Access::DirectStream),
            (Read { was_read_before: true, ..backlog }, Access::CachedStream),
            (Read { is_old: false, ..backlog }, Access::CachedStream),
            (Read { is_on_disk: false, ..backlog }, Access::CachedStream),
            (Read { span: Span::Scattered, ..backlog }, Access::Cached),
            (Read { was_written_to_cache: true, ..backlog }, Access::Cached),
            (one, Access::Alone),
            (Read { was_read_before: true, ..one }, Access::CachedStream),
            (Read { is_large: false, ..one }, Access::Cached),
        ] {
            assert_eq!(Access::of(read), expected, "{read:?}");
        }
    }
}
