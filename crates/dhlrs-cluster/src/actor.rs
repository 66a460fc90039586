//! Actors: values of which one process at a time runs the methods, and whose state is in the store.
//!
//! The actor N of the type T runs at the holder of the lock `actor:T:N`. Its state is `actors.T.N`.

pub(crate) mod host;

use std::time::Duration;

use dhlrs_bag::Snapshot;
use dhlrs_path::Path;
use dhlrs_raft::{CallError, MemberId};
use futures_util::future::BoxFuture;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep, timeout};

use crate::claims::session_of;
use crate::cluster::Cluster;
use crate::error::{ClusterError, ClusterErrorKind};
use crate::json::to_json;
use crate::layout::{LOCKS, SESSIONS, path_of};
use crate::session::{member_of, offers};
use crate::shard::RETRY_TIME;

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

/// A call, as JSON between members.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct ActorCall {
    actor: String,
    name: String,
    method: String,
    arguments: String,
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

/// The name of the lock of an actor.
fn lock_name(actor: &str, name: &str) -> String {
    format!("actor:{actor}:{name}")
}

/// The address of one actor.
#[doc(hidden)]
#[derive(Clone, Debug)]
pub struct ActorRef {
    cluster: Cluster,
    actor: &'static str,
    name: String,
}

impl ActorRef {
    pub(crate) fn new(cluster: Cluster, actor: &'static str, name: &str) -> Self {
        let name = name.to_owned();
        Self {
            cluster,
            actor,
            name,
        }
    }

    /// Calls a method with encoded arguments. A call that may have run is never repeated.
    ///
    /// # Errors
    ///
    /// Those of a write, and [`NoHost`](ClusterErrorKind::NoHost).
    pub async fn call<R: DeserializeOwned>(
        &self,
        method: &str,
        arguments: String,
    ) -> Result<R, ClusterError> {
        let (process, began) = (&self.cluster.process, Instant::now());
        let lock = path_of(LOCKS, &lock_name(self.actor, &self.name))?;
        let call = ActorCall {
            actor: self.actor.to_owned(),
            name: self.name.clone(),
            method: method.to_owned(),
            arguments,
        };
        let unknown = |why: &dyn std::fmt::Display| {
            let message = format!(
                "{method} of the actor {} {:?}: {why}",
                self.actor, self.name
            );
            ClusterError::new(ClusterErrorKind::OutcomeUnknown, message)
        };
        while began.elapsed() < CALL_TIME_MAX {
            process.check_open()?;
            let host = self.host(&process.first.copy()?.0, &lock, dhlrs_raft::random()?);
            let answer = match host {
                Some(host) => self.send(host, &call).await,
                None => Ok(ActorAnswer::NotHere),
            };
            match answer {
                Ok(ActorAnswer::Done(result)) => {
                    return serde_json::from_str(&result).map_err(|error| unknown(&error));
                }
                Ok(ActorAnswer::Failed(kind, message)) => {
                    return Err(ClusterError::new(kind, message));
                }
                Ok(ActorAnswer::NotHere) | Err(CallError::NotDelivered) => sleep(RETRY_TIME).await,
                Err(error) => return Err(unknown(&error)),
            }
        }
        let message = format!(
            "no process has run the actor {} {:?} within {} s: does one call `host::<{0}>()`?",
            self.actor,
            self.name,
            CALL_TIME_MAX.as_secs()
        );
        Err(ClusterError::new(ClusterErrorKind::NoHost, message))
    }

    /// The holder of the actor's lock, or else any member that offers its type.
    fn host(&self, tree: &Snapshot, lock: &Path<'_>, random: u64) -> Option<MemberId> {
        let sessions = tree.root().child(SESSIONS)?;
        if let Some(claim) = tree.stored_node(lock).and_then(|lock| lock.child_at(0))
            && let Some(session) = session_of(claim.label().as_str())
        {
            return member_of(sessions.child(session)?);
        }
        let offering: Vec<_> = sessions
            .children()
            .filter(|session| offers(*session, self.actor))
            .collect();
        member_of(*offering.get(random.checked_rem(offering.len() as u64)? as usize)?)
    }

    async fn send(&self, host: MemberId, call: &ActorCall) -> Result<ActorAnswer, CallError> {
        let (hosts, member) = (&self.cluster.process.hosts, self.cluster.process.member());
        if host == member.id() {
            let answer = timeout(CALL_TIME_MAX, hosts.call(call.clone())).await;
            return answer.ok().flatten().ok_or(CallError::Unanswered);
        }
        let bytes = serde_json::to_vec(call).map_err(|_| CallError::NotDelivered)?;
        let answer = member.call(host, bytes.into(), CALL_TIME_MAX).await?;
        serde_json::from_slice(&answer).map_err(|_| CallError::Unanswered)
    }
}
