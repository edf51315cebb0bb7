//! The threads that download for readers. They exist only while there is work.
//!
//! Readers share the store's request limits with the writes of the log. So the pool halves its threads whenever the
//! store has throttled any request of this node, and adds one for each download that ends without that.

use ottla_sync::Mutex;
use std::collections::VecDeque;
use std::sync::Arc;

const MAX_THREADS: usize = 64;
const MIN_THREADS: usize = 2;

/// Returns the number of requests that the store has throttled so far.
type Task = Box<dyn FnOnce() -> u64 + Send>;

#[derive(Default)]
pub(crate) struct DownloadPool(Arc<Mutex<Queues>>);

struct Queues {
    /// Requests are waiting for these.
    urgent: VecDeque<Task>,
    ahead: VecDeque<Task>,
    threads: usize,
    max_threads: usize,
    /// The highest count of throttled requests that a task has returned.
    throttled: u64,
}

impl Default for Queues {
    fn default() -> Queues {
        Queues {
            urgent: VecDeque::new(),
            ahead: VecDeque::new(),
            threads: 0,
            max_threads: MAX_THREADS,
            throttled: 0,
        }
    }
}

impl Queues {
    fn adapt(&mut self, throttled: u64) {
        let wanted = if throttled > self.throttled { self.max_threads / 2 } else { self.max_threads + 1 };
        self.max_threads = wanted.clamp(MIN_THREADS, MAX_THREADS);
        self.throttled = self.throttled.max(throttled);
    }

    /// None if the calling thread has to end.
    fn next_task(&mut self) -> Option<Task> {
        if self.threads > self.max_threads {
            return None;
        }
        self.urgent.pop_front().or_else(|| self.ahead.pop_front())
    }
}

impl DownloadPool {
    /// If the system refuses every thread, the task is dropped.
    pub(crate) fn run(&self, is_urgent: bool, task: Task) {
        let mut queues = self.0.lock();
        add_thread(&self.0, &mut queues);
        if queues.threads > 0 {
            let queue = if is_urgent { &mut queues.urgent } else { &mut queues.ahead };
            queue.push_back(task);
        }
    }
}

fn add_thread(shared: &Arc<Mutex<Queues>>, queues: &mut Queues) {
    if queues.threads < queues.max_threads {
        let shared = Arc::clone(shared);
        let thread = std::thread::Builder::new().name("ottla-download".to_owned());
        queues.threads += usize::from(thread.spawn(move || work(&shared)).is_ok());
    }
}

fn work(shared: &Arc<Mutex<Queues>>) {
    let mut queues = shared.lock();
    while let Some(task) = queues.next_task() {
        drop(queues);
        // The panic hook has reported it, and the tasks behind it still need this thread.
        let throttled = std::panic::catch_unwind(std::panic::AssertUnwindSafe(task)).unwrap_or(0);
        queues = shared.lock();
        queues.adapt(throttled);
        if queues.urgent.len() + queues.ahead.len() > 1 {
            add_thread(shared, &mut queues);
        }
    }
    queues.threads -= 1;
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::mpsc;
    use std::time::Duration;

    const PATIENCE: Duration = Duration::from_secs(60);

    /// Each task announces its start with a channel, on which it waits for its result.
    fn queue_tasks(pool: &DownloadPool, count: usize) -> impl Fn() -> mpsc::Sender<u64> + use<> {
        let (announce, started) = mpsc::channel();
        for _ in 0..count {
            let announce = announce.clone();
            let task = move || {
                let (sender, result) = mpsc::channel();
                let _ = announce.send(sender);
                result.recv().unwrap_or(0)
            };
            pool.run(false, Box::new(task));
        }
        move || started.recv_timeout(PATIENCE).unwrap()
    }

    #[test]
    fn throttling_lowers_the_downloads_in_flight_until_it_ends() {
        let pool = DownloadPool::default();
        let next_start = queue_tasks(&pool, 1000);
        let mut running: VecDeque<_> = (0..MAX_THREADS).map(|_| next_start()).collect();
        let deadline = std::time::Instant::now() + PATIENCE;
        for throttled in 1..=(MAX_THREADS - MIN_THREADS) as u64 {
            running.pop_front().unwrap().send(throttled).unwrap();
            while pool.0.lock().throttled < throttled {
                assert!(std::time::Instant::now() < deadline);
                std::thread::yield_now();
            }
        }
        let queues = pool.0.lock();
        assert_eq!((queues.threads, queues.ahead.len()), (MIN_THREADS, 1000 - MAX_THREADS));
        drop(queues);
        while running.len() < MAX_THREADS {
            running.pop_front().unwrap().send(0).unwrap();
            running.extend([next_start(), next_start()]);
        }
    }
}
