//! The threads that all logs of a data directory share.
//!
//! A write never waits for a thread, so a slow sync delays no other store. Chores, such as opening a log, take turns on a
//! few threads. The blocking threads of tokio would not do: they are limited, and end with their runtime.

use std::collections::VecDeque;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::{io, thread};

use crate::supervisor::Supervisor;

/// The number of threads that wait for a task. Further threads end.
const IDLE_THREADS_MAX: usize = 8;
/// The number of chores that run at once.
const RUNNING_CHORES_MAX: usize = 4;
/// Hundreds of stores may write at once, and their stacks count towards `ulimit -v`.
const STACK_BYTES: usize = 512 << 10;

type Task = Box<dyn FnOnce() + Send>;

#[derive(Default)]
pub(super) struct Pool {
    pub(super) supervisor: Supervisor,
    state: Mutex<State>,
    has_tasks: Condvar,
}

/// The queues are bounded by the number of logs.
#[derive(Default)]
struct State {
    tasks: VecDeque<Task>,
    chores: VecDeque<Task>,
    running_chores: usize,
    /// The threads that run no task, including those that are starting.
    idle_threads: usize,
    has_thread: bool,
    is_closed: bool,
}

impl Pool {
    /// Starts the first thread. It stays, so a task runs at last even if the system has no further threads.
    pub(super) fn start(self: &Arc<Self>) -> io::Result<()> {
        let mut state = self.state();
        if state.has_thread {
            Ok(())
        } else {
            self.add_thread(&mut state)
        }
    }

    pub(super) fn run(self: &Arc<Self>, task: impl FnOnce() + Send + 'static) {
        let mut state = self.state();
        state.tasks.push_back(Box::new(task));
        if state.tasks.len() <= state.idle_threads {
            drop(state);
            self.has_tasks.notify_one();
        } else if let Err(error) = self.add_thread(&mut state) {
            tracing::debug!(%error, "a log waits for the thread of another store");
        }
    }

    pub(super) fn run_chore(self: &Arc<Self>, chore: impl FnOnce() + Send + 'static) {
        let mut state = self.state();
        state.chores.push_back(Box::new(chore));
        if state.running_chores < RUNNING_CHORES_MAX {
            state.running_chores += 1;
            drop(state);
            let pool = self.clone();
            self.run(move || {
                std::iter::from_fn(|| pool.next_chore()).for_each(|chore| pool.execute(chore))
            });
        }
    }

    pub(super) fn has_waiting_chores(&self) -> bool {
        !self.state().chores.is_empty()
    }

    /// From now on, each thread ends when it finds no task.
    pub(super) fn close(&self) {
        self.state().is_closed = true;
        self.has_tasks.notify_all();
    }

    fn add_thread(self: &Arc<Self>, state: &mut State) -> io::Result<()> {
        let pool = self.clone();
        thread::Builder::new()
            .name("dhlrs log".to_owned())
            .stack_size(STACK_BYTES)
            .spawn(move || {
                while let Some(task) = pool.next_task() {
                    pool.execute(task);
                    pool.state().idle_threads += 1;
                }
            })?;
        state.idle_threads += 1;
        state.has_thread = true;
        Ok(())
    }

    /// The thread survives a panic, because it must still close the other logs.
    fn execute(&self, task: Task) {
        self.supervisor.call("the thread of a log", task);
    }

    fn next_task(&self) -> Option<Task> {
        let waits = |state: &mut State| {
            state.tasks.is_empty() && !state.is_closed && state.idle_threads <= IDLE_THREADS_MAX
        };
        let mut state = self
            .has_tasks
            .wait_while(self.state(), waits)
            .unwrap_or_else(PoisonError::into_inner);
        state.idle_threads -= 1;
        state.tasks.pop_front()
    }

    fn next_chore(&self) -> Option<Task> {
        let mut state = self.state();
        let chore = state.chores.pop_front();
        state.running_chores -= usize::from(chore.is_none());
        chore
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{Barrier, mpsc};
    use std::time::Duration;

    use super::*;

    #[test]
    fn blocked_tasks_and_chores_delay_no_task() {
        const BLOCKED: usize = 3 * IDLE_THREADS_MAX;
        let pool = Arc::<Pool>::default();
        let all_run = Arc::new(Barrier::new(BLOCKED));
        let (done, results) = mpsc::channel();
        for number in 0..BLOCKED {
            let all_run = all_run.clone();
            let done = done.clone();
            let task = move || done.send(all_run.wait()).unwrap();
            if number < RUNNING_CHORES_MAX {
                pool.run_chore(task)
            } else {
                pool.run(task)
            }
        }
        for _ in 0..BLOCKED {
            results.recv_timeout(Duration::from_secs(60)).unwrap();
        }
        pool.close();
    }
}
