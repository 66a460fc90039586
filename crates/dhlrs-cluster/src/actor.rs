//! Actors: objects that keep their state in the store, and run in one process at a time.
//!
//! The actor N of the type T runs in the process that holds the lock `actor:T:N`. The actor's state is stored at
//! `actors.T.N`.

mod caller;
pub(crate) mod context;
pub(crate) mod dispatch;
pub(crate) mod effects;
pub(crate) mod host;
mod instance;
mod mailbox;
mod stored;

use std::fmt;
use std::time::Duration;

use dhlrs_store::cluster_layout::ACTOR_LOCK_PREFIX;
use futures_util::future::BoxFuture;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use crate::actor::context::HostOptions;
use crate::error::{ClusterError, ClusterErrorKind};
use crate::json::to_json;
use crate::process::phase::Phase;

pub use crate::actor::caller::ActorRef;

/// The maximum size in bytes of a call's arguments as JSON, and of its result.
pub const ACTOR_ARGUMENTS_BYTES_MAX: usize = 256 << 10;
/// The maximum number of calls that can be queued for one actor.
pub const ACTOR_CALLS_MAX: usize = 1_024;
/// The name of the call that deletes an actor. No method can have it.
pub(crate) const DELETE: &str = "#delete";
/// The timeout for finding a host. The same timeout applies again to waiting for the host's answer.
const CALL_TIME_MAX: Duration = Duration::from_secs(30);

/// A type whose values run as actors. [`#[actor]`](crate::actor) implements this trait.
///
/// An actor that has no state yet begins with `Default`. A call saves the fields that it has
/// changed. Stored fields that the type does not have are preserved.
pub trait Actor: Default + Serialize + DeserializeOwned + Send + 'static {
    /// The name of the type in the store, and in calls. A renamed type does not inherit the state, unless
    /// `#[actor(name = "…")]` fixes this name.
    const NAME: &'static str;
    /// The proxy type. It has the same methods as the actor, and forwards each call to the actor's host.
    type Proxy;

    /// Wraps the address of an actor.
    #[doc(hidden)]
    fn proxy(actor: ActorRef) -> Self::Proxy;

    /// Runs a method, and returns its result as JSON. `None`: the type has no such method.
    #[doc(hidden)]
    fn dispatch<'a>(&'a mut self, method: &str, arguments: &'a str) -> Option<Dispatched<'a>>;

    /// Whether a method takes `&mut self`.
    #[doc(hidden)]
    #[must_use]
    fn is_changing(method: &str) -> bool;

    /// Whether a method is marked `#[read_only]`.
    #[doc(hidden)]
    #[must_use]
    fn is_read_only(_method: &str) -> bool {
        false
    }

    /// Checks that the hosting process provides the context value that the actor's methods require.
    ///
    /// # Errors
    ///
    /// [`Config`](ClusterErrorKind::Config).
    #[doc(hidden)]
    fn check(_: &HostOptions) -> Result<(), ClusterError> {
        Ok(())
    }
}

/// A running method of an actor.
#[doc(hidden)]
pub type Dispatched<'a> = BoxFuture<'a, Result<String, ClusterError>>;

/// Decodes the arguments of a call, for a method that takes `count` of them. A caller of another version may send fewer or
/// more, so missing arguments are null, and surplus ones must be null.
///
/// # Errors
///
/// [`BadValue`](ClusterErrorKind::BadValue).
#[doc(hidden)]
pub fn arguments_from<T: DeserializeOwned>(json: &str, count: usize) -> Result<T, ClusterError> {
    let fitted = |error| {
        // A call without arguments has the JSON of a unit, which is null.
        let given = serde_json::from_str::<Option<Vec<&RawValue>>>(json)?.unwrap_or_default();
        if given.len() == count
            || given
                .iter()
                .skip(count)
                .any(|surplus| surplus.get() != "null")
        {
            return Err(error);
        }
        let padded = given
            .iter()
            .map(|argument| argument.get())
            .chain(std::iter::repeat("null"));
        let list = Vec::from_iter(padded.take(count)).join(",");
        serde_json::from_str(&if count == 0 {
            "null".to_owned()
        } else {
            format!("[{list}]")
        })
    };
    serde_json::from_str(json).or_else(fitted).map_err(|error| {
        ClusterError::bad_value(Mismatch(format!(
            "the arguments do not match the host's method: {error}"
        )))
    })
}

/// Why this version of the program cannot begin a call, which another version may be able to run.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
struct Mismatch(String);

/// Encodes the arguments or the result of a call.
///
/// # Errors
///
/// [`BadValue`](ClusterErrorKind::BadValue), [`TooLarge`](ClusterErrorKind::TooLarge).
#[doc(hidden)]
pub fn result_to(value: &impl Serialize) -> Result<String, ClusterError> {
    let json = to_json(value)?;
    if json.len() > ACTOR_ARGUMENTS_BYTES_MAX {
        let message = format!(
            "the arguments or the result of an actor's method have {} bytes, limit {ACTOR_ARGUMENTS_BYTES_MAX}",
            json.len()
        );
        return Err(ClusterError::new(ClusterErrorKind::TooLarge, message));
    }
    Ok(json)
}

/// The type and the name of an actor.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct ActorId {
    actor: String,
    pub(crate) name: String,
}

impl ActorId {
    fn lock_name(&self) -> String {
        format!("{ACTOR_LOCK_PREFIX}{}:{}", self.actor, self.name)
    }
}

impl fmt::Display for ActorId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {:?}", self.actor, self.name)
    }
}

/// A call, sent as JSON between members.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct ActorCall {
    #[serde(flatten)]
    to: ActorId,
    method: String,
    arguments: String,
    /// A random id by which a [`Cancellation`] refers to this call.
    id: u64,
    /// The actors whose methods wait for this call, the outermost first.
    callers: Vec<ActorId>,
}

impl ActorCall {
    /// A closing process still serves calls made by running actor methods, so that those methods can complete.
    fn may_begin(&self, phase: Phase) -> bool {
        phase == Phase::Serving || phase == Phase::Finishing && !self.callers.is_empty()
    }
}

/// The answer to an [`ActorCall`].
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum ActorAnswer {
    /// The result, as JSON.
    Done(String),
    /// The call has not run, and another process may be the host.
    NotHere,
    Failed(ClusterErrorKind, String),
    /// The call has not run, for this reason, and the host has released the actor. A host of another version may run it.
    Mismatch(String),
}

/// Tells a host that the caller no longer waits.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Cancellation {
    at: ActorId,
    id: u64,
}
