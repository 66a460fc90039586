//! The handle that keeps a member running. Each primitive holds such a handle.

pub(crate) mod threads;

use std::fmt;
use std::sync::{Arc, Mutex, OnceLock, Weak};
use std::time::Duration;

use dhlrs_node::{Node, StoreHandle};
use tokio::runtime::Handle;
use tokio::sync::{oneshot, watch};
use tokio::task::JoinSet;

use crate::error::ClusterError;
use crate::member::threads::Threads;
use crate::mutex::lock;
use crate::process::Process;
use crate::process::phase::Phase;

/// How long [`MemberHandle::finish`] keeps voting while it waits for the other voters.
const STAY_TIME_MAX: Duration = Duration::from_secs(30);

/// When the last clone is dropped, the process leaves as if it had crashed.
#[derive(Clone)]
pub(crate) struct MemberHandle {
    pub(crate) process: Arc<Process>,
    running: Arc<Running>,
}

struct Running {
    /// `None`: the process has left the cluster.
    node: Arc<Mutex<Option<Node>>>,
    /// Asks the process to leave, after waiting up to the given time for the other voters. `None`: the request was
    /// already sent.
    close: Mutex<Option<oneshot::Sender<Duration>>>,
    /// The sender of this channel is dropped when all tasks have ended.
    has_left: watch::Receiver<()>,
    /// The task that owns all other tasks.
    _task: JoinSet<()>,
    /// The runtime of the member.
    runtime: Handle,
    /// The member's threads, and the application's runtime. Unset if the member runs on the application's runtime.
    threads: OnceLock<(Threads, Handle)>,
}

impl Drop for Running {
    fn drop(&mut self) {
        drop(lock(&self.node).take());
    }
}

/// A [`MemberHandle`] that does not keep the member running.
pub(crate) struct WeakMember(Weak<Process>, Weak<Running>);

impl WeakMember {
    pub(crate) fn upgrade(&self) -> Option<MemberHandle> {
        Some(MemberHandle {
            process: self.0.upgrade()?,
            running: self.1.upgrade()?,
        })
    }
}

impl MemberHandle {
    /// Runs the member until the future returned by `life` completes. `life` receives the node, and the request to
    /// leave.
    pub(crate) fn run<F>(
        process: Arc<Process>,
        node: Node,
        life: impl FnOnce(Arc<Mutex<Option<Node>>>, oneshot::Receiver<Duration>) -> F,
    ) -> Self
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let node = Arc::new(Mutex::new(Some(node)));
        let (close, is_closed) = oneshot::channel();
        let (leaves, has_left) = watch::channel(());
        let life = life(node.clone(), is_closed);
        let mut task = JoinSet::new();
        task.spawn(async move {
            life.await;
            drop(leaves);
        });
        let running = Running {
            node,
            close: Mutex::new(Some(close)),
            has_left,
            _task: task,
            runtime: Handle::current(),
            threads: OnceLock::new(),
        };
        let running = Arc::new(running);
        Self { process, running }
    }

    pub(crate) fn program_runtime(&self) -> &Handle {
        self.running
            .threads
            .get()
            .map_or(&self.running.runtime, |(_, program)| program)
    }

    pub(crate) fn downgrade(&self) -> WeakMember {
        WeakMember(Arc::downgrade(&self.process), Arc::downgrade(&self.running))
    }

    /// Whether the member is neither closing nor stopped.
    pub(crate) fn is_serving(&self) -> bool {
        self.process.phase() == Phase::Serving && self.running.has_left.has_changed().is_ok()
    }

    /// Takes ownership of the member's threads, and records the current runtime as the application's runtime.
    pub(crate) fn keep_threads(&self, threads: Threads) {
        self.running
            .threads
            .get_or_init(|| (threads, Handle::current()));
    }

    pub(crate) fn store(&self) -> StoreHandle {
        self.process.first.store.clone()
    }

    pub(crate) fn with_node<T>(&self, read: impl FnOnce(&Node) -> T) -> Result<T, ClusterError> {
        let node = lock(&self.running.node);
        node.as_ref().map(read).ok_or_else(ClusterError::closed)
    }

    pub(crate) async fn stopped(&self) -> ClusterError {
        // Nothing is ever sent on this channel, so this completes when the sender is dropped.
        let _ = self.running.has_left.clone().changed().await;
        // If the runtime shut down, no reason has been recorded.
        self.process.end(ClusterError::closed());
        self.process.ended().await
    }

    pub(crate) async fn close(&self) {
        self.leave(Duration::ZERO).await;
    }

    pub(crate) async fn finish(&self) {
        self.leave(STAY_TIME_MAX).await;
    }

    async fn leave(&self, stay: Duration) {
        if let Some(close) = lock(&self.running.close).take() {
            self.process.phase.send_replace(Phase::Finishing);
            let _ = close.send(stay);
        }
        self.stopped().await;
    }
}

impl fmt::Debug for MemberHandle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "MemberHandle({})", self.process.node_name)
    }
}
