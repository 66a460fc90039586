//! The calls that configure, show and repair the backlogs of forwards and publications.

use dhlrs_clock::Time;
use dhlrs_wire::{
    BacklogAction, BacklogReport, Extra, ForwardProbe, GapNotice, Intent, ProbeAnswer, Reply,
};

use crate::config::outlets::OutletOptions;
use crate::config::shard::Shard;
use crate::durable::cursor::ForwardId;
use crate::durable::record::Record;
use crate::machine::Store;
use crate::port::{Output, Outputs};
use crate::request::{Caller, RequestId};
use crate::serving::forward::{cause, named, reported_gaps, sources};

impl Store {
    /// Sets the backlogs' size limit and spool, and lets the store report gaps instead of stopping. Call it once, after
    /// [`publish`](Self::publish) and before the log is read. The driver must run each [`Work`](crate::Work).
    pub fn configure_outlets(&mut self, options: OutletOptions) {
        self.serving.forwards.configure(&self.state.config, options);
    }

    /// Makes the forwards of this strong store leave the keys of other shards alone. Call it before the log is read.
    pub fn set_shard(&mut self, shard: Shard) {
        self.serving.forwards.set_shard(shard);
    }

    /// Returns one report for each forward, and then one for each publication.
    #[must_use]
    pub fn backlogs(&self, now: Time) -> Vec<BacklogReport> {
        self.serving.forwards.backlogs(now, &self.state.head)
    }

    pub(super) fn take_gap_notice(&mut self, id: RequestId, notice: &GapNotice, out: &mut Outputs) {
        if self.judges(id, out) && self.state.takes_more(id, out) {
            let (own, now) = (&self.serving.forwards.sender, self.serving.forwards.now);
            let moves = sources::take_notice(&mut self.state, own, notice, now.wall_ms);
            let mark = reported_gaps::take_notice(&mut self.state, own, notice);
            let result = mark.map(|mark| Reply::Gap(mark, Box::new(moves)));
            self.state.tickets.answer(id, result);
        }
    }

    /// Answers the probe of an incoming forward.
    pub(super) fn take_probe(
        &mut self,
        id: RequestId,
        caller: &Caller,
        probe: &ForwardProbe,
        out: &mut Outputs,
    ) {
        if !self.judges(id, out) || !self.state.takes_more(id, out) {
            return;
        }
        let wall_ms = self.serving.forwards.now.wall_ms;
        let knows_source = sources::note_heard(&mut self.state, probe.sender, wall_ms);
        let head = &self.state.head;
        let answer = ProbeAnswer {
            knows_source,
            incarnation: head.incarnation(),
            lacks_seen: probe.seen.is_some_and(|seen| !head.has_revision(seen)),
            received: head.lineage.received(&incoming_id(caller, probe.forward)),
        };
        // A deposed leader lacks revisions too. With a record, the answer waits for a quorum.
        if answer.lacks_seen && self.kind.strong().is_some() {
            self.state.log(&Record::Materialised(Vec::new()));
        }
        self.state
            .tickets
            .answer(id, Ok(Reply::Probed(Box::new(answer))));
    }

    /// Records the contact of an incoming forward, and keeps the revision of its source that it announces in a message.
    pub(super) fn note_forwarded(&mut self, caller: &Caller, intent: &Intent) {
        if let Some(id) = intent.cause.last().filter(|_| !intent.atomic) {
            let wall_ms = self.serving.forwards.now.wall_ms;
            sources::note_heard(&mut self.state, cause::sender_id(id), wall_ms);
        }
        let is_forwarded = |extra: &&Extra| matches!(extra, Extra::Forwarded { .. });
        let Some(&Extra::Forwarded { forward, revision }) = intent.extras.iter().find(is_forwarded)
        else {
            return;
        };
        let forward = incoming_id(caller, forward);
        if self.state.head.lineage.received(&forward) != Some(revision) {
            self.state
                .log_and_replay(Record::Received { forward, revision });
        }
    }

    pub(super) fn ask_backlogs(
        &mut self,
        now: Time,
        id: RequestId,
        action: BacklogAction,
        target: Option<&str>,
        out: &mut Outputs,
    ) {
        if action == BacklogAction::Show {
            let mut reports = self.backlogs(now);
            reports.retain(|report| target.is_none_or(|target| report.target == target));
            let result = Ok(Reply::Backlogs(reports));
            out.push(Output::Answer { id, result });
        } else if self.judges(id, out) && self.state.takes_more(id, out) {
            let (mut moved, mut dropped) = (Vec::new(), Vec::new());
            if action == BacklogAction::Dismiss {
                moved = (self.serving.forwards).dismiss_moves(&mut self.state, target);
                if let Some(target) = target.filter(|_| moved.is_empty()) {
                    dropped = sources::dismiss(&mut self.state, target);
                }
            }
            // A dismissal of moves must not cancel a first copy or a retry.
            let result = if moved.is_empty() {
                self.forwarding().settle_gaps(action, target, out)
            } else {
                Ok(Reply::Backlogs(moved))
            };
            let result = match result {
                Err(_) if !dropped.is_empty() => Ok(Reply::Backlogs(dropped)),
                result => result,
            };
            self.state.tickets.answer(id, result);
        }
    }
}

fn incoming_id(caller: &Caller, forward: [u8; 8]) -> ForwardId {
    let name = [&forward, caller.source.as_str().as_bytes()].concat();
    named("dhlrs incoming forward 1", name)
}
