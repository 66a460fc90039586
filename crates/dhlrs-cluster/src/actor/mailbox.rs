//! The calls that wait for one actor. The member's threads manage them, even while a method blocks.

use std::collections::VecDeque;
use std::sync::Mutex;
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::{Notify, oneshot};
use tokio::time::Instant;

use crate::actor::{ACTOR_CALLS_MAX, ActorAnswer, ActorCall, CALL_TIME_MAX, DELETE};
use crate::error::{ClusterError, ClusterErrorKind};
use crate::mutex::lock;

/// A queued call is refused after this time. The time is shorter than the caller's timeout, so the caller learns that
/// the call has not run.
const WAIT_TIME_MAX: Duration = Duration::from_secs(28);
/// The maximum wait behind a method whose caller has timed out.
const STUCK_WAIT_TIME_MAX: Duration = Duration::from_secs(5);

/// A call that has arrived at the actor's host.
pub(crate) struct Letter {
    pub(super) call: ActorCall,
    caller: Caller,
    arrived: Instant,
}

pub(super) enum Caller {
    Here(oneshot::Sender<ActorAnswer>),
    Member(oneshot::Sender<Bytes>),
}

impl Letter {
    pub(super) fn new(call: ActorCall, caller: Caller) -> Self {
        Self {
            call,
            caller,
            arrived: Instant::now(),
        }
    }

    pub(super) fn answer(self, answer: ActorAnswer) {
        match self.caller {
            Caller::Here(caller) => drop(caller.send(answer)),
            Caller::Member(caller) => {
                drop(serde_json::to_vec(&answer).map(|bytes| caller.send(bytes.into())))
            }
        }
    }

    pub(super) fn fail(self, error: &ClusterError) {
        // An error that is fatal for this process is not fatal for the caller's process.
        let kind = match error.kind() {
            ClusterErrorKind::Closed => ClusterErrorKind::NoHost,
            kind => kind,
        };
        self.answer(ActorAnswer::Failed(kind, error.message().to_owned()));
    }

    /// Fails a call that has not begun, and that another version of the program may be able to run.
    pub(super) fn pass_on(self, error: &ClusterError) {
        self.answer(ActorAnswer::Mismatch(error.message().to_owned()));
    }

    pub(super) fn refuse(self, message: String) {
        self.answer(ActorAnswer::Failed(ClusterErrorKind::Overloaded, message));
    }

    /// Whether the caller has stopped waiting. For a local caller, this is known before the cancellation arrives.
    fn is_given_up(&self) -> bool {
        matches!(&self.caller, Caller::Here(caller) if caller.is_closed())
    }
}

#[derive(Default)]
pub(super) struct Mailbox {
    state: Mutex<State>,
    has_changed: Notify,
}

#[derive(Default)]
struct State {
    waiting: VecDeque<Letter>,
    /// `None`: the actor is starting, or is waiting for a call.
    running: Option<Running>,
    /// The id of the running call. `None`: its caller has given up.
    awaited: Option<u64>,
    is_closed: bool,
}

/// The currently running method.
#[derive(Clone)]
pub(super) struct Running {
    pub(super) method: String,
    /// When the method's call arrived.
    pub(super) arrived: Instant,
}

impl Running {
    pub(super) fn is_stuck(&self) -> bool {
        self.arrived.elapsed() >= CALL_TIME_MAX
    }
}

impl State {
    fn refuse_expired(&mut self) {
        let is_stuck = self.running.as_ref().is_some_and(Running::is_stuck);
        let wait_max = if is_stuck {
            STUCK_WAIT_TIME_MAX
        } else {
            WAIT_TIME_MAX
        };
        let expired = self
            .waiting
            .partition_point(|letter| letter.arrived.elapsed() >= wait_max);
        for letter in self.waiting.drain(..expired) {
            let cause = self.running.as_ref().map_or_else(
                || "is busy".to_owned(),
                |running| format!("is still running {}", running.method),
            );
            let message = format!(
                "the call of {} has not begun, because the actor {} {cause}",
                letter.call.method, letter.call.to
            );
            letter.refuse(message);
        }
    }
}

impl Mailbox {
    pub(super) fn post(&self, letter: Letter) {
        let mut state = lock(&self.state);
        if state.is_closed {
            letter.answer(ActorAnswer::NotHere);
        } else if state.waiting.len() == ACTOR_CALLS_MAX {
            let message = format!(
                "mailbox full: {ACTOR_CALLS_MAX} calls wait for the actor {}",
                letter.call.to
            );
            letter.refuse(message);
        } else {
            state.waiting.push_back(letter);
            self.has_changed.notify_one();
        }
    }

    pub(super) fn cancel(&self, id: u64) {
        let mut state = lock(&self.state);
        state.waiting.retain(|letter| letter.call.id != id);
        state.awaited.take_if(|awaited| *awaited == id);
    }

    /// Whether the caller of the running method still waits.
    pub(super) fn is_awaited(&self) -> bool {
        lock(&self.state).awaited.is_some()
    }

    /// Waits for the next call whose caller still waits. Marks that call as running. `None`: the mailbox is closed.
    pub(super) async fn next(&self) -> Option<Letter> {
        loop {
            {
                let mut state = lock(&self.state);
                state.refuse_expired();
                let letter = std::iter::from_fn(|| state.waiting.pop_front())
                    .find(|letter| !letter.is_given_up());
                state.awaited = letter.as_ref().map(|letter| letter.call.id);
                state.running = letter.as_ref().map(|letter| Running {
                    method: letter.call.method.clone(),
                    arrived: letter.arrived,
                });
                if letter.is_some() || state.is_closed {
                    return letter;
                }
            }
            self.has_changed.notified().await;
        }
    }

    pub(super) fn note_done(&self) {
        lock(&self.state).running = None;
    }

    /// Refuses the calls that have waited too long. Returns whether the actor has work.
    pub(super) fn sweep(&self) -> bool {
        let mut state = lock(&self.state);
        state.refuse_expired();
        state.running.is_some() || !state.waiting.is_empty()
    }

    pub(super) fn running(&self) -> Option<Running> {
        lock(&self.state).running.clone()
    }

    pub(super) fn is_closed(&self) -> bool {
        lock(&self.state).is_closed
    }

    /// Stops accepting calls. Queued calls go to the next host. `error` says why this host cannot run any of them.
    pub(super) fn close(&self, error: Option<&ClusterError>) {
        let mut state = lock(&self.state);
        state.is_closed = true;
        for letter in state.waiting.drain(..) {
            match error {
                Some(error) if letter.call.method != DELETE => letter.pass_on(error),
                _ => letter.answer(ActorAnswer::NotHere),
            }
        }
        self.has_changed.notify_one();
    }
}
