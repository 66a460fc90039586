//! Serialises the updates of one bag node within this process. Otherwise n calls would need about n²/2 tries.

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::timeout;

/// The queue and the number of pending calls for each bag node, keyed by path.
#[derive(Debug, Default)]
pub struct UpdateQueues(Mutex<BTreeMap<String, (Queue, usize)>>);

#[derive(Clone, Debug)]
struct Queue {
    turn: Arc<Semaphore>,
    /// The number of reads that the calls have made.
    reads: Arc<AtomicU64>,
}

/// A call in its queue.
#[derive(Debug)]
pub struct UpdateTurn<'a> {
    queues: &'a UpdateQueues,
    path: String,
    queue: Queue,
    /// `None`: the call is still waiting, or has skipped the queue.
    permit: Option<OwnedSemaphorePermit>,
}

impl UpdateQueues {
    /// Waits for the earlier calls. If they make no progress for `patience`, the call skips the
    /// queue. This is safe because its write has a precondition.
    pub async fn wait(&self, path: String, patience: Duration) -> UpdateTurn<'_> {
        let queue = {
            let mut queues = self.lock();
            let empty = || {
                (
                    Queue {
                        turn: Arc::new(Semaphore::new(1)),
                        reads: Arc::default(),
                    },
                    0,
                )
            };
            let (queue, calls) = queues.entry(path.clone()).or_insert_with(empty);
            *calls += 1;
            queue.clone()
        };
        let mut permit = pin!(queue.turn.clone().acquire_owned());
        let mut turn = UpdateTurn {
            queues: self,
            path,
            queue,
            permit: None,
        };
        loop {
            let reads = turn.queue.reads.load(Ordering::Relaxed);
            match timeout(patience, &mut permit).await {
                Err(_) if turn.queue.reads.load(Ordering::Relaxed) > reads => {}
                permit => {
                    turn.permit = permit.ok().and_then(Result::ok);
                    return turn;
                }
            }
        }
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, (Queue, usize)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl UpdateTurn<'_> {
    /// Records progress, so that later calls keep waiting instead of skipping the queue.
    pub fn note_progress(&self) {
        self.queue.reads.fetch_add(1, Ordering::Relaxed);
    }
}

impl Drop for UpdateTurn<'_> {
    fn drop(&mut self) {
        let mut queues = self.queues.lock();
        match queues.get_mut(&self.path) {
            Some((_, calls)) if *calls > 1 => *calls -= 1,
            _ => drop(queues.remove(&self.path)),
        }
    }
}
