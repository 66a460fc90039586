//! Actors: values of which one process at a time runs the methods, and whose state is in the store.
//!
//! The actor N of the type T runs at the holder of the lock `actor:T:N`. Its state is `actors.T.N`.

mod calling;
pub(crate) mod context;
pub(crate) mod dispatch;
pub(crate) mod host;
mod instance;
mod mailbox;

use std::fmt;
use std::time::Duration;

use futures_util::future::BoxFuture;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::actor::context::HostOptions;
use crate::error::{ClusterError, ClusterErrorKind};
use crate::json::to_json;
use crate::process::phase::Phase;

pub use crate::actor::calling::ActorRef;

/// The most bytes of a call's arguments as JSON, and of its result.
pub const ACTOR_ARGUMENTS_BYTES_MAX: usize = 256 << 10;
/// The most calls that wait for one actor.
pub const ACTOR_CALLS_MAX: usize = 1_024;
/// The time for which a call looks for a host, and then for which it waits for the answer.
const CALL_TIME_MAX: Duration = Duration::from_secs(30);

/// A type whose values run as actors. [`#[actor]`](crate::actor) implements it.
///
/// An actor that has no state yet begins with `Default`. Each call ends with a write of the state.
pub trait Actor: Default + Serialize + DeserializeOwned + Send + 'static {
    /// The name of the type in the store, and in calls. A renamed type is another one, without the former state.
    const NAME: &'static str;
    /// The type with the same methods, which calls them at the actor's host.
    type Proxy;

    /// Wraps the address of an actor.
    #[doc(hidden)]
    fn proxy(actor: ActorRef) -> Self::Proxy;

    /// Runs a method, and returns its result as JSON. `None`: the type has no such method.
    #[doc(hidden)]
    fn dispatch<'a>(&'a mut self, method: &str, arguments: &'a str) -> Option<Dispatched<'a>>;

    /// Checks that a host has the value which the contexts of the methods name.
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

/// Decodes the arguments of a call.
///
/// # Errors
///
/// [`BadValue`](ClusterErrorKind::BadValue).
#[doc(hidden)]
pub fn arguments_from<T: DeserializeOwned>(json: &str) -> Result<T, ClusterError> {
    serde_json::from_str(json).map_err(|error| {
        ClusterError::new(
            ClusterErrorKind::BadValue,
            format!("the arguments do not fit the host's method: {error}"),
        )
    })
}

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
        format!("actor:{}:{}", self.actor, self.name)
    }
}

impl fmt::Display for ActorId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {:?}", self.actor, self.name)
    }
}

/// A call, as JSON between members. The release a7a8b6a lacks the fields with a default.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct ActorCall {
    #[serde(flatten)]
    to: ActorId,
    method: String,
    arguments: String,
    /// A random number, for a [`Cancellation`].
    #[serde(default)]
    id: u64,
    /// The actors whose methods wait for this call, the outermost first.
    #[serde(default)]
    callers: Vec<ActorId>,
}

impl ActorCall {
    /// A process that finishes still serves the calls of running methods, so that those can end.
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
}

/// Tells a host that the caller no longer waits. A host of the release a7a8b6a ignores it.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Cancellation {
    at: ActorId,
    id: u64,
}
