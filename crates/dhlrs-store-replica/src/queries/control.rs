//! Requests to a store with a root key: grant or revoke authors, and confirm the record from which the control log
//! continues.

use dhlrs_clock::Time;
use dhlrs_feed::{
    Capability, CloseReason, ControlErrorKind, ControlLog, ControlRecord, EventId, FeedId,
    Operations,
};
use dhlrs_identity::PublicKey;
use dhlrs_store_core::durable::record::Merged;
use dhlrs_store_core::durable::replica::LocalFact;
use dhlrs_store_core::port::Outputs;
use dhlrs_store_core::request::Caller;
use dhlrs_store_core::state::State;
use dhlrs_wire::{
    Answer, AuthorStanding, CONTROL_ROWS_MAX, ControlRequest, ControlRow, ControlStanding,
    ControlStatus, Refusal, RefusalCause, RefusalKind, Reply,
};

use crate::control::membership::{Standing, newest_grant};
use crate::replica::Replica;
use crate::replicated::{ReplicaContext, Replicated};

impl Replicated {
    pub(crate) fn asked_of_control(
        &mut self,
        cx: &mut ReplicaContext<'_>,
        now: Time,
        caller: &Caller,
        request: ControlRequest,
        out: &mut Outputs,
    ) -> Answer {
        if let ControlRequest::Show { after } = request {
            let status = self.replica.control_status(cx.state, after)?;
            return Ok(Reply::Control(Box::new(status)));
        }
        let root = *self.replica.asked_log()?.root();
        let keeper = self.replica.replication.keeper.as_ref();
        let keeper = keeper.ok_or_else(|| {
            let message = format!(
                "this process does not have the root key: send the request to the node that was started with --root-key for {root}"
            );
            Refusal::new(RefusalKind::NotGranted, message)
        })?;
        if !caller.may_decide(&keeper.admins) {
            let message = "only an admin can change the control log: a key that --admin lists, an admin in the --access \
             file or, without that file, the node's own user. The admin must connect directly";
            return Err(Refusal::new(RefusalKind::NotGranted, message));
        }
        let ends = match &request {
            ControlRequest::Revoke { author } | ControlRequest::Evict { author } => Some(*author),
            _ => None,
        };
        if ends == Some(self.replica.key()) {
            let message =
                "this process has the root key, so its own key cannot be revoked or evicted";
            return Err(Refusal::new(RefusalKind::Invalid, message));
        }
        match request {
            ControlRequest::Show { .. } => {}
            ControlRequest::Grant { author, capability } => {
                self.grant(cx, now, author, capability, out)?;
            }
            ControlRequest::Revoke { author } => self.revoke(cx, now, author, out)?,
            ControlRequest::Evict { author } => self.evict(cx, now, author, out)?,
            ControlRequest::Browser { author }
                if !self.replica.facts.browsers.contains(&author) =>
            {
                self.replica.log_fact(cx.state, LocalFact::Browser(author));
            }
            ControlRequest::Browser { .. } => {}
            ControlRequest::Adopt { number, id } => self.adopt(cx, now, number, id, out)?,
        }
        Ok(Reply::Done)
    }

    fn grant(
        &mut self,
        cx: &mut ReplicaContext<'_>,
        now: Time,
        author: PublicKey,
        capability: Capability,
        out: &mut Outputs,
    ) -> Result<(), Refusal> {
        if author == *self.replica.asked_log()?.root() {
            let message = "this is the root key, not a node's key: `dhlrs status` at a node prints the node's key";
            return Err(Refusal::new(RefusalKind::Invalid, message));
        }
        let Some((_, grant)) = newest_grant(self.replica.feeds.set(), &author) else {
            let record = ControlRecord::Open {
                author,
                capability,
                nonce: 0,
            };
            return self.record(cx, now, record, out);
        };
        if grant.close.is_some_and(|close| close.why.is_final()) {
            let message = format!("{author} was revoked permanently: give the node a new key");
            return Err(Refusal::new(RefusalKind::NotGranted, message));
        }
        if grant.close.is_none() && grant.capability == capability {
            return Ok(());
        }
        let is_evicted = grant
            .close
            .is_some_and(|close| close.why == CloseReason::Evicted);
        // The author receives the new grant with its next feed, which it requests as soon as it learns that its current
        // feed is closed.
        self.end_feed_of(cx, now, &author, CloseReason::Capability, out)?;
        self.replica.promised.insert(author, capability.clone());
        self.merge_alone(cx, now, Merged::Promised { author, capability });
        if is_evicted {
            self.evict(cx, now, author, out)?;
        }
        Ok(())
    }

    fn evict(
        &mut self,
        cx: &mut ReplicaContext<'_>,
        now: Time,
        author: PublicKey,
        out: &mut Outputs,
    ) -> Result<(), Refusal> {
        // An author without a replica never asks for a feed, so the other replicas would never learn its new grant.
        if let Some(capability) = self.replica.promised.get(&author).cloned() {
            let record = ControlRecord::Open {
                author,
                capability,
                nonce: 0,
            };
            self.record(cx, now, record, out)?;
        }
        self.end_feed_of(cx, now, &author, CloseReason::Evicted, out)
    }

    fn revoke(
        &mut self,
        cx: &mut ReplicaContext<'_>,
        now: Time,
        author: PublicKey,
        out: &mut Outputs,
    ) -> Result<(), Refusal> {
        let newest = newest_grant(self.replica.feeds.set(), &author);
        let close = newest.and_then(|(_, grant)| grant.close);
        if close.is_some_and(|close| !close.why.is_final()) {
            // The author may ask for another feed. Only an open feed can be revoked, so a feed without any rights is
            // opened first.
            let capability = Capability {
                operations: Operations::NONE,
                ..Capability::default()
            };
            let record = ControlRecord::Open {
                author,
                capability,
                nonce: 0,
            };
            self.record(cx, now, record, out)?;
        }
        self.end_feed_of(cx, now, &author, CloseReason::Revoked, out)
    }

    fn end_feed_of(
        &mut self,
        cx: &mut ReplicaContext<'_>,
        now: Time,
        author: &PublicKey,
        why: CloseReason,
        out: &mut Outputs,
    ) -> Result<(), Refusal> {
        match newest_grant(self.replica.feeds.set(), author) {
            Some((feed, grant)) if grant.close.is_none() => {
                let record = self.replica.close(feed, None, why);
                self.record(cx, now, record, out)
            }
            Some(_) => Ok(()),
            None => {
                let message = format!("{author} never had a grant");
                Err(Refusal::new(RefusalKind::Missing, message))
            }
        }
    }

    fn record(
        &mut self,
        cx: &mut ReplicaContext<'_>,
        now: Time,
        record: ControlRecord,
        out: &mut Outputs,
    ) -> Result<(), Refusal> {
        let log = self.replica.asked_log()?;
        if log.is_stopped_by_fork() {
            let message = "the root key was used in two places: if only this node has it now, run `dhlrs control adopt`, \
                           and give each replica on the other side of the fork a new invitation";
            return Err(Refusal::new(RefusalKind::NotGranted, message));
        }
        if !log.may_append() {
            let message = format!(
                "a backup was restored, or the root key was moved here: if no node has a control record later than \
                 number {}, run `dhlrs control adopt`",
                log.number()
            );
            let refusal = Refusal::new(RefusalKind::Unavailable, message);
            return Err(refusal.with_cause(RefusalCause::AwaitsAdoption));
        }
        match self.write_record(cx, now, record, out) {
            true => Ok(()),
            false => Err(Refusal::new(
                RefusalKind::Unavailable,
                "the control record could not be written: the node's log has the reason",
            )),
        }
    }

    pub fn adopt(
        &mut self,
        cx: &mut ReplicaContext<'_>,
        now: Time,
        number: u64,
        id: EventId,
        out: &mut Outputs,
    ) -> Result<(), Refusal> {
        let adopted = self.drive(cx, now, out, |machine, _| machine.adopt(number, &id));
        if let Err(error) = adopted {
            let kind = match error.kind() {
                ControlErrorKind::NotAdopted => RefusalKind::PreconditionFailed,
                _ => RefusalKind::Unavailable,
            };
            return Err(Refusal::new(kind, error));
        }
        self.merge_alone(cx, now, Merged::Adopted(Some((number, id))));
        Ok(())
    }
}

impl Replica {
    fn asked_log(&self) -> Result<&ControlLog, Refusal> {
        self.feeds.set().control().ok_or_else(Refusal::no_root)
    }

    /// Returns the status of the control log, with a page of its grants. `O(feeds)`.
    fn control_status(
        &self,
        state: &State,
        after: Option<FeedId>,
    ) -> Result<ControlStatus, Refusal> {
        let log = self.asked_log()?;
        let set = self.feeds.set();
        let awaited = self.awaited(&self.mark_ends(log));
        let mut page = log
            .grants()
            .filter(|(feed, _)| after.is_none_or(|after| **feed > after))
            .peekable();
        // If an author's next feed will have no rights, show that empty capability, so that the author is not listed as
        // a writer.
        let retired = |feed: &FeedId| {
            let promised = self.promised.get(&feed.author);
            promised.filter(|next| next.operations == Operations::NONE)
        };
        let rows = page.by_ref().take(CONTROL_ROWS_MAX);
        let rows: Vec<ControlRow> = rows
            .map(|(feed, grant)| ControlRow {
                feed: *feed,
                capability: retired(feed).unwrap_or(&grant.capability).clone(),
                bytes_left: set.bytes_left(feed),
                marked: grant.marked.map_or(0, |marked| marked.seq),
                is_awaited: awaited.contains(feed),
                close: (grant.close).map(|close| (close.end.map_or(0, |end| end.seq), close.why)),
            })
            .collect();
        let last = rows.last().map(|row| row.feed);
        let next = page.peek().and(last);
        let standing = self.control_standing();
        Ok(ControlStatus {
            standing: standing.ok_or_else(|| state.unavailable())?,
            head: log.head().1,
            wall_ms: log.wall_ms(),
            is_keeper: self.replication.keeper.is_some(),
            may_write: self.replication.keeper.is_some() && log.may_append(),
            forked_at: log.fork().map(|proof| proof.number()),
            asks: log.asks().count() as u64,
            rows,
            next,
        })
    }

    /// Returns this replica's status in the control log. `None`: the store has no root key.
    pub(crate) fn control_standing(&self) -> Option<ControlStanding> {
        let log = self.feeds.set().control()?;
        Some(ControlStanding {
            root: *log.root(),
            number: log.number(),
            reduced: self.reducer.control_number(),
            mark: log.last_mark().unwrap_or(0),
            author: match self.standing()? {
                Standing::Writes(_) => AuthorStanding::Granted,
                Standing::Waits | Standing::HasToAsk | Standing::Asked => AuthorStanding::Waits,
                Standing::Stranger => AuthorStanding::NotGranted,
                Standing::Revoked => AuthorStanding::Revoked,
            },
        })
    }
}
