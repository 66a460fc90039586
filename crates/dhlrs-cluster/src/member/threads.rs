//! The threads of a member. They are separate from the program's, so blocking application code
//! cannot make the session expire.

use std::num::NonZeroUsize;
use std::sync::Mutex;
use std::time::Duration;

use tokio::runtime::{Builder, Handle};
use tokio::sync::{oneshot, watch};

use crate::error::ClusterError;
use crate::mutex::lock;

const NAME: &str = "dhlrs-member";
const WORKERS_MIN: usize = 2;
const WORKERS_MAX: usize = 4;
/// How long the threads' shutdown waits for disk IO or a lookup.
const END_TIME_MAX: Duration = Duration::from_secs(10);

/// The threads of dropped members. A member's directory and port stay in use until its threads have exited.
static ENDING: Mutex<Vec<watch::Receiver<()>>> = Mutex::new(Vec::new());

/// A runtime that shuts down when this value is dropped.
pub(crate) struct Threads {
    handle: Handle,
    /// The sender of this channel is dropped when the threads have ended.
    have_ended: watch::Receiver<()>,
    _lives: oneshot::Sender<()>,
}

impl Threads {
    /// Waits for the threads of dropped members first, so that a member that starts again finds its directory free.
    pub(crate) async fn start() -> Result<Self, ClusterError> {
        let ending = lock(&ENDING).clone();
        for mut threads in ending {
            let _ = threads.changed().await;
        }
        let ((_lives, is_dropped), (started, handle)) = (oneshot::channel(), oneshot::channel());
        let (ends, have_ended) = watch::channel(());
        let run = move || {
            let cores = std::thread::available_parallelism().map_or(0, NonZeroUsize::get);
            match Builder::new_multi_thread()
                .worker_threads(cores.clamp(WORKERS_MIN, WORKERS_MAX))
                .thread_name(NAME)
                .enable_all()
                .build()
            {
                Ok(runtime) => {
                    drop(started.send(Ok(runtime.handle().clone())));
                    let _ = is_dropped.blocking_recv();
                    runtime.shutdown_timeout(END_TIME_MAX);
                }
                Err(error) => drop(started.send(Err(error))),
            }
            drop(ends);
        };
        std::thread::Builder::new()
            .name(NAME.to_owned())
            .spawn(run)
            .map_err(cannot_start)?;
        let handle = handle.await.map_err(cannot_start)?.map_err(cannot_start)?;
        Ok(Self {
            handle,
            have_ended,
            _lives,
        })
    }

    /// Runs the start of a member. A panic in a configuration callback propagates to the caller.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        start: impl Future<Output = Result<T, ClusterError>> + Send + 'static,
    ) -> Result<T, ClusterError> {
        match self.handle.spawn(start).await {
            Err(error) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
            started => started.map_err(cannot_start)?,
        }
    }
}

impl Drop for Threads {
    fn drop(&mut self) {
        let mut ending = lock(&ENDING);
        ending.retain(|threads| threads.has_changed().is_ok());
        ending.push(self.have_ended.clone());
    }
}

fn cannot_start(why: impl std::fmt::Display) -> ClusterError {
    ClusterError::config(format!("the threads of the member cannot start: {why}"))
}
