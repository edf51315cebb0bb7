//! The threads that download for readers. They exist only while there is work.
//!
//! A request that the store throttles keeps its thread while it backs off, so throttling lowers the request rate.

use ottla_sync::Mutex;
use std::collections::VecDeque;
use std::sync::Arc;

const MAX_THREADS: usize = 64;

type Task = Box<dyn FnOnce() + Send>;

#[derive(Default)]
pub(crate) struct DownloadPool(Arc<Mutex<Queues>>);

#[derive(Default)]
struct Queues {
    /// Requests are waiting for these.
    urgent: VecDeque<Task>,
    ahead: VecDeque<Task>,
    threads: usize,
}

impl DownloadPool {
    /// If the system refuses every thread, the task is dropped.
    pub(crate) fn run(&self, is_urgent: bool, task: Task) {
        let mut queues = self.0.lock();
        if queues.threads < MAX_THREADS {
            let shared = Arc::clone(&self.0);
            let thread = std::thread::Builder::new().name("ottla-download".to_owned());
            queues.threads += usize::from(thread.spawn(move || work(&shared)).is_ok());
        }
        if queues.threads > 0 {
            let queue = if is_urgent { &mut queues.urgent } else { &mut queues.ahead };
            queue.push_back(task);
        }
    }
}

fn work(shared: &Mutex<Queues>) {
    loop {
        let mut queues = shared.lock();
        let Some(task) = queues.urgent.pop_front().or_else(|| queues.ahead.pop_front()) else {
            queues.threads -= 1;
            return;
        };
        drop(queues);
        // The panic hook has reported it, and the tasks behind it still need this thread.
        let _ = std::panic::catch_unwind(std::panic::AssertUnwindSafe(task));
    }
}
