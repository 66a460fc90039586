//! The options of a host, and the context in which a method runs.

use std::any::{Any, type_name};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use crate::actor::ActorId;
use crate::actor::host::Hosted;
use crate::actor::mailbox::Mailbox;
use crate::cluster::Cluster;
use crate::error::ClusterError;

tokio::task_local! {
    pub(super) static SCOPE: Scope;
}

pub(crate) fn is_in_method() -> bool {
    SCOPE.try_with(|_| ()).is_ok()
}

/// The surroundings of the method that the present task runs.
pub(super) struct Scope {
    pub(super) hosted: Arc<Hosted>,
    pub(super) actor: ActorId,
    pub(super) mailbox: Arc<Mailbox>,
    /// The actors whose methods wait for this one, the outermost first.
    pub(super) callers: Vec<ActorId>,
}

/// The options of [`Cluster::host_with`].
#[derive(Clone, Default)]
#[must_use = "options do nothing until `Cluster::host_with` takes them"]
pub struct HostOptions {
    pub(super) deadline: Option<Duration>,
    value: Option<Arc<dyn Any + Send + Sync>>,
}

impl HostOptions {
    /// No deadline, and no value.
    pub fn new() -> Self {
        Self::default()
    }

    /// Ends a method at its first `await` after this time. The state is then as before the call, and the next call runs.
    pub fn deadline(mut self, deadline: Duration) -> Self {
        self.deadline = Some(deadline);
        self
    }

    /// The value for [`ActorContext::value`], such as a pool of connections.
    pub fn value(mut self, value: impl Any + Send + Sync) -> Self {
        self.value = Some(Arc::new(value));
        self
    }
}

/// The optional first argument of an actor's method: `context: &ActorContext<Pool>`. Callers leave it out.
pub struct ActorContext<V = ()> {
    name: String,
    cluster: Cluster,
    value: Arc<V>,
}

impl<V> ActorContext<V> {
    /// The name of this actor.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// The member that hosts it.
    #[must_use]
    pub fn cluster(&self) -> &Cluster {
        &self.cluster
    }

    /// The [value of the host](HostOptions::value).
    #[must_use]
    pub fn value(&self) -> &V {
        &self.value
    }
}

impl<V: Any + Send + Sync> ActorContext<V> {
    /// The context of the method that the present task runs.
    ///
    /// # Errors
    ///
    /// [`Config`](crate::ClusterErrorKind::Config) outside a host.
    #[doc(hidden)]
    pub fn present() -> Result<Self, ClusterError> {
        let context = SCOPE.try_with(|scope| {
            Ok(Self {
                name: scope.actor.name.clone(),
                cluster: scope
                    .hosted
                    .cluster
                    .upgrade()
                    .ok_or_else(ClusterError::closed)?,
                value: Self::value_in(&scope.hosted.options)?,
            })
        });
        context.unwrap_or_else(|_| {
            Err(ClusterError::config(
                "only a host can run a method with a context",
            ))
        })
    }

    /// The value for a context of this type. Each host has `()`.
    ///
    /// # Errors
    ///
    /// [`Config`](crate::ClusterErrorKind::Config) if the options have no such value.
    #[doc(hidden)]
    pub fn value_in(options: &HostOptions) -> Result<Arc<V>, ClusterError> {
        let mut values = options.value.clone().into_iter().chain([Arc::new(()) as _]);
        values.find_map(|value| value.downcast().ok()).ok_or_else(|| {
            ClusterError::config(format!(
                "a method of the actor needs a value of the type {}: call host_with(HostOptions::new().value(…))",
                type_name::<V>()
            ))
        })
    }
}

impl fmt::Debug for HostOptions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("HostOptions")
            .field("deadline", &self.deadline)
            .finish_non_exhaustive()
    }
}

impl<V> fmt::Debug for ActorContext<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ActorContext({:?})", self.name)
    }
}
