//! The context that an actor's method can accept as an argument.

use std::any::{Any, type_name};
use std::fmt;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use serde::Serialize;

use crate::actor::context::{HostOptions, SCOPE};
use crate::actor::effects::Effects;
use crate::cluster::Cluster;
use crate::error::ClusterError;
use crate::mutex::lock;

/// The optional first argument of an actor's method: `context: &ActorContext<Pool>`. Callers of the proxy omit this
/// argument.
pub struct ActorContext<V = ()> {
    name: String,
    cluster: Cluster,
    value: Arc<V>,
    effects: Arc<Mutex<Effects>>,
}

impl<V> ActorContext<V> {
    /// The name of this actor.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the cluster member that hosts this actor.
    #[must_use]
    pub fn cluster(&self) -> &Cluster {
        &self.cluster
    }

    /// Returns the [context value](HostOptions::value) that the host supplied.
    #[must_use]
    pub fn value(&self) -> &V {
        &self.value
    }

    /// Pushes a job to the [queue](Cluster::dqueue) of this name, in the same write as the actor's state. So a call that is
    /// rolled back pushes nothing. If the job cannot be stored, the call fails.
    pub fn push(&self, queue: &str, job: impl Serialize) {
        self.push_after(queue, job, Duration::ZERO);
    }

    /// Like [`push`](Self::push), but the job becomes ready after a delay.
    pub fn push_after(&self, queue: &str, job: impl Serialize, delay: Duration) {
        lock(&self.effects).push(queue, &job, delay);
    }

    /// Deletes the actor's state when this method has returned, instead of saving it. A later call begins with `Default`.
    pub fn delete(&self) {
        lock(&self.effects).deletes = true;
    }
}

impl<V: Any + Send + Sync> ActorContext<V> {
    /// Returns the context of the method that the current task is running.
    ///
    /// # Errors
    ///
    /// [`Config`](crate::ClusterErrorKind::Config) if called outside an actor host.
    #[doc(hidden)]
    pub fn present() -> Result<Self, ClusterError> {
        let context = SCOPE.try_with(|scope| {
            Ok(Self {
                name: scope.actor.name.clone(),
                cluster: Cluster {
                    member: scope
                        .hosted
                        .member
                        .upgrade()
                        .ok_or_else(ClusterError::closed)?,
                    hosts: scope.hosts.clone(),
                },
                value: Self::value_in(&scope.hosted.options)?,
                effects: scope.effects.clone(),
            })
        });
        context.unwrap_or_else(|_| {
            Err(ClusterError::config(
                "only a host can run a method with a context",
            ))
        })
    }

    /// Returns the value for a context of this type. The value `()` is available at every host.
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

impl<V> fmt::Debug for ActorContext<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ActorContext({:?})", self.name)
    }
}
