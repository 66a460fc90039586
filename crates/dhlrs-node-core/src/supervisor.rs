//! Stops the whole node when one of its essential tasks or threads fails.
//!
//! | part | fails when it |
//! |---|---|
//! | listeners, dialers, discovery in a radio mesh, administration, the tasks of a cluster's member | ends or panics |
//! | the driver, the threads of logs, checkpoints and blobs, the long computations of stores | panics |
//! | topics, collectors of attributions, fetchers of attachments and of keys for JWTs, upkeep of history and invitations | panics |
//!
//! The parts of the last two rows end on purpose when their work is done. A connection is not essential, and neither is the
//! code of users: resolvers, functions, triggers, reducers and actors.

use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};

use futures_util::FutureExt;
use tokio::sync::watch;
use tokio::task::{JoinError, JoinSet};

/// Records the first failure of an essential part, and ends all supervised tasks. Cheap to clone.
#[doc(hidden)]
#[derive(Clone, Debug, Default)]
pub struct Supervisor(watch::Sender<Life>);

#[derive(Debug, Default)]
enum Life {
    #[default]
    Running,
    /// The owner has dropped the node, so its parts may end.
    Dropped,
    /// The message for the node's callers.
    Failed(String),
}

impl Supervisor {
    /// Runs a task whose panic stops the node. `None`: this or another part has failed.
    pub fn task<F: Future>(
        &self,
        part: &'static str,
        task: F,
    ) -> impl Future<Output = Option<F::Output>> + use<F> {
        // Without the box, each wrapper would hold another copy of a large future.
        let (supervisor, task) = (self.clone(), Box::pin(task));
        async move {
            let ended = tokio::select! {
                biased;
                _ = supervisor.failed() => return None,
                ended = AssertUnwindSafe(task).catch_unwind() => ended,
            };
            ended
                .map_err(|panic| supervisor.panicked(part, &*panic))
                .ok()
        }
    }

    /// Like [`task`](Self::task), for a task that must run for as long as the node.
    pub fn service<F: Future>(
        &self,
        part: &'static str,
        task: F,
    ) -> impl Future<Output = ()> + use<F> {
        let supervisor = self.clone();
        self.task(part, task)
            .map(move |_| supervisor.fail(part, "has ended"))
    }

    /// Runs blocking work whose panic stops the node. `None`: it has panicked.
    pub(crate) fn call<T>(&self, part: &'static str, work: impl FnOnce() -> T) -> Option<T> {
        let ended = catch_unwind(AssertUnwindSafe(work));
        ended.map_err(|panic| self.panicked(part, &*panic)).ok()
    }

    /// Waits until a part has failed, and returns the message for the node's callers.
    pub async fn failed(&self) -> String {
        let mut life = self.0.subscribe();
        loop {
            if let Some(message) = self.failure() {
                return message;
            }
            // This cannot fail, because `self` is a sender.
            let _ = life.changed().await;
        }
    }

    /// `None`: no part has failed.
    pub(crate) fn failure(&self) -> Option<String> {
        match &*self.0.borrow() {
            Life::Failed(message) => Some(message.clone()),
            Life::Running | Life::Dropped => None,
        }
    }

    pub(crate) fn note_dropped(&self) {
        self.end(Life::Dropped);
    }

    fn panicked(&self, part: &str, panic: &(dyn Any + Send)) {
        let text = dhlrs_trigger::panic_message(panic).unwrap_or_default();
        self.fail(part, &format!("has panicked: {text:?}"));
    }

    fn fail(&self, part: &str, how: &str) {
        let message = format!("the node has stopped, because {part} {how}");
        if self.end(Life::Failed(message.clone())) {
            tracing::error!("{message}");
        }
    }

    /// Returns whether the node was running.
    fn end(&self, end: Life) -> bool {
        self.0.send_if_modified(|life| {
            let is_running = matches!(life, Life::Running);
            if is_running {
                *life = end;
            }
            is_running
        })
    }
}

/// Supervised tasks, which end when this is dropped.
#[derive(Debug)]
pub struct Tasks {
    supervisor: Supervisor,
    running: JoinSet<()>,
}

impl Tasks {
    /// Creates an empty set.
    pub fn new(supervisor: &Supervisor) -> Self {
        Self {
            supervisor: supervisor.clone(),
            running: JoinSet::new(),
        }
    }

    /// Spawns a [`Supervisor::task`].
    pub fn task(&mut self, part: &'static str, task: impl Future + Send + 'static) {
        self.running
            .spawn(self.supervisor.task(part, task.map(drop)).map(drop));
    }

    /// Spawns a [`Supervisor::service`].
    pub fn service(&mut self, part: &'static str, task: impl Future + Send + 'static) {
        self.running
            .spawn(self.supervisor.service(part, task.map(drop)));
    }

    /// Aborts all tasks, and waits until they have ended.
    pub async fn shutdown(&mut self) {
        self.running.shutdown().await;
    }
}

/// Passes the panic of a child task on to the supervised task that has awaited it. `None`: the runtime is shutting down.
pub fn joined<T>(result: Result<T, JoinError>) -> Option<T> {
    match result.map_err(JoinError::try_into_panic) {
        Err(Ok(panic)) => resume_unwind(panic),
        result => result.ok(),
    }
}
