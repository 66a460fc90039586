//! The caller's side: it finds the host of an actor, and sends the call there.

use std::collections::BTreeSet;
use std::sync::Arc;

use dhlrs_bag::{Label, Snapshot};
use dhlrs_path::Path;
use dhlrs_raft::{CallError, MemberId};
use dhlrs_store::cluster_layout::member_of;
use serde::de::DeserializeOwned;
use tokio::time::{Instant, sleep, timeout};

use crate::actor::context::SCOPE;
use crate::actor::host::Hosts;
use crate::actor::{ActorAnswer, ActorCall, ActorId, CALL_TIME_MAX, Cancellation};
use crate::error::{ClusterError, ClusterErrorKind};
use crate::layout::locks::{session_bag, session_of, sessions};
use crate::layout::{LOCKS, path_of};
use crate::member::MemberHandle;
use crate::process::phase::Phase;
use crate::process::session::offers;
use crate::process::shard::RETRY_TIME;

/// The maximum length of the caller chain in a call. A longer cycle is broken only when its last
/// call times out.
const CALLERS_MAX: usize = 32;

/// The address of one actor.
#[doc(hidden)]
#[derive(Clone, Debug)]
pub struct ActorRef {
    member: MemberHandle,
    hosts: Arc<Hosts>,
    id: ActorId,
}

impl ActorRef {
    pub(crate) fn new(
        member: MemberHandle,
        hosts: Arc<Hosts>,
        actor: &'static str,
        name: &str,
    ) -> Self {
        Self {
            member,
            hosts,
            id: ActorId {
                actor: actor.to_owned(),
                name: name.to_owned(),
            },
        }
    }

    /// Calls a method with encoded arguments. A call that may have run is never retried.
    ///
    /// # Errors
    ///
    /// The errors of a write, [`NoHost`](ClusterErrorKind::NoHost) and [`Cycle`](ClusterErrorKind::Cycle).
    pub async fn call<R: DeserializeOwned>(
        &self,
        method: &str,
        arguments: String,
    ) -> Result<R, ClusterError> {
        let (process, began) = (&self.member.process, Instant::now());
        let lock = path_of(LOCKS, &self.id.lock_name())?;
        let call = ActorCall {
            to: self.id.clone(),
            method: method.to_owned(),
            arguments,
            id: dhlrs_raft::random()?,
            callers: self.callers()?,
        };
        let unknown = |why: &dyn std::fmt::Display| {
            ClusterError::new(
                ClusterErrorKind::OutcomeUnknown,
                format!("{method} of the actor {}: {why}", self.id),
            )
        };
        let mut mismatches = Mismatches::default();
        while began.elapsed() < CALL_TIME_MAX {
            process.check_open()?;
            let work = self.hosts.begin_work();
            let work = call.may_begin(process.phase()).then_some(work);
            if work.is_none() {
                process.refuse_from(Phase::Finishing).await?;
            }
            let chosen = self.host(&process.first.copy()?.0, &lock, &mut mismatches)?;
            let (host, session) = chosen.unzip();
            // A process that is closing no longer offers to host actors, but its running methods may still need to call
            // an actor.
            let host =
                host.or((process.phase() == Phase::Finishing).then(|| process.member().id()));
            let answer = match host {
                Some(host) => {
                    let mut pending = CancelsOnDrop {
                        hosts: &self.hosts,
                        host,
                        call: Some(&call),
                    };
                    let answer = self.send(host, &call).await;
                    pending
                        .call
                        .take_if(|_| !matches!(answer, Err(CallError::Unanswered)));
                    answer
                }
                None => Ok(ActorAnswer::NotHere),
            };
            match answer {
                Ok(ActorAnswer::Done(result)) => {
                    return serde_json::from_str(&result).map_err(|error| unknown(&error));
                }
                Ok(ActorAnswer::Failed(kind, message)) => {
                    return Err(ClusterError::new(kind, message));
                }
                Ok(ActorAnswer::Mismatch(message)) => {
                    let error = ClusterError::new(ClusterErrorKind::BadValue, message);
                    mismatches
                        .sessions
                        .insert(session.ok_or_else(|| error.clone())?);
                    mismatches.last = Some(error);
                    mismatches.is_released = true;
                }
                Ok(ActorAnswer::NotHere) | Err(CallError::NotDelivered) => sleep(RETRY_TIME).await,
                Err(error) => return Err(unknown(&error)),
            }
        }
        if let Some(error) = mismatches.last {
            return Err(error);
        }
        let message = format!(
            "no process has run the actor {} within {} s: does any process call `host::<{}>()`?",
            self.id,
            CALL_TIME_MAX.as_secs(),
            self.id.actor
        );
        Err(ClusterError::new(ClusterErrorKind::NoHost, message))
    }

    /// Returns the actors of this cluster that wait for the current task. Fails if this actor is one of them.
    fn callers(&self) -> Result<Vec<ActorId>, ClusterError> {
        let callers = SCOPE.try_with(|scope| {
            let kept = if scope.mailbox.is_awaited() {
                CALLERS_MAX - 1
            } else {
                0
            };
            let innermost = &scope.callers[scope.callers.len().saturating_sub(kept)..];
            let is_same = scope
                .hosted
                .member
                .upgrade()
                .is_some_and(|host| host.process.name == self.member.process.name);
            is_same.then(|| [innermost, std::slice::from_ref(&scope.actor)].concat())
        });
        let callers = callers.ok().flatten().unwrap_or_default();
        let Some(first) = callers.iter().position(|caller| *caller == self.id) else {
            return Ok(callers);
        };
        let cycle: Vec<String> = callers[first..]
            .iter()
            .chain([&self.id])
            .map(ToString::to_string)
            .collect();
        Err(ClusterError::new(
            ClusterErrorKind::Cycle,
            format!("an actor would wait for itself: {}", cycle.join(" calls ")),
        ))
    }

    /// Returns the holder of the actor's lock, or else any member that offers to host the actor's type, with its session.
    /// Fails if no offering member can run the call.
    fn host(
        &self,
        tree: &Snapshot,
        lock: &Path<'_>,
        mismatches: &mut Mismatches,
    ) -> Result<Option<(MemberId, Label)>, ClusterError> {
        let untried = sessions(tree).filter(|session| {
            offers(*session, &self.id.actor) && !mismatches.sessions.contains(session.label())
        });
        let untried = Vec::from_iter(untried);
        if let Some(error) = mismatches.last.as_ref().filter(|_| untried.is_empty()) {
            return Err(error.clone());
        }
        // The local replica may still show a lock that was just released. A holder that cannot run the call is asked too,
        // because it then releases the actor.
        let is_released = std::mem::take(&mut mismatches.is_released);
        let claim = tree
            .stored_node(lock)
            .and_then(|lock| lock.child_at(0))
            .filter(|_| !is_released);
        let session = match claim.and_then(|claim| session_of(claim.label().as_str())) {
            Some(holder) => session_bag(tree).and_then(|sessions| sessions.child(holder)),
            None => dhlrs_raft::random()?
                .checked_rem(untried.len() as u64)
                .map(|place| untried[place as usize]),
        };
        Ok(session.and_then(|session| Some((member_of(session)?, session.label().clone()))))
    }

    async fn send(&self, host: MemberId, call: &ActorCall) -> Result<ActorAnswer, CallError> {
        let (hosts, member) = (&self.hosts, self.member.process.member());
        if host == member.id() {
            let answer = timeout(CALL_TIME_MAX, hosts.call(call.clone())).await;
            return answer.ok().flatten().ok_or(CallError::Unanswered);
        }
        let bytes = serde_json::to_vec(call).map_err(|_| CallError::NotDelivered)?;
        let answer = member.call(host, bytes.into(), CALL_TIME_MAX).await?;
        serde_json::from_slice(&answer).map_err(|_| CallError::Unanswered)
    }
}

/// The hosts that cannot run a call, because their version of the program lacks its method or its arguments.
#[derive(Default)]
struct Mismatches {
    /// Their sessions. A restarted host has a new session, and is asked again.
    sessions: BTreeSet<Label>,
    /// The error of the last such host.
    last: Option<ClusterError>,
    /// Whether the last answer was such an error, after which no host holds the actor.
    is_released: bool,
}

/// A guard that cancels a call on drop. `call` is `None` once the call has been answered.
struct CancelsOnDrop<'a> {
    hosts: &'a Hosts,
    host: MemberId,
    call: Option<&'a ActorCall>,
}

impl Drop for CancelsOnDrop<'_> {
    fn drop(&mut self) {
        if let Some(call) = self.call {
            self.hosts.cancel(
                self.host,
                Cancellation {
                    at: call.to.clone(),
                    id: call.id,
                },
            );
        }
    }
}
