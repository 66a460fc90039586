//! Lets the calls of `compute` for one key take turns in this process. Otherwise n calls would need about n²/2 tries.

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::timeout;

use crate::mutex::lock;

/// The line of each key that has calls, by its path, with their number.
#[derive(Debug, Default)]
pub(crate) struct Turns(Mutex<BTreeMap<String, (Line, usize)>>);

#[derive(Clone, Debug)]
struct Line {
    turn: Arc<Semaphore>,
    /// The number of reads that the calls have made.
    reads: Arc<AtomicU64>,
}

/// A call in its line.
pub(crate) struct Turn<'a> {
    turns: &'a Turns,
    path: String,
    line: Line,
    /// `None`: the call waits, or has gone ahead.
    permit: Option<OwnedSemaphorePermit>,
}

impl Turns {
    /// Waits for the earlier calls. If they make no progress for `patience`, the call goes ahead: its write has a condition.
    pub(crate) async fn wait(&self, path: String, patience: Duration) -> Turn<'_> {
        let line = {
            let mut lines = lock(&self.0);
            let empty = || {
                (
                    Line {
                        turn: Arc::new(Semaphore::new(1)),
                        reads: Arc::default(),
                    },
                    0,
                )
            };
            let (line, calls) = lines.entry(path.clone()).or_insert_with(empty);
            *calls += 1;
            line.clone()
        };
        let mut permit = pin!(line.turn.clone().acquire_owned());
        let mut turn = Turn {
            turns: self,
            path,
            line,
            permit: None,
        };
        loop {
            let reads = turn.line.reads.load(Ordering::Relaxed);
            match timeout(patience, &mut permit).await {
                Err(_) if turn.line.reads.load(Ordering::Relaxed) > reads => {}
                permit => {
                    turn.permit = permit.ok().and_then(Result::ok);
                    return turn;
                }
            }
        }
    }
}

impl Turn<'_> {
    pub(crate) fn note_progress(&self) {
        self.line.reads.fetch_add(1, Ordering::Relaxed);
    }
}

impl Drop for Turn<'_> {
    fn drop(&mut self) {
        let mut lines = lock(&self.turns.0);
        match lines.get_mut(&self.path) {
            Some((_, calls)) if *calls > 1 => *calls -= 1,
            _ => drop(lines.remove(&self.path)),
        }
    }
}
