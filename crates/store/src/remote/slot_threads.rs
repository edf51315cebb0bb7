//! The threads that wait for the writes of slots. There are as many as slots have been in flight at once.

use ottla_sync::Mutex;
use std::io;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, Weak};

type Write = Box<dyn FnOnce() + Send>;

/// A write, and the only sender to its thread. So an idle thread ends when [`SlotThreads`] is dropped.
struct Assignment {
    write: Write,
    thread: Sender<Assignment>,
}

/// The thread that has worked last is at the end.
type IdleThreads = Mutex<Vec<Sender<Assignment>>>;

#[derive(Default)]
pub(super) struct SlotThreads(Arc<IdleThreads>);

impl SlotThreads {
    /// Begins `write` at once, on an idle thread or a new one.
    pub(super) fn run(&self, write: impl FnOnce() + Send + 'static) -> io::Result<()> {
        let idle = self.0.lock().pop();
        let thread = idle.map_or_else(|| self.spawn(), Ok)?;
        let assignment = Assignment { write: Box::new(write), thread: thread.clone() };
        thread.send(assignment).map_err(|_| io::Error::other("the slot's thread has exited"))
    }

    fn spawn(&self) -> io::Result<Sender<Assignment>> {
        let (thread, assignments) = channel();
        let idle = Arc::downgrade(&self.0);
        std::thread::Builder::new()
            .name("ottla-slot".to_owned())
            .spawn(move || serve(&assignments, &idle))?;
        Ok(thread)
    }
}

fn serve(assignments: &Receiver<Assignment>, idle: &Weak<IdleThreads>) {
    for Assignment { write, thread } in assignments {
        write();
        if let Some(idle) = idle.upgrade() {
            idle.lock().push(thread);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::HashSet;
    use std::sync::Barrier;
    use std::time::{Duration, Instant};

    #[test]
    fn writes_overlap_and_later_ones_use_the_same_threads() {
        let threads = SlotThreads::default();
        let ids = Arc::new(Mutex::new(HashSet::new()));
        let together = Arc::new(Barrier::new(3));
        let deadline = Instant::now() + Duration::from_secs(60);
        for _ in 0..4 {
            for _ in 0..3 {
                let ids = Arc::clone(&ids);
                let together = Arc::clone(&together);
                let write = move || {
                    ids.lock().insert(std::thread::current().id());
                    together.wait();
                };
                threads.run(write).unwrap();
            }
            while threads.0.lock().len() < 3 {
                assert!(Instant::now() < deadline);
                std::thread::yield_now();
            }
        }
        assert_eq!(ids.lock().len(), 3);
    }
}
