//! Keeps expensive requests off the network threads.
//!
//! Every request begins on the thread of its connection, and most end there. A request that finds that it has much to
//! do calls [`move_to`]. Its future then continues as a task of a [`Pool`], until it ends or its connection drops it.
//! The tasks of a pool take turns, so a task must yield between the parts of its work: see [`WorkClock`].
//!
//! A large answer is charged to a budget while it is built: see [`Work::charge`].
//!
//! A simulation has no pools. Its requests take the same steps on the thread of their connection.

mod answer_budget;
mod clock;
pub(crate) mod pieces;
pub(crate) mod whole_match;

pub(crate) use answer_budget::{AnswerCharge, SMALL_ANSWER};
pub(crate) use clock::WorkClock;

use crate::Limits;
use answer_budget::AnswerBudget;
use std::cell::RefCell;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::{Arc, OnceLock};
use std::task::Poll;
use std::time::Duration;
use tokio::runtime::{Builder, Runtime};
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::task::AbortHandle;

/// The most threads that read the disk for the tasks of one pool.
const MAX_READER_THREADS: usize = 8;
/// The most stored batches that are in memory because they wait for [`Pool::Batches`].
const MAX_WAITING_BATCHES: usize = 8;
/// The most lists of stored rows that are in memory because they wait for [`Pool::Patterns`].
const MAX_WAITING_LISTS: usize = 4;

/// Threads for one kind of work, so that one kind does not delay another. They start with their first task.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Pool {
    /// Authorizes large requests, and builds and encodes large answers.
    Answers,
    /// Checks, decompresses and compresses record batches.
    Batches,
    /// Compiles and matches regular expressions.
    Patterns,
    /// Parses and compares schemas.
    Schemas,
    /// Parses and compiles the schemas that take much memory.
    LargeSchemas,
}

impl Pool {
    fn start(self, io_threads: usize) -> Option<Runtime> {
        let (name, threads) = match self {
            Pool::Answers => ("ottla-answers", io_threads),
            Pool::Batches => ("ottla-batches", io_threads),
            // The memory limit counts one match.
            Pool::Patterns => ("ottla-patterns", 1),
            Pool::Schemas => ("ottla-schemas", 4),
            // An allocator keeps freed memory for the thread that took it, so each further thread would multiply it.
            Pool::LargeSchemas => ("ottla-compiler", 1),
        };
        let runtime = Builder::new_multi_thread()
            .worker_threads(threads)
            .max_blocking_threads(MAX_READER_THREADS)
            .thread_name(name)
            // A new task waits for two parts of other tasks, not for dozens.
            .global_queue_interval(2)
            .enable_time()
            .build();
        runtime.inspect_err(|error| tracing::error!(%error, "cannot start the {name} threads")).ok()
    }
}

/// The pools of a broker, and the budget of the answers that are being built.
#[derive(Clone, Debug)]
pub(crate) struct Work(Arc<Resources>);

#[derive(Debug)]
struct Resources {
    /// None in a simulation.
    runtimes: Option<[OnceLock<Option<Runtime>>; 5]>,
    io_threads: usize,
    answers: AnswerBudget,
    waiting_batches: Semaphore,
    waiting_lists: Semaphore,
    max_time: Duration,
}

impl Drop for Resources {
    fn drop(&mut self) {
        let started = self.runtimes.take().into_iter().flatten().filter_map(OnceLock::into_inner);
        // This may run in a task, which must not wait for threads.
        started.flatten().for_each(Runtime::shutdown_background);
    }
}

/// The state of one request. It moves between threads with the request's future.
#[derive(Debug, Default)]
struct RequestState {
    /// The pool that runs the request; none on the thread of its connection.
    pool: Option<Pool>,
    /// The pool to which the request wants to move.
    destination: Option<Pool>,
    charge: AnswerCharge,
}

tokio::task_local! {
    static REQUEST: RefCell<RequestState>;
}

/// Calls the function with the state of the current request; none outside [`Work::run`].
fn with_request<T>(use_state: impl FnOnce(&mut RequestState) -> T) -> Option<T> {
    REQUEST.try_with(|state| use_state(&mut state.borrow_mut())).ok()
}

/// Continues the current request in a pool. Does nothing outside [`Work::run`].
pub(crate) async fn move_to(pool: Pool) {
    let request_move = |state: &mut RequestState| {
        state.destination = (state.pool != Some(pool)).then_some(pool);
        state.destination.is_some()
    };
    let mut is_leaving = with_request(request_move).unwrap_or(false);
    // No waker is needed: the pool polls the future when it receives it.
    poll_fn(|_| if std::mem::take(&mut is_leaving) { Poll::Pending } else { Poll::Ready(()) }).await;
}

/// The future of a request with its state.
struct Task<T> {
    future: Pin<Box<dyn Future<Output = T> + Send>>,
    state: RequestState,
}

impl<T> Task<T> {
    /// Polls the future until it has its output, or wants to move.
    async fn advance(mut self) -> (Task<T>, Option<T>) {
        let output = poll_fn(|cx| {
            let polled = REQUEST.sync_scope(RefCell::new(std::mem::take(&mut self.state)), || {
                let polled = self.future.as_mut().poll(cx);
                self.state = REQUEST.with(RefCell::take);
                polled
            });
            match polled {
                Poll::Ready(output) => Poll::Ready(Some(output)),
                Poll::Pending if self.state.destination.is_some() => Poll::Ready(None),
                Poll::Pending => Poll::Pending,
            }
        });
        let output = output.await;
        (self, output)
    }
}

/// Ends a task of a pool when its connection drops the request.
struct AbortOnDrop(AbortHandle);

impl Drop for AbortOnDrop {
    fn drop(&mut self) {
        self.0.abort();
    }
}

impl Work {
    /// A simulation has no `io_threads`.
    pub(crate) fn new(limits: &Limits, io_threads: Option<usize>) -> Work {
        Work(Arc::new(Resources {
            runtimes: io_threads.map(|_| Default::default()),
            io_threads: io_threads.unwrap_or(0),
            answers: AnswerBudget::new(limits.max_answer_build_bytes),
            waiting_batches: Semaphore::new(MAX_WAITING_BATCHES),
            waiting_lists: Semaphore::new(MAX_WAITING_LISTS),
            max_time: limits.max_work_time,
        }))
    }

    /// Runs the future of a request, beginning on the calling thread. Returns its output, and the memory that it has
    /// charged in addition to `charge`.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        future: Pin<Box<dyn Future<Output = T> + Send>>,
        charge: AnswerCharge,
    ) -> (T, AnswerCharge) {
        let state = RequestState { charge, ..RequestState::default() };
        let (mut task, mut output) = Task { future, state }.advance().await;
        loop {
            if let Some(output) = output {
                return (output, task.state.charge);
            }
            (task, output) = Box::pin(self.advance_in_pool(task)).await;
        }
    }

    async fn advance_in_pool<T: Send + 'static>(&self, mut task: Task<T>) -> (Task<T>, Option<T>) {
        task.state.pool = task.state.destination.take();
        let Some(runtime) = task.state.pool.and_then(|pool| self.runtime(pool)) else {
            return task.advance().await;
        };
        let spawned = runtime.spawn(task.advance());
        let _abort = AbortOnDrop(spawned.abort_handle());
        // The runtime lives as long as `self`, and the task is aborted only with this future. So it has panicked.
        spawned.await.unwrap_or_else(|error| std::panic::resume_unwind(error.into_panic()))
    }

    fn runtime(&self, pool: Pool) -> Option<&Runtime> {
        self.0.runtimes.as_ref()?[pool as usize].get_or_init(|| pool.start(self.0.io_threads)).as_ref()
    }

    /// A clock for the patterns or batches of one request.
    pub(crate) fn clock(&self) -> WorkClock {
        WorkClock::new(self.0.runtimes.is_some().then_some(self.0.max_time))
    }

    /// Waits until the request may read a stored batch for [`Pool::Batches`].
    pub(crate) async fn batch_permit(&self) -> Option<SemaphorePermit<'_>> {
        self.0.waiting_batches.acquire().await.ok()
    }

    /// Waits until the request may read a list for [`Pool::Patterns`]. The permit replaces the charge of the list while
    /// it is matched, so that other answers do not wait for a slow pattern.
    pub(crate) async fn list_permit(&self) -> Option<SemaphorePermit<'_>> {
        self.0.waiting_lists.acquire().await.ok()
    }

    /// Charges memory that the current request takes for its answer. Once the answer is not small, the request leaves
    /// the thread of its connection, and waits until the budget has the bytes.
    pub(crate) async fn charge(&self, bytes: usize) {
        with_request(|state| state.charge.add(bytes));
        self.reserve(0).await;
    }

    /// As [`Work::charge`], for bytes that the request may take next. A later charge uses the reservation.
    pub(crate) async fn reserve(&self, bytes: usize) {
        if let Some(true) = with_request(|state| state.charge.is_large_with(bytes)) {
            Box::pin(self.reserve_in_pool(bytes)).await;
        }
    }

    async fn reserve_in_pool(&self, bytes: usize) {
        if let Some(None) = with_request(|state| state.pool) {
            move_to(Pool::Answers).await;
        }
        let Some(mut charge) = with_request(|state| std::mem::take(&mut state.charge)) else { return };
        self.0.answers.pay(&mut charge, bytes).await;
        with_request(|state| state.charge = charge);
    }
}

/// Returns what the current request has reserved and not used.
pub(crate) fn release_reservation() {
    with_request(|state| state.charge.shrink());
}

/// Returns all that the current request has charged.
pub(crate) fn release_charge() {
    with_request(|state| state.charge = AnswerCharge::default());
}

#[cfg(test)]
mod tests {
    use super::{AnswerCharge, Pool, Work, move_to};
    use crate::Limits;
    use tokio::sync::oneshot;

    fn thread_name() -> String {
        std::thread::current().name().unwrap_or_default().to_owned()
    }

    async fn threads_of_a_request(has_threads: bool) -> Vec<String> {
        let request = async {
            let mut names = vec![thread_name()];
            for pool in [Pool::Patterns, Pool::Patterns, Pool::Batches] {
                move_to(pool).await;
                names.push(thread_name());
            }
            names
        };
        Work::new(&Limits::default(), has_threads.then_some(2))
            .run(Box::pin(request), AnswerCharge::default())
            .await
            .0
    }

    #[tokio::test]
    async fn a_request_continues_in_the_pool_that_it_names() {
        let expected = [&thread_name(), "ottla-patterns", "ottla-patterns", "ottla-batches"];
        assert_eq!(threads_of_a_request(true).await, expected);
    }

    #[tokio::test]
    async fn a_simulated_request_stays_on_its_thread() {
        assert_eq!(threads_of_a_request(false).await, vec![thread_name(); 4]);
    }

    #[tokio::test]
    async fn a_request_that_is_dropped_ends_in_its_pool() {
        let work = Work::new(&Limits::default(), Some(2));
        let (started, has_started) = oneshot::channel();
        let (alive, has_ended) = oneshot::channel::<()>();
        let endless = async move {
            let _alive = alive;
            move_to(Pool::Patterns).await;
            started.send(()).unwrap();
            loop {
                tokio::task::yield_now().await;
            }
        };
        tokio::select! {
            ((), _) = work.run(Box::pin(endless), AnswerCharge::default()) => unreachable!(),
            _ = has_started => {}
        }
        assert!(has_ended.await.is_err());
    }
}
