//! Hands each call to the mailbox of its actor, starts actors, and reports the methods that are stuck.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use dhlrs_raft::{IncomingCall, MemberId};
use dhlrs_wire::{Problem, ProblemKind};
use tokio::sync::mpsc;
use tokio::task::{self, JoinSet};
use tokio::time::{Instant, sleep_until};

use crate::actor::host::{Hosts, Local};
use crate::actor::instance::Instance;
use crate::actor::mailbox::{Caller, Letter, Mailbox, Running};
use crate::actor::{ActorAnswer, ActorId, CALL_TIME_MAX, Cancellation};
use crate::process::Process;
use crate::process::phase::Phase;

/// The maximum number of actors in one process.
const ACTORS_MAX: usize = 100_000;
/// The interval between checks of busy actors.
const SWEEP_TIME: Duration = Duration::from_millis(250);
/// A cancellation gets no answer, so its sender waits only until the cancellation is sent.
const CANCELLATION_TIME: Duration = Duration::from_millis(1);

struct Dispatcher {
    process: Arc<Process>,
    hosts: Arc<Hosts>,
    mailboxes: BTreeMap<ActorId, Arc<Mailbox>>,
    /// The actors that may have work. Each value is the arrival time of the actor's last call that was reported as
    /// stuck, if any.
    busy: BTreeMap<ActorId, Option<Instant>>,
    actors: JoinSet<()>,
    tasks: BTreeMap<task::Id, ActorId>,
    cancellations: JoinSet<()>,
}

pub(crate) async fn host_actors(
    process: Arc<Process>,
    hosts: Arc<Hosts>,
    mut local: mpsc::Receiver<Local>,
) {
    let Some(mut incoming) = process.member().take_incoming() else {
        return;
    };
    let (mut phases, mut swept) = (process.phase.subscribe(), Instant::now());
    let mut dispatcher = Dispatcher {
        process,
        hosts,
        mailboxes: BTreeMap::new(),
        busy: BTreeMap::new(),
        actors: JoinSet::new(),
        tasks: BTreeMap::new(),
        cancellations: JoinSet::new(),
    };
    loop {
        tokio::select! {
            Some(message) = local.recv() => match message {
                Local::Call(letter) => dispatcher.deliver(letter),
                Local::Cancel(host, cancellation) => dispatcher.send(host, &cancellation),
            },
            Some(call) = incoming.recv() => dispatcher.receive(call),
            Some(ended) = dispatcher.actors.join_next_with_id() => {
                dispatcher.forget(ended.map_or_else(|error| error.id(), |(id, ())| id));
            }
            Some(_) = dispatcher.cancellations.join_next() => {}
            _ = phases.changed() => dispatcher.close(),
            () = sleep_until(swept + SWEEP_TIME), if !dispatcher.busy.is_empty() => {
                swept = Instant::now();
                dispatcher.sweep();
            }
        }
    }
}

impl Dispatcher {
    fn receive(&mut self, incoming: IncomingCall) {
        if let Ok(call) = serde_json::from_slice(&incoming.bytes) {
            self.deliver(Letter::new(call, Caller::Member(incoming.answer)));
        } else if let Ok(cancellation) = serde_json::from_slice(&incoming.bytes) {
            self.cancel(&cancellation);
        }
    }

    fn cancel(&self, cancellation: &Cancellation) {
        if let Some(mailbox) = self.mailboxes.get(&cancellation.at) {
            mailbox.cancel(cancellation.id);
        }
    }

    fn send(&mut self, host: MemberId, cancellation: &Cancellation) {
        if host == self.process.member().id() {
            self.cancel(cancellation);
        } else if let (process, Ok(bytes)) =
            (self.process.clone(), serde_json::to_vec(cancellation))
        {
            self.cancellations.spawn(async move {
                drop(
                    process
                        .member()
                        .call(host, bytes.into(), CANCELLATION_TIME)
                        .await,
                )
            });
        }
    }

    fn deliver(&mut self, letter: Letter) {
        let id = letter.call.to.clone();
        let open = self
            .mailboxes
            .get(&id)
            .filter(|mailbox| !mailbox.is_closed())
            .cloned();
        let mailbox = match (open, self.hosts.hosted(&id.actor)) {
            (open, _) if !letter.call.may_begin(self.process.phase()) => {
                // The actor then releases its lock for the next host.
                open.inspect(|mailbox| mailbox.close(None));
                return letter.answer(ActorAnswer::NotHere);
            }
            (Some(mailbox), _) => mailbox,
            (None, None) => return letter.answer(ActorAnswer::NotHere),
            // The actor's last method is still running.
            (None, _) if self.mailboxes.contains_key(&id) => {
                return letter.answer(ActorAnswer::NotHere);
            }
            (None, _) if self.actors.len() >= ACTORS_MAX => {
                return letter.refuse(format!(
                    "the host has reached its limit of {ACTORS_MAX} actors"
                ));
            }
            (None, Some(hosted)) => {
                let mailbox = self.mailboxes.entry(id.clone()).or_default().clone();
                let instance = Instance {
                    process: self.process.clone(),
                    hosts: self.hosts.clone(),
                    hosted: hosted.clone(),
                    id: id.clone(),
                    mailbox: mailbox.clone(),
                };
                let task = self
                    .actors
                    .spawn_on((hosted.run)(instance), &hosted.runtime());
                self.tasks.insert(task.id(), id.clone());
                mailbox
            }
        };
        mailbox.post(letter);
        self.busy.entry(id).or_default();
    }

    fn forget(&mut self, task: task::Id) {
        if let Some(mailbox) = self
            .tasks
            .remove(&task)
            .and_then(|id| self.mailboxes.remove(&id))
        {
            mailbox.close(None);
        }
    }

    fn sweep(&mut self) {
        let mut problems = Vec::new();
        self.busy.retain(|id, reported| {
            let Some(mailbox) = self.mailboxes.get(id) else {
                return false;
            };
            if let Some(Running { method, arrived }) = mailbox.running().filter(Running::is_stuck) {
                let message = format!(
                    "the method {method} of the actor {id} is still running {} s after its call",
                    CALL_TIME_MAX.as_secs()
                );
                if reported.replace(arrived) != Some(arrived) {
                    self.process.warn(&format!(
                        "{message}; set HostOptions::deadline to cancel such calls"
                    ));
                }
                problems.push(Problem::new(ProblemKind::ActorStuck, message));
            }
            mailbox.sweep()
        });
        self.process
            .show_problems(ProblemKind::ActorStuck, problems.into_iter());
    }

    /// Sends the waiting calls to the next host. When the process leaves, also cancels the methods that are still
    /// running.
    fn close(&mut self) {
        let is_leaving = self.process.phase() == Phase::Leaving;
        for (id, mailbox) in self
            .busy
            .keys()
            .filter_map(|id| self.mailboxes.get_key_value(id))
        {
            mailbox.close(None);
            if let Some(Running { method, .. }) = mailbox.running().filter(|_| is_leaving) {
                self.process.warn(&format!(
                    "closing while the method {method} of the actor {id} is still running: a \
                    longer drain timeout would let it finish"
                ));
            }
        }
        if is_leaving {
            self.actors.abort_all();
        }
    }
}
