//! Grants locks. The grant to a waiter shares the commit group of the write that has freed the lock.

use dhlrs_bag::MsgId;
use dhlrs_clock::{Stamp, Time};
use dhlrs_wire::{Answer, Extra, Intent, Refusal, RefusalKind, Reply};

use crate::kinds::Kind;
use crate::kinds::strong::Strong;
use crate::machine::Store;
use crate::port::{Output, Outputs};
use crate::serving::locks::Ask;

impl Store {
    /// Returns the number of callers that wait in the queues of locks. `O(waiters)`.
    #[must_use]
    pub fn lock_waiters(&self) -> u64 {
        self.serving.locks.waiters() as u64
    }

    pub(super) fn ask_for_lock(&mut self, now: Time, ask: Ask, out: &mut Outputs) {
        let Ask { id, request, .. } = &ask;
        if let Some(refusal) = self.lock_outage() {
            let result = Err(refusal);
            return out.push(Output::Answer { id: *id, result });
        }
        if !self.state.takes_more(*id, out) {
            return;
        }
        match self.must_wait(&ask) {
            Ok(true) => self.serving.locks.wait(now.monotonic_ms, ask, out),
            Ok(false) => {
                self.serving.locks.leave(&request.path, &request.label, out);
                self.grant(now, &ask, out);
            }
            Err(refusal) => self.state.tickets.answer(*id, Err(refusal)),
        }
    }

    /// Gives each free lock to its next waiter, while the open commit group has room.
    pub(super) fn hand_over_locks(&mut self, now: Time, out: &mut Outputs) {
        if self.serving.locks.is_empty() {
            return;
        }
        if let Some(refusal) = self.lock_outage() {
            return self.serving.locks.refuse_all(&refusal, out);
        }
        while !self.state.tickets.is_full() {
            let head = &self.state.head;
            let locks = &mut self.serving.locks;
            let Some(ask) = locks.next_turn(&head.bag, head.revision) else {
                return;
            };
            self.grant(now, &ask, out);
        }
    }

    /// Removes a waiter from its queue if it gives up. It then sends the write that would release the lock, and that
    /// write fails its condition.
    pub(super) fn note_lock_write(&mut self, extras: &[Extra], result: &Answer, out: &mut Outputs) {
        if result.as_ref().err().map(Refusal::kind) != Some(RefusalKind::PreconditionFailed) {
            return;
        }
        for extra in extras {
            if let Extra::Locked(holder) = extra
                && let (Some(lock), Some(label)) = (holder.parent(), holder.last())
            {
                self.serving
                    .locks
                    .leave(&lock.into_owned(), &label.to_string(), out);
            }
        }
    }

    /// Returns the reason why this member cannot grant locks. `None`: this member is the leader, or the store is not
    /// strong.
    fn lock_outage(&self) -> Option<Refusal> {
        (self.role().is_some() && self.lead().is_none()).then(|| Strong::not_leading(&self.state))
    }

    fn must_wait(&self, ask: &Ask) -> Result<bool, Refusal> {
        let request = &ask.request;
        let head = &self.state.head;
        let holder = request.holder()?;
        // The other kinds refuse the write, each with its own reason.
        if !matches!(self.kind, Kind::Owned | Kind::Strong(_)) {
            return Ok(false);
        }
        match head.bag.stored_node(&request.path) {
            None => Ok(request.wait_ms > 0 && self.serving.locks.is_reserved(ask)),
            Some(lock) if head.deadlines.get(lock.id()).is_none() => Err(request.occupied()),
            Some(_) if head.bag.stored_node(&holder).is_some() => Ok(false),
            Some(_) if request.wait_ms == 0 => Err(request.busy()),
            Some(_) => Ok(true),
        }
    }

    fn grant(&mut self, now: Time, ask: &Ask, out: &mut Outputs) {
        let writer = self.begin_attribution(ask.principal.clone(), None);
        let result = self.write_lock(now, ask);
        self.end_attribution(now, writer);
        self.resolving().reset_missing(out);
        self.state.tickets.answer(ask.id, result);
    }

    /// Acquires a lock, or renews the lock if the caller already holds it but missed the answer. Both cases log a
    /// record, so a deposed leader cannot answer.
    fn write_lock(&mut self, now: Time, ask: &Ask) -> Answer {
        let request = &ask.request;
        let extras = vec![Extra::Expire {
            path: request.path.clone(),
            ttl: Some(request.ttl()),
        }];
        let holder = self.state.head.bag.stored_node(&request.holder()?);
        let token = holder.map(|holder| holder.revision());
        let intent = Intent {
            msg_id: MsgId {
                session: [0; 16],
                counter: 0,
            },
            edits: match token {
                Some(_) => Vec::new(),
                None => request.edits()?,
            },
            atomic: true,
            incarnation: None,
            reason: None,
            stamp: Stamp::new(now.wall_ms, 0).unwrap_or(Stamp::ZERO),
            cause: Vec::new(),
            emitted: Vec::new(),
            extras,
        };
        let mut reply = self.execute(now, &ask.caller, &intent, None)?;
        self.state.tickets.require_sync();
        if let (Reply::Written(written), Some(token)) = (&mut reply, token) {
            written.revision.number = token;
        }
        Ok(reply)
    }
}
