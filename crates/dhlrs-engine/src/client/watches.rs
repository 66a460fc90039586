//! Watches by this process's own code. After a lost link, a watch resumes after the last revision that it has delivered.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use dhlrs_path::StoreAddress;
use dhlrs_wire::access::Principal;
use dhlrs_wire::{
    Answer, Delivery, LiveSearch, Refusal, RefusalKind, Reply, Request, Revision, Watch,
};

use crate::port::{CallId, Output};
use crate::requests::Router;
use crate::requests::origin::Requester;
use stream::Stream;

mod stream;

/// Timeout in ms of one attempt to resume a stream.
const RESUME_TIMEOUT_MS: u64 = 5_000;

#[derive(Debug, Default)]
pub(crate) struct Watches {
    streams: BTreeMap<CallId, Stream>,
    /// The streams that may be waiting to resume. Each turn of the driver checks only these streams, so an idle watch
    /// costs nothing.
    paused: BTreeSet<CallId>,
    /// The streams that end if their store is unreachable, keyed by store.
    ending: BTreeMap<StoreAddress, BTreeSet<CallId>>,
}

impl Watches {
    pub(crate) fn end(&mut self, call: CallId) {
        self.paused.remove(&call);
        if let Some(stream) = self.streams.remove(&call)
            && let Some(calls) = self.ending.get_mut(&stream.target)
            && calls.remove(&call)
            && calls.is_empty()
        {
            self.ending.remove(&stream.target);
        }
    }

    pub(crate) fn next_wake_ms(&self) -> Option<u64> {
        self.paused
            .iter()
            .filter_map(|call| self.streams.get(call)?.retry_at_ms)
            .min()
    }

    pub(crate) fn begin(
        &mut self,
        router: &mut Router<'_>,
        call: CallId,
        target: StoreAddress,
        (watch, ends_if_away, principal): (Watch, bool, Option<Arc<Principal>>),
        timeout_ms: u64,
    ) {
        let request = Request::Watch(Box::new(watch.clone()));
        let mut stream = Stream::new(target, watch, ends_if_away);
        stream.principal = principal;
        self.open(router, call, stream, request, timeout_ms);
    }

    pub(crate) fn begin_search(
        &mut self,
        router: &mut Router<'_>,
        call: CallId,
        target: StoreAddress,
        (live, ends_if_away): (Box<LiveSearch>, bool),
        timeout_ms: u64,
    ) {
        let request = Request::WatchSearch(live.clone());
        let stream = Stream::of_search(target, live, ends_if_away);
        self.open(router, call, stream, request, timeout_ms);
    }

    fn open(
        &mut self,
        router: &mut Router<'_>,
        call: CallId,
        stream: Stream,
        request: Request,
        timeout_ms: u64,
    ) {
        let resumes = false;
        router.request_for(
            stream.principal.clone(),
            Requester::Watch { call, resumes }.into(),
            &stream.target,
            request,
            timeout_ms,
        );
        self.streams.insert(call, stream);
    }

    pub(crate) fn answered(&mut self, router: &mut Router<'_>, call: CallId, result: Answer) {
        let Some(stream) = self.streams.get_mut(&call) else {
            return;
        };
        let begins = stream.next.is_none();
        if !matches!(result, Ok(Reply::Watching { .. })) {
            self.paused.insert(call);
        }
        match result {
            Ok(Reply::Watching { from, node }) => {
                stream.retry_delay.reset();
                stream.was_too_slow = false;
                stream.watch.node = node;
                if begins {
                    stream.next = Some(from);
                    if stream.ends_if_away {
                        self.ending
                            .entry(stream.target.clone())
                            .or_default()
                            .insert(call);
                    }
                    let result = Ok(Reply::Watching { from, node });
                    router.out.push(Output::Answer { call, result });
                } else if stream.live.is_some() {
                    let delivery = LiveSearch::NOTICE;
                    router.out.push(Output::Deliver { call, delivery });
                }
            }
            Ok(_) | Err(_) if begins => {
                self.end(call);
                let result = result.and_then(|_| {
                    Err(Refusal::new(
                        RefusalKind::Unsupported,
                        "the peer did not start the watch",
                    ))
                });
                router.out.push(Output::Answer { call, result });
            }
            Err(refusal) if can_resume(refusal.kind()) => stream.pause(router.now),
            Err(refusal) => {
                let delivery = match stream.lag(refusal.kind()) {
                    // No revision was missed, so the caller needs no report.
                    Some(Delivery::Lagged { revisions: 0, .. }) => return stream.pause(router.now),
                    Some(lagged) => {
                        stream.pause(router.now);
                        lagged
                    }
                    None => {
                        let ended = match (refusal.kind(), stream.next) {
                            (RefusalKind::Invalid, Some(next)) => shorter_history(next),
                            _ => refusal,
                        };
                        self.end(call);
                        Delivery::Ended(Box::new(ended))
                    }
                };
                router.out.push(Output::Deliver { call, delivery });
            }
            Ok(_) => stream.pause(router.now),
        }
    }

    pub(crate) fn delivered(&mut self, router: &mut Router<'_>, call: CallId, delivery: Delivery) {
        let Some(stream) = self.streams.get_mut(&call) else {
            return;
        };
        match delivery {
            Delivery::Changes(piece) => {
                if stream.has_lost_part(piece.revision) {
                    self.end(call);
                    let refusal = another_history(piece.revision);
                    let delivery = Delivery::Ended(Box::new(refusal));
                    return router.out.push(Output::Deliver { call, delivery });
                }
                if let Some(piece) = stream.advance(piece) {
                    router.out.push(Output::Deliver {
                        call,
                        delivery: Delivery::Changes(piece),
                    });
                }
            }
            Delivery::Lagged {
                next: number,
                incarnation,
                ..
            } => {
                let next = Revision {
                    incarnation,
                    number,
                };
                if stream.live.is_some() || stream.passed_by(next) {
                    router.out.push(Output::Deliver { call, delivery });
                }
            }
            Delivery::Ended(refusal)
                if refusal.kind() == RefusalKind::Overloaded
                    || can_resume(refusal.kind()) && !stream.ends_if_away =>
            {
                stream.was_too_slow |= refusal.kind() == RefusalKind::Overloaded;
                self.paused.insert(call);
                stream.pause(router.now);
            }
            Delivery::Ended(refusal) => {
                self.end(call);
                router.out.push(Output::Deliver {
                    call,
                    delivery: Delivery::Ended(refusal),
                });
            }
        }
    }

    pub(crate) fn credit(&mut self, router: &mut Router<'_>, call: CallId, changes: u32) {
        if let Some(stream) = self.streams.get_mut(&call) {
            stream.earn(changes);
        }
        if let Some(id) = router.requests.pending().of_call(call) {
            router.credit(id, changes);
        }
    }

    /// Resumes broken streams now instead of after their delay, because a route has changed.
    pub(crate) fn retry_now(&mut self, router: &mut Router<'_>) {
        for stream in self.streams.values_mut() {
            if let Some(at_ms) = &mut stream.retry_at_ms {
                *at_ms = router.now.monotonic_ms;
            }
        }
        self.tick(router);
    }

    pub(crate) fn tick(&mut self, router: &mut Router<'_>) {
        let mut away = Vec::new();
        for (target, calls) in &self.ending {
            if let Some(refusal) = router.absence_of(target) {
                away.extend(calls.iter().map(|call| (*call, refusal.clone())));
            }
        }
        for (call, refusal) in away {
            self.end(call);
            if let Some(id) = router.requests.pending().of_call(call) {
                router.cancel(id);
            }
            let delivery = Delivery::Ended(Box::new(refusal));
            router.out.push(Output::Deliver { call, delivery });
        }
        self.paused.retain(|&call| {
            let Some(stream) = self.streams.get_mut(&call) else {
                return false;
            };
            if stream
                .retry_at_ms
                .is_some_and(|at_ms| at_ms <= router.now.monotonic_ms)
            {
                let requester = Requester::Watch {
                    call,
                    resumes: stream.next.is_some(),
                };
                let watch = Request::Watch(Box::new(stream.resume()));
                let request = stream.live.clone().map_or(watch, Request::WatchSearch);
                router.request_for(
                    stream.principal.clone(),
                    requester.into(),
                    &stream.target,
                    request,
                    RESUME_TIMEOUT_MS,
                );
            }
            stream.retry_at_ms.is_some()
        });
    }
}

fn another_history(there: Revision) -> Refusal {
    let message = "the store lacks the revision of which this watch has received a part: was a backup restored?";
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
fn can_resume(kind: RefusalKind) -> bool {
    matches!(
        kind,
        RefusalKind::NoRoute
            | RefusalKind::Unavailable
            | RefusalKind::Timeout
            | RefusalKind::Overloaded
            | RefusalKind::HopLimit
    )
}
