//! The requests about outlets: the notices and probes of incoming forwards, and the repair of backlogs.

use dhlrs_clock::Time;
use dhlrs_store_core::durable::cursor::ForwardId;
use dhlrs_store_core::durable::record::Record;
use dhlrs_store_core::edits::cause::{self, named};
use dhlrs_store_core::port::{Output, Outputs};
use dhlrs_store_core::request::{Caller, RequestId};
use dhlrs_wire::{BacklogAction, Extra, ForwardProbe, GapNotice, Intent, ProbeAnswer, Reply};

use crate::forward::lifecycle::Forwarding;
use crate::forward::{reported_gaps, sources};

impl Forwarding<'_> {
    pub fn take_gap_notice(&mut self, id: RequestId, notice: &GapNotice, out: &mut Outputs) {
        if self.state.takes_more(id, out) {
            let (own, now) = (&self.forwards.sender, self.forwards.now);
            let moves = sources::take_notice(self.state, own, notice, now.wall_ms);
            let mark = reported_gaps::take_notice(self.state, own, notice);
            let result = mark.map(|mark| Reply::Gap(mark, Box::new(moves)));
            self.state.commit_groups.answer(id, result);
        }
    }

    /// Answers the probe of an incoming forward.
    pub fn take_probe(
        &mut self,
        id: RequestId,
        caller: &Caller,
        probe: &ForwardProbe,
        is_strong: bool,
        out: &mut Outputs,
    ) {
        if !self.state.takes_more(id, out) {
            return;
        }
        let wall_ms = self.forwards.now.wall_ms;
        let knows_source = sources::note_heard(self.state, probe.sender, wall_ms);
        let head = &self.state.head;
        let answer = ProbeAnswer {
            knows_source,
            incarnation: head.incarnation(),
            lacks_seen: probe.seen.is_some_and(|seen| !head.has_revision(seen)),
            received: head.lineage.received(&incoming_id(caller, probe.forward)),
        };
        // A deposed leader lacks revisions too. With a record, the answer waits for a quorum.
        if answer.lacks_seen && is_strong {
            self.state.log(&Record::Materialised(Vec::new()));
        }
        self.state
            .commit_groups
            .answer(id, Ok(Reply::Probed(Box::new(answer))));
    }

    /// Records the contact of an incoming forward, and keeps the revision of its source that it announces in a message.
    pub fn note_forwarded(&mut self, caller: &Caller, intent: &Intent) {
        if let Some(id) = intent.cause.last().filter(|_| !intent.atomic) {
            let wall_ms = self.forwards.now.wall_ms;
            sources::note_heard(self.state, cause::sender_id(id), wall_ms);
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

    pub fn ask_backlogs(
        &mut self,
        now: Time,
        id: RequestId,
        action: BacklogAction,
        target: Option<&str>,
        out: &mut Outputs,
    ) {
        if action == BacklogAction::Show {
            let mut reports = self.forwards.backlogs(now, &self.state.head);
            reports.retain(|report| target.is_none_or(|target| report.target == target));
            let result = Ok(Reply::Backlogs(reports));
            out.push(Output::Answer { id, result });
        } else if self.state.takes_more(id, out) {
            let (mut moved, mut dropped) = (Vec::new(), Vec::new());
            if action == BacklogAction::Dismiss {
                moved = self.forwards.dismiss_moves(self.state, target);
                if let Some(target) = target.filter(|_| moved.is_empty()) {
                    dropped = sources::dismiss(self.state, target);
                }
            }
            // A dismissal of moves must not cancel a first copy or a retry.
            let result = if moved.is_empty() {
                self.settle_gaps(action, target, out)
            } else {
                Ok(Reply::Backlogs(moved))
            };
            let result = match result {
                Err(_) if !dropped.is_empty() => Ok(Reply::Backlogs(dropped)),
                result => result,
            };
            self.state.commit_groups.answer(id, result);
        }
    }
}

fn incoming_id(caller: &Caller, forward: [u8; 8]) -> ForwardId {
    let name = [&forward, caller.source.as_str().as_bytes()].concat();
    named("dhlrs incoming forward 1", name)
}
