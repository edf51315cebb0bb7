//! The sizes of the thread pools: they follow the cores, as far as the memory limit allows (docs/guide/memory.md).

const MIB: u64 = 1 << 20;
pub(super) const NETWORK_THREADS: &str = "num.network.threads";
pub(super) const IO_THREADS: &str = "num.io.threads";
/// The threads of each kind that the fixed part of the memory includes. It is also the default on one core, because a
/// thread may wait for the disk.
const BASE_THREADS: u64 = 2;
const MAX_THREADS: u64 = 256;
/// The memory of a further network thread: its stack, its share of the allocator, and small decompressions.
const NETWORK_THREAD_BYTES: u64 = 4 * MIB;
/// The memory of a further I/O thread: decompression, reading ahead, and the stacks of the threads that follow it.
const IO_THREAD_BYTES: u64 = 12 * MIB;
/// Further threads may take an eighth of the limit above this many bytes.
const SMALL_LIMIT: u64 = 256 * MIB;
/// A segment has four rewrite buffers of the default size, so more threads would find no work.
const MAX_REWRITE_THREADS: usize = 4;

/// The numbers of threads in force. Each is at least 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ThreadPlan {
    /// `num.network.threads`: they serve connections, and run the state machine in turn.
    pub network: usize,
    /// `num.io.threads`: the size of the pools for large batches and large answers.
    pub io: usize,
    /// The threads that share a rewriting job.
    pub rewrite: usize,
}

impl ThreadPlan {
    /// `given` is the number that a key was given; `limit` is the memory limit in bytes.
    pub(super) fn new(cores: usize, limit: u64, given: impl Fn(&str) -> Option<u64>) -> ThreadPlan {
        let wanted = |key| given(key).unwrap_or((cores as u64).max(BASE_THREADS)).clamp(1, MAX_THREADS);
        let needed = further_bytes(wanted(NETWORK_THREADS), wanted(IO_THREADS));
        let granted = needed.min(limit.saturating_sub(SMALL_LIMIT) / 8);
        let fitting = |key| {
            let further = wanted(key).saturating_sub(BASE_THREADS) * granted / needed.max(1);
            (wanted(key).min(BASE_THREADS) + further) as usize
        };
        let io = fitting(IO_THREADS);
        ThreadPlan { network: fitting(NETWORK_THREADS), io, rewrite: (io / 2).clamp(1, MAX_REWRITE_THREADS) }
    }

    /// The memory of the threads that the fixed part does not include, in bytes.
    pub(super) fn bytes(&self) -> u64 {
        further_bytes(self.network as u64, self.io as u64)
    }

    /// The two keys with their values in force.
    pub(super) fn values(&self) -> [(&'static str, u64); 2] {
        [(IO_THREADS, self.io as u64), (NETWORK_THREADS, self.network as u64)]
    }

    /// The threads of TLS handshakes. A flood of connections gets at most a quarter of a large machine.
    pub fn handshakes(&self) -> usize {
        (self.network / 4).max(1)
    }

    /// The most threads that wait for the disk or the bucket on behalf of consumers.
    pub fn readers(&self) -> usize {
        (2 * self.io).max(16)
    }
}

fn further_bytes(network: u64, io: u64) -> u64 {
    network.saturating_sub(BASE_THREADS) * NETWORK_THREAD_BYTES
        + io.saturating_sub(BASE_THREADS) * IO_THREAD_BYTES
}
