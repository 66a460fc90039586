//! Broadcasts the events of one subscription to many receivers. No task is needed: the receiver that is furthest ahead
//! polls the subscription.

use std::collections::{HashMap, VecDeque};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, Weak};
use std::task::{Context, Poll, Wake, Waker};

use dhlrs_wire::Revision;
use futures_util::StreamExt;
use tokio::sync::Notify;

use crate::mutex::lock;
use crate::response::event::{Event, Events};
use crate::response::failure::Failure;

/// The maximum number and size of the events that are buffered for slow receivers.
const WAITING_EVENTS_MAX: usize = 4_096;
const WAITING_BYTES_MAX: u64 = 4 << 20;

/// The broadcasts of a router, keyed by URL.
#[derive(Debug, Default)]
pub(crate) struct Broadcasts(Mutex<HashMap<String, Weak<Broadcast>>>);

struct Broadcast {
    queue: Mutex<Queue>,
    bell: Arc<Bell>,
}

struct Queue {
    subscription: Events,
    /// How the subscription has ended. `None`: it is still running.
    end: Option<Result<(), Failure>>,
    /// The buffered events, each with the number of receivers that have not read it yet.
    waiting: VecDeque<(Event, usize)>,
    waiting_bytes: u64,
    /// The number of events that have been removed from `waiting`.
    dropped: u64,
    /// The sequence number of the newest whole state, which replaces all earlier events. 0: there is none.
    newest_state: u64,
    /// A stream that has reached this revision needs none of the dropped events.
    complete_from: Revision,
    receivers: usize,
}

/// Wakes all receivers when the subscription may have more events.
struct Bell {
    has_rung: AtomicBool,
    receivers: Notify,
}

pub(crate) struct Receiver {
    broadcast: Arc<Broadcast>,
    /// The sequence number of the next event to read.
    position: u64,
    /// The revision that the stream had when it joined. `None`: the stream has since read a later event.
    joined_at: Option<u64>,
    last: Revision,
}

pub(crate) enum Next {
    Event(Option<Result<Event, Failure>>),
    /// The broadcast cannot continue after this revision.
    Behind(Revision),
}

impl Broadcasts {
    /// Adds a stream whose subscription has reached `last`. If the broadcast cannot continue from that revision, the
    /// subscription is returned.
    pub(crate) fn join(
        &self,
        url: String,
        subscription: Events,
        last: Revision,
    ) -> Result<Receiver, Events> {
        let mut all = lock(&self.0);
        if let Some(broadcast) = all.get(&url).and_then(Weak::upgrade) {
            let mut queue = lock(&broadcast.queue);
            if queue.end.is_none() && queue.complete_from.incarnation == last.incarnation {
                // If all receivers are stalled, the subscription has a backlog that this stream does not need.
                let newest = queue
                    .waiting
                    .back()
                    .and_then(|(event, _)| event.id)
                    .unwrap_or(queue.complete_from);
                let is_current =
                    newest.number >= last.number || !broadcast.bell.has_rung.load(Ordering::SeqCst);
                return (is_current && last.number >= queue.complete_from.number)
                    .then(|| queue.add_receiver(&broadcast, last))
                    .ok_or(subscription);
            }
        }
        if all.len() == all.capacity() {
            all.retain(|_, broadcast| broadcast.strong_count() > 0);
            let live = all.len();
            all.reserve(live);
        }
        let queue = Queue {
            subscription,
            end: None,
            waiting: VecDeque::new(),
            waiting_bytes: 0,
            dropped: 0,
            newest_state: 0,
            complete_from: last,
            receivers: 0,
        };
        let broadcast = Arc::new(Broadcast {
            queue: Mutex::new(queue),
            bell: Arc::new(Bell {
                has_rung: true.into(),
                receivers: Notify::new(),
            }),
        });
        all.insert(url, Arc::downgrade(&broadcast));
        Ok(lock(&broadcast.queue).add_receiver(&broadcast, last))
    }
}

impl Receiver {
    pub(crate) async fn next(&mut self) -> Next {
        let broadcast = self.broadcast.clone();
        loop {
            let rung = broadcast.bell.receivers.notified();
            if let Some(next) = self.take(&broadcast) {
                return next;
            }
            rung.await;
        }
    }

    /// Returns `None` if there is no event yet.
    fn take(&mut self, Broadcast { queue, bell }: &Broadcast) -> Option<Next> {
        let mut queue = lock(queue);
        loop {
            let Some(index) = self.position.checked_sub(queue.dropped) else {
                return Some(Next::Behind(self.last));
            };
            // Heartbeats are replaced too: their id would imply that the client has received a skipped state.
            let is_replaced = self.position < queue.newest_state;
            let Some((event, untaken)) = queue.waiting.get_mut(index as usize) else {
                if let Some(end) = &queue.end {
                    return Some(Next::Event(end.clone().err().map(Err)));
                }
                if queue.poll(bell).is_pending() {
                    return None;
                }
                continue;
            };
            if self.joined_at.is_some_and(|at| event.is_ahead_of(at)) {
                return Some(Next::Behind(self.last));
            }
            (*untaken, self.position) = (*untaken - 1, self.position + 1);
            // Two states of one revision can differ in resolved values, which their hashes reveal.
            let is_known = self.joined_at.is_some_and(|at| match &event.hash {
                Some(_) => event.id.is_some_and(|id| at > id.number),
                None => at >= first_containing(event),
            });
            let event = (!is_known && !is_replaced).then(|| event.clone());
            queue.trim();
            if let Some(event) = event {
                (self.joined_at, self.last) = (None, event.id.unwrap_or(self.last));
                return Some(Next::Event(Some(Ok(event))));
            }
        }
    }
}

impl Drop for Receiver {
    fn drop(&mut self) {
        let mut queue = lock(&self.broadcast.queue);
        let taken = self.position.saturating_sub(queue.dropped) as usize;
        queue
            .waiting
            .iter_mut()
            .skip(taken)
            .for_each(|(_, untaken)| *untaken -= 1);
        queue.receivers -= 1;
        queue.trim();
    }
}

impl Queue {
    fn add_receiver(&mut self, broadcast: &Arc<Broadcast>, last: Revision) -> Receiver {
        self.receivers += 1;
        self.waiting
            .iter_mut()
            .for_each(|(_, untaken)| *untaken += 1);
        Receiver {
            broadcast: broadcast.clone(),
            position: self.dropped,
            joined_at: Some(last.number),
            last,
        }
    }

    /// Queues the subscription's next event or its end. Receivers sleep only until the bell rings, so none needs waking
    /// afterwards.
    fn poll(&mut self, bell: &Arc<Bell>) -> Poll<()> {
        if !bell.has_rung.swap(false, Ordering::SeqCst) {
            return Poll::Pending;
        }
        match std::task::ready!(
            self.subscription
                .poll_next_unpin(&mut Context::from_waker(&Waker::from(bell.clone())))
        ) {
            Some(Ok(event)) => {
                if event.hash.is_some() {
                    self.newest_state = self.dropped + self.waiting.len() as u64;
                }
                self.waiting_bytes += event.data.bytes();
                self.waiting.push_back((event, self.receivers));
            }
            end => self.end = Some(end.transpose().map(drop)),
        }
        bell.has_rung.store(true, Ordering::SeqCst);
        Poll::Ready(())
    }

    fn trim(&mut self) {
        loop {
            let is_full = self.waiting.len() > WAITING_EVENTS_MAX
                || self.waiting.len() > 1 && self.waiting_bytes > WAITING_BYTES_MAX;
            let Some((event, _)) = self
                .waiting
                .pop_front_if(|(_, untaken)| is_full || *untaken == 0)
            else {
                return;
            };
            self.waiting_bytes -= event.data.bytes();
            self.dropped += 1;
            self.complete_from.number = self.complete_from.number.max(first_containing(&event));
        }
    }
}

/// Returns the first revision whose state is certain to include the event. A resolved value creates no revision of its
/// own.
fn first_containing(event: &Event) -> u64 {
    let own = event.id.map_or(0, |id| id.number) + u64::from(event.is_of_resolver);
    own.max(event.newest_read)
}

impl Wake for Bell {
    fn wake(self: Arc<Self>) {
        self.has_rung.store(true, Ordering::SeqCst);
        self.receivers.notify_waiters();
    }
}

#[cfg(test)]
mod tests {
    use dhlrs_wire::Incarnation;
    use futures_util::stream;

    use super::*;
    use crate::response::event::Data;

    #[tokio::test]
    async fn a_slow_receiver_gets_no_heartbeat_for_a_state_that_it_has_skipped() {
        let at = |number| Revision {
            incarnation: Incarnation(1),
            number,
        };
        let state = |number, text: &str| Event {
            hash: Some(text.into()),
            ..Event::new("state", at(number), Data::Text(text.into()))
        };
        let events = [
            state(2, "written"),
            Event::new("progress", at(3), Data::Absent),
            state(3, "resolved"),
        ];
        let broadcasts = Broadcasts::default();
        let join = |events| {
            broadcasts
                .join("door".to_owned(), events, at(1))
                .ok()
                .unwrap()
        };
        let mut fast = join(stream::iter(events.map(Ok)).boxed());
        let mut slow = join(stream::empty().boxed());
        for _ in 0..3 {
            fast.next().await;
        }
        let Next::Event(Some(Ok(event))) = slow.next().await else {
            panic!("no event")
        };
        assert_eq!(event.hash.as_deref(), Some("resolved"));
    }

    #[tokio::test]
    async fn a_stream_cannot_join_between_a_whole_list_and_the_revision_of_its_content() {
        let at = |number| Revision {
            incarnation: Incarnation(1),
            number,
        };
        let events = [2, 3, 4].map(|number| Event {
            newest_read: 4,
            ..Event::new("change", at(number), Data::Text("[]".into()))
        });
        let broadcasts = Broadcasts::default();
        let join = |events, number| broadcasts.join("list".to_owned(), events, at(number)).ok();
        let mut first = join(stream::iter(events.map(Ok)).boxed(), 1).unwrap();
        let mut early = join(stream::empty().boxed(), 1).unwrap();
        first.next().await;
        let mut between = join(stream::empty().boxed(), 2).unwrap();
        assert!(matches!(between.next().await, Next::Behind(last) if last == at(2)));
        drop(between);
        assert!(matches!(early.next().await, Next::Event(Some(Ok(_)))));
        assert!(join(stream::empty().boxed(), 2).is_none());
    }
}
