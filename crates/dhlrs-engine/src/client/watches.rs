//! Watches by this process's own code. After a lost link, a watch resumes after the last revision that it has delivered.

use std::collections::BTreeMap;

use dhlrs_clock::Time;
use dhlrs_path::StoreAddress;
use dhlrs_wire::{Delivery, Refusal, RefusalKind, Reply, Request, Revision, Watch};

use crate::compat::extended::Outputs;
use crate::engine::Engine;
use crate::port::{CallId, Output};
use crate::requests::pending::Origin;
use stream::{Piece, Stream};

mod stream;

/// Timeout in ms of one attempt to resume a stream.
const RESUME_TIMEOUT_MS: u64 = 5_000;

#[derive(Debug, Default)]
pub(crate) struct Watching {
    streams: BTreeMap<CallId, Stream>,
}

impl Watching {
    /// Whether the caller has its answer, so that a further request resumes the stream.
    pub(crate) fn has_begun(&self, call: CallId) -> bool {
        (self.streams.get(&call)).is_some_and(|stream| stream.next.is_some())
    }

    pub(crate) fn end(&mut self, call: CallId) {
        self.streams.remove(&call);
    }

    pub(crate) fn next_wake_ms(&self) -> Option<u64> {
        self.streams
            .values()
            .filter_map(|stream| stream.retry_at_ms)
            .min()
    }
}

impl Engine {
    pub(crate) fn begin_watching(
        &mut self,
        now: Time,
        call: CallId,
        target: StoreAddress,
        watch: Watch,
        timeout_ms: u64,
        out: &mut Outputs,
    ) {
        let request = Request::Watch(Box::new(watch.clone()));
        let ask = self.ask(Origin::Watch(call), &target, request, timeout_ms);
        let stream = Stream::new(target, watch);
        self.watching.streams.insert(call, stream);
        self.start(now, ask, out);
    }

    pub(crate) fn watch_answered(
        &mut self,
        now: Time,
        call: CallId,
        result: Result<Reply, Refusal>,
        out: &mut Outputs,
    ) {
        let Some(stream) = self.watching.streams.get_mut(&call) else {
            return;
        };
        let begins = stream.next.is_none();
        match result {
            Ok(Reply::Watching { from, node }) => {
                stream.retry_delay.reset();
                stream.was_too_slow = false;
                stream.watch.node = node;
                if begins {
                    stream.next = Some(from);
                    let result = Ok(Reply::Watching { from, node });
                    out.push(Output::Answer { call, result });
                }
            }
            Ok(_) | Err(_) if begins => {
                self.watching.streams.remove(&call);
                let result = result.and_then(|_| {
                    Err(Refusal::new(
                        RefusalKind::Unsupported,
                        "the peer did not begin the watch",
                    ))
                });
                out.push(Output::Answer { call, result });
            }
            Err(refusal) if comes_back(refusal.kind()) => stream.pause(now),
            // The store no longer keeps the last delivered revision, but may still keep all later ones: resume without the
            // check.
            Err(refusal)
                if stream.is_checking
                    && matches!(refusal.kind(), RefusalKind::Compacted { oldest }
                        if stream.next.is_some_and(|next| next.incarnation == oldest.incarnation
                            && next.number >= oldest.number)) =>
            {
                stream.seen = None;
                stream.retry_at_ms = Some(now.monotonic_ms);
            }
            Err(refusal) => {
                let delivery = match stream.lag(refusal.kind()) {
                    // No revision was missed, so the caller needs no report.
                    Some(Delivery::Lagged { revisions: 0, .. }) => return stream.pause(now),
                    Some(lagged) => {
                        stream.pause(now);
                        lagged
                    }
                    None => {
                        let ended = match (refusal.kind(), stream.next) {
                            (RefusalKind::Invalid, Some(next)) => shorter_history(next),
                            _ => refusal,
                        };
                        self.watching.streams.remove(&call);
                        Delivery::Ended(Box::new(ended))
                    }
                };
                out.push(Output::Deliver { call, delivery });
            }
            Ok(_) => stream.pause(now),
        }
    }

    pub(crate) fn watch_delivered(
        &mut self,
        now: Time,
        call: CallId,
        delivery: Delivery,
        out: &mut Outputs,
    ) {
        let Some(stream) = self.watching.streams.get_mut(&call) else {
            return;
        };
        match delivery {
            Delivery::Changes(piece) => {
                match stream.recognise(&piece) {
                    Piece::New => {}
                    Piece::Seen => return,
                    Piece::Other => {
                        self.watching.streams.remove(&call);
                        let refusal = another_history(piece.revision);
                        let delivery = Delivery::Ended(Box::new(refusal));
                        return out.push(Output::Deliver { call, delivery });
                    }
                }
                if let Some(piece) = stream.advance(piece) {
                    out.push(Output::Deliver {
                        call,
                        delivery: Delivery::Changes(piece),
                    });
                }
            }
            Delivery::Lagged { revisions, next } => {
                if stream.passed_by(next) {
                    out.push(Output::Deliver {
                        call,
                        delivery: Delivery::Lagged { revisions, next },
                    });
                }
            }
            Delivery::Ended(refusal) if comes_back(refusal.kind()) => {
                stream.was_too_slow |= refusal.kind() == RefusalKind::Overloaded;
                stream.pause(now);
            }
            Delivery::Ended(refusal) => {
                self.watching.streams.remove(&call);
                out.push(Output::Deliver {
                    call,
                    delivery: Delivery::Ended(refusal),
                });
            }
        }
    }

    pub(crate) fn local_credit(
        &mut self,
        now: Time,
        call: CallId,
        changes: u32,
        out: &mut Outputs,
    ) {
        if let Some(stream) = self.watching.streams.get_mut(&call) {
            stream.earn(changes);
        }
        if let Some(id) = self.pending.of_call(call) {
            self.pass_credit(now, id, changes, out);
        }
    }

    /// Resumes broken streams now instead of after their delay, because a route has changed.
    pub(crate) fn hurry_watching(&mut self, now: Time, out: &mut Outputs) {
        for stream in self.watching.streams.values_mut() {
            if let Some(at_ms) = &mut stream.retry_at_ms {
                *at_ms = now.monotonic_ms;
            }
        }
        self.watching_tick(now, out);
    }

    pub(crate) fn watching_tick(&mut self, now: Time, out: &mut Outputs) {
        let due = |stream: &Stream| stream.retry_at_ms.is_some_and(|at| at <= now.monotonic_ms);
        let streams = self.watching.streams.iter();
        let calls: Vec<CallId> = streams
            .filter(|(_, s)| due(s))
            .map(|(call, _)| *call)
            .collect();
        for call in calls {
            let Some(stream) = self.watching.streams.get_mut(&call) else {
                continue;
            };
            let target = stream.target.clone();
            let request = Request::Watch(Box::new(stream.resume()));
            let ask = self.ask(Origin::Watch(call), &target, request, RESUME_TIMEOUT_MS);
            self.start(now, ask, out);
        }
    }
}

fn another_history(there: Revision) -> Refusal {
    let message = format!(
        "revision {} of the store differs from the one that this watch has received: was a backup restored?",
        there.number
    );
    Refusal::new(RefusalKind::Compacted { oldest: there }, message)
}

fn shorter_history(next: Revision) -> Refusal {
    let message = format!(
        "the store has not reached revision {}, from which this watch resumes: was a backup restored?",
        next.number
    );
    Refusal::new(RefusalKind::Compacted { oldest: next }, message)
}

/// Whether a stream can resume after this refusal.
fn comes_back(kind: RefusalKind) -> bool {
    matches!(
        kind,
        RefusalKind::NoRoute
            | RefusalKind::Unavailable
            | RefusalKind::Timeout
            | RefusalKind::Overloaded
            | RefusalKind::HopLimit
    )
}
