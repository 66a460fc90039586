//! The writes of this process: directly to a local store, or through the outbox to a remote or a strong store.

use dhlrs_bag::{MsgId, SubscriberId};
use dhlrs_clock::{HybridClock, Time};
use dhlrs_path::StoreAddress;
use dhlrs_wire::{Answer, Refusal, RefusalKind};

use crate::client::outbox::{Effect, Outbox, OwnWrite};
use crate::port::{CallId, Turn, Write};
use crate::requests::Router;
use crate::requests::origin::{Attempt, Origin, Requester};

#[derive(Debug)]
pub(crate) struct Writer {
    outbox: Outbox,
    clock: HybridClock,
    /// The `msg_id` of the last direct write to a local store.
    last_direct: MsgId,
}

impl Writer {
    pub(crate) fn new(entropy: &[u8; 32]) -> Self {
        let mut session = [0; 16];
        session.copy_from_slice(&blake3::derive_key("dhlrs engine session 1", entropy)[..16]);
        Self {
            outbox: Outbox::default(),
            clock: HybridClock::new(),
            last_direct: MsgId {
                session,
                counter: 0,
            },
        }
    }

    /// Gives a write its timestamp.
    pub(crate) fn stamped(
        &mut self,
        now: Time,
        write: Write,

        cause: Vec<SubscriberId>,
    ) -> OwnWrite {
        // An owned store orders writes by arrival, so it must keep working after the clock was set back.
        let stamp = self.clock.now(now).unwrap_or_else(|_| self.clock.last());
        let intent = write.into_intent(stamp, cause);
        OwnWrite {
            intent,
            principal: None,
        }
    }

    /// Starts a write. Its origin gets exactly one answer.
    pub(crate) fn write(
        &mut self,
        router: &mut Router<'_>,
        origin: Origin,
        target: &StoreAddress,
        mut write: OwnWrite,
        timeout_ms: u64,
    ) {
        if target.node() == router.node() && !router.stores.is_strong(target.store()) {
            self.last_direct.counter += 1;
            write.intent.msg_id = self.last_direct;
            return router.request_for(
                write.principal.take(),
                origin,
                target,
                write.into(),
                timeout_ms,
            );
        }
        if let Err(refusal) = check_sendable(&write) {
            return router.answer(origin, Err(refusal));
        }
        self.with_outbox(router, |outbox, now, effects| {
            outbox.write(now, target, origin, write, timeout_ms, effects)
        });
        if router.stores.turn() == Turn::Ends {
            self.send_gathered(router);
        }
    }

    /// Sends the writes of this turn.
    pub(crate) fn send_gathered(&mut self, router: &mut Router<'_>) {
        self.with_outbox(router, Outbox::send_gathered);
    }

    pub(crate) fn answered(&mut self, router: &mut Router<'_>, attempt: &Attempt, answer: Answer) {
        self.with_outbox(router, |outbox, now, effects| {
            outbox.answered(now, attempt, answer, effects)
        });
    }

    /// Retries all failed writes now, because a route or a leader has changed.
    pub(crate) fn retry_now(&mut self, router: &mut Router<'_>) {
        self.with_outbox(router, Outbox::retry_now);
    }

    pub(crate) fn tick(&mut self, router: &mut Router<'_>) {
        self.with_outbox(router, Outbox::tick);
    }

    pub(crate) fn close_idle_sessions(&mut self, router: &mut Router<'_>) {
        self.with_outbox(router, |outbox, _, effects| outbox.close_idle(effects));
    }

    pub(crate) fn unanswered(&self) -> impl Iterator<Item = (&StoreAddress, usize)> {
        self.outbox.unanswered()
    }

    pub(crate) fn prolong(&mut self, until_ms: u64) -> bool {
        self.outbox.prolong(until_ms)
    }

    pub(crate) fn abandon(&mut self, call: CallId) {
        self.outbox.abandon(call);
    }

    pub(crate) fn next_wake_ms(&self) -> Option<u64> {
        self.outbox.next_wake_ms()
    }

    /// Calls the outbox, and executes its effects.
    fn with_outbox(
        &mut self,
        router: &mut Router<'_>,
        call: impl FnOnce(&mut Outbox, Time, &mut Vec<Effect>),
    ) {
        let mut effects = Vec::new();
        call(&mut self.outbox, router.now, &mut effects);
        for effect in effects {
            match effect {
                Effect::Send {
                    attempt,
                    request,
                    principal,
                    timeout_ms,
                } => {
                    let target = attempt.target.clone();
                    let next_hop = router.peers.next_hop(target.node());
                    if next_hop.is_some_and(|peer| router.peers.is_slow(peer)) {
                        self.outbox.set_slow(&attempt);
                    }
                    let origin = Requester::Outbox(attempt).into();
                    router.request_for(principal, origin, &target, request, timeout_ms);
                }
                Effect::Answer { caller, result } => router.answer(caller, result),
            }
        }
    }
}

/// Refuses a write that is over a limit. Otherwise the receiver would reject the whole message as invalid.
fn check_sendable(OwnWrite { intent, .. }: &OwnWrite) -> Result<(), Refusal> {
    intent.check_size()?;
    match intent.edits.iter().find_map(|edit| edit.edit.check().err()) {
        Some(error) => Err(Refusal::new(RefusalKind::TooLarge, error.to_string())),
        None => Ok(()),
    }
}
