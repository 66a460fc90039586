//! The options of a host, and the scope in which a method runs.

use std::any::Any;
use std::fmt;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use crate::actor::ActorId;
use crate::actor::effects::Effects;
use crate::actor::host::{Hosted, Hosts};
use crate::actor::mailbox::Mailbox;

tokio::task_local! {
    pub(crate) static SCOPE: Scope;
}

pub(crate) fn is_in_method() -> bool {
    SCOPE.try_with(|_| ()).is_ok()
}

/// The context of the method that the current task is running.
pub(crate) struct Scope {
    pub(crate) hosts: Arc<Hosts>,
    pub(crate) hosted: Arc<Hosted>,
    pub(crate) actor: ActorId,
    pub(super) mailbox: Arc<Mailbox>,
    pub(crate) effects: Arc<Mutex<Effects>>,
    /// The actors whose methods wait for this method, the outermost first.
    pub(super) callers: Vec<ActorId>,
}

/// The options of [`Cluster::host_with`](crate::Cluster::host_with).
#[derive(Clone, Default)]
#[must_use = "options do nothing until `Cluster::host_with` takes them"]
pub struct HostOptions {
    pub(super) deadline: Option<Duration>,
    pub(crate) value: Option<Arc<dyn Any + Send + Sync>>,
}

impl HostOptions {
    /// Creates options with no deadline and no context value.
    pub fn new() -> Self {
        Self::default()
    }

    /// Cancels a method at its first `await` after this time. The actor's state is rolled back, and the next call runs.
    pub fn deadline(mut self, deadline: Duration) -> Self {
        self.deadline = Some(deadline);
        self
    }

    /// Sets the value returned by [`ActorContext::value`](crate::ActorContext::value), such as a pool of connections.
    pub fn value(mut self, value: impl Any + Send + Sync) -> Self {
        self.value = Some(Arc::new(value));
        self
    }
}

impl fmt::Debug for HostOptions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("HostOptions")
            .field("deadline", &self.deadline)
            .finish_non_exhaustive()
    }
}
