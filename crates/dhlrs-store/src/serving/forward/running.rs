//! The state of one forward: the revisions that are not sent yet, and the messages that wait for an answer.

use std::collections::VecDeque;

use dhlrs_bag::{Changes, Edit, GuardedEdit, SubscriberId};
use dhlrs_clock::{RetryDelay, Stamp, Time};
use dhlrs_feed::StoreId;
use dhlrs_path::StoreAddress;
use dhlrs_wire::{CAUSE_MAX, Refusal};

use crate::config::Forward;
use crate::durable::cursor::{ForwardCursor, ForwardId, bit};
use crate::durable::session::SessionId;
use crate::durable::ticket::Batch;
use crate::port::Revised;
use crate::serving::forward::queue::Queue;
use crate::serving::forward::translate::messages;
use crate::serving::forward::{CURSOR_MS, cause, echo, named};

/// The most messages of one forward that wait for an answer: one for each bit of a cursor.
const FORWARD_MESSAGES_MAX: usize = u64::BITS as usize;
const RETRY_MS_MIN: u64 = 50;
const RETRY_MS_MAX: u64 = 5_000;

#[derive(Debug)]
pub(crate) struct Running {
    pub(crate) id: ForwardId,
    pub(crate) forward: Forward,
    /// The store that has the forward.
    pub(super) store: StoreAddress,
    /// The id that the forward adds to the cause of its messages.
    copy_id: SubscriberId,
    /// Whether the pattern leaves out the content of bags, and no warning has said so yet.
    may_warn_of_bags: bool,
    /// Revisions that are not translated to messages yet.
    pub(crate) queue: Queue,
    /// The translated revisions that no committed cursor has passed. `None`: this process leads no strong store.
    pub(super) uncommitted: Option<VecDeque<Revised>>,
    /// The last revision that this member of a strong store could not send, because it does not keep it.
    pub(super) lacks_upto: u64,
    pub(crate) flights: VecDeque<Flight>,
    /// The number of messages that were answered since the cursor was last logged.
    pub(crate) unlogged: u64,
    /// Monotonic time in ms at which the cursor is to be logged. `None`: the log has the newest cursor.
    pub(crate) log_at_ms: Option<u64>,
    pub(crate) progress: Option<ForwardCursor>,
    pub(crate) opening: bool,
    /// The ticket that has the session's record. No message is sent in the session before that ticket is released.
    pub(crate) session_from_ticket: u64,
    /// The session in which the messages in `flights` are numbered. `None`: they have no session yet.
    pub(crate) counted_in: Option<SessionId>,
    /// The last revision that may be sent in the session of an earlier process. If the log was restored from a backup, the
    /// counters after it have stood for other changes. `None`: the forward has no such session.
    pub(crate) inherited_upto: Option<u64>,
    /// The cursor in the ticket that was sealed last.
    pub(crate) sealed: Option<ForwardCursor>,
    /// The newest cursor that is on disk. `None`: none is.
    pub(crate) durable: Option<ForwardCursor>,
    pub(crate) retry_at_ms: Option<u64>,
    pub(crate) retry_delay: RetryDelay,
    /// The refusal that caused the last pause. It stays while a retry is in flight. `None`: the target has answered since.
    pub(crate) failure: Option<Refusal>,
    pub(crate) stopped: Option<String>,
    /// Whether messages may share a request. After such a request has failed, they do not until all are answered.
    pub(crate) sends_bulk: bool,
}

/// A message that has no answer yet, or waits for the answers before its own.
#[derive(Debug)]
pub(crate) struct Flight {
    pub(crate) counter: u64,
    pub(crate) revision: u64,
    pub(crate) last_of_revision: bool,
    pub(crate) edits: Vec<GuardedEdit>,
    pub(crate) reason: Option<String>,
    pub(crate) stamp: Stamp,
    pub(crate) cause: Vec<SubscriberId>,
    /// Whether the message is an echo that its target would not recognise. It is sent without edits, and not left out,
    /// because an earlier release may have given it a counter.
    pub(crate) is_echo: bool,
    pub(crate) under_way: bool,
    pub(crate) answered: bool,
}

impl Running {
    pub(crate) fn new(store: StoreAddress, forward: &Forward, replica: Option<StoreId>) -> Self {
        let name = format!("{}\n{}\n{}", store.store(), forward.pattern, forward.to);
        let id = named("dhlrs forward 2", &name);
        let plain_id = cause::plain_id(&store, forward);
        Self {
            id,
            forward: forward.clone(),
            queue: Queue::new(forward.pattern.clone(), plain_id),
            store,
            copy_id: cause::copy_id(plain_id, cause::shift(forward), replica),
            may_warn_of_bags: forward.warning().is_none() && forward.with_content().is_some(),
            flights: VecDeque::new(),
            uncommitted: None,
            lacks_upto: 0,
            unlogged: 0,
            log_at_ms: None,
            progress: None,
            opening: false,
            session_from_ticket: 0,
            counted_in: None,
            inherited_upto: None,
            sealed: None,
            durable: None,
            retry_at_ms: None,
            retry_delay: RetryDelay::new(RETRY_MS_MIN, RETRY_MS_MAX),
            failure: None,
            stopped: None,
            sends_bulk: true,
        }
    }

    /// Whether a revision may become messages.
    pub(crate) fn concerns(&self, cursor: &ForwardCursor, changes: &Changes) -> bool {
        changes.meta.revision > cursor.revision && self.queue.concerns(changes)
    }

    /// The last revision that the forward still needs if a restart finds this cursor. 0: it needs none.
    pub(crate) fn needs_older(&self, cursor: &ForwardCursor, untold: &[Batch]) -> u64 {
        let batches = untold.iter().rev().filter_map(|batch| {
            let trees = batch.trees.as_ref()?;
            let before = trees.before.as_ref()?;
            let concerned = self.concerns(cursor, &batch.changes);
            concerned.then_some((&batch.changes, before, &trees.after))
        });
        let queued = self.queue.iter().rev();
        let queued = queued.map(|own| (&own.changes, &own.before, &own.after));
        // A revision may touch the pattern and yet make no message. No cursor ever stands at such a revision.
        let unsent = batches.chain(queued).find(|(changes, before, after)| {
            changes.meta.cause.len() < CAUSE_MAX
                && !messages(&self.forward, changes, before, after).is_empty()
        });
        let unnoted = self.progress.filter(|own| own.place() != cursor.place());
        let unanswered = self.flights.back().map(|flight| flight.revision);
        unsent
            .map(|(changes, ..)| changes.meta.revision)
            .max(unanswered)
            .max(unnoted.map(|own| own.revision))
            .unwrap_or(0)
    }

    pub(crate) fn is_idle(&self) -> bool {
        self.queue.is_empty() && self.flights.is_empty()
    }

    /// Gives up the queued revisions up to this one.
    pub(super) fn forget_upto(&mut self, revision: u64) {
        self.queue.forget_upto(revision);
        self.lacks_upto = revision;
    }

    pub(crate) fn stop(&mut self, why: String) {
        self.stopped = Some(why);
        self.queue.clear();
        self.flights.clear();
        self.retry_at_ms = None;
        self.log_at_ms = None;
    }

    /// Translates queued revisions to messages while there is room for them.
    pub(crate) fn fill(
        &mut self,
        cursor: &ForwardCursor,
        is_mirror: bool,
        warnings: &mut Vec<String>,
    ) {
        while self.flights.len() < FORWARD_MESSAGES_MAX {
            let Some(revised) = self.queue.pop() else {
                return;
            };
            if let Some(uncommitted) = &mut self.uncommitted {
                uncommitted.push_back(revised.clone());
            }
            let Revised {
                changes,
                before,
                after,
            } = revised;
            let revision = changes.meta.revision;
            if revision <= cursor.revision {
                continue;
            }
            let (wall_ms, counter) = changes.meta.stamp.unwrap_or_default();
            let stamp = Stamp::new(wall_ms, counter).unwrap_or(Stamp::ZERO);
            let reason = changes.meta.reason.as_ref().map(ToString::to_string);
            let cause = cause::of_copy(self.copy_id, &changes, &after);
            if cause.len() > CAUSE_MAX {
                let chain: Vec<String> = cause.iter().map(ToString::to_string).collect();
                warnings.push(format!(
                    "a loop of subscribers was cut: {}",
                    chain.join(" -> ")
                ));
                continue;
            }
            let made = messages(&self.forward, &changes, &before, &after);
            let mut all = made.iter().flatten().map(|edit| &edit.edit);
            let may_be_mirrored = is_mirror || !changes.meta.cause.is_empty();
            let is_echo = may_be_mirrored
                && echo::returns_to_original(&self.forward, &cause, reason.as_deref())
                || all.clone().next_back().is_some_and(|edit| {
                    echo::returns_to_release(&self.store, &self.forward, &changes.meta, edit)
                });
            if self.may_warn_of_bags && all.any(|edit| matches!(edit, Edit::Merge { .. })) {
                self.may_warn_of_bags = false;
                warnings.extend(self.forward.empty_bags_warning());
            }
            // After a restart, the first messages of a revision may have been answered already.
            let answered = if self.flights.is_empty() && cursor.sent_of_next > 0 {
                usize::try_from(cursor.sent_of_next).unwrap_or(usize::MAX)
            } else {
                0
            };
            let last = made.len().saturating_sub(1);
            for (place, edits) in made.into_iter().enumerate().skip(answered) {
                let was_answered = cursor.has_answered_ahead(self.flights.len());
                let last_counter = self.flights.back().map(|flight| flight.counter);
                let counter = last_counter.unwrap_or(cursor.counter) + u64::from(!was_answered);
                self.flights.push_back(Flight {
                    counter,
                    revision,
                    last_of_revision: place == last,
                    edits: if is_echo { Vec::new() } else { edits },
                    is_echo,
                    reason: reason.clone(),
                    stamp,
                    cause: cause.clone(),
                    under_way: false,
                    answered: was_answered,
                });
            }
        }
    }

    /// Numbers the messages anew, from 1. Messages that were answered get no number, and are returned as bits.
    pub(crate) fn count_anew(&mut self) -> u64 {
        let (mut counter, mut answered_ahead) = (0, 0);
        for (place, flight) in self.flights.iter_mut().enumerate() {
            counter += u64::from(!flight.answered);
            flight.counter = counter;
            flight.under_way = false;
            if flight.answered {
                answered_ahead |= bit(place);
            }
        }
        answered_ahead
    }

    /// The messages that may be sent now. Their number is limited, so that the target keeps a bounded number of answers, and
    /// the log a bounded number of answers that came early.
    pub(crate) fn sendable(&mut self) -> impl Iterator<Item = &mut Flight> {
        let first = self.flights.iter_mut().take(FORWARD_MESSAGES_MAX);
        let upto = self.inherited_upto.unwrap_or(u64::MAX);
        first.filter(move |flight| !flight.under_way && !flight.answered && flight.revision <= upto)
    }

    /// Continues from the cursor in the log, once the store has opened.
    pub(crate) fn take_up(&mut self, now: Time, cursor: &mut ForwardCursor, first_time: bool) {
        self.sealed = Some(*cursor);
        self.durable = Some(*cursor);
        self.session_from_ticket = 0;
        if first_time && !cursor.stopped && cursor.revision < cursor.needs_older {
            return self.stop(format!(
                "stopped: compacted: the log begins after changes up to revision {} that {} has not answered",
                cursor.needs_older, self.forward.to
            ));
        }
        for flight in &mut self.flights {
            flight.under_way = false;
        }
        if self.counted_in.is_none() {
            self.counted_in = cursor.session;
        } else if self.counted_in != cursor.session {
            // A failed sync has removed the session in which these messages were numbered. Nothing was sent in it, and in
            // the session before it the same counters stand for other messages.
            cursor.session = None;
            return;
        }
        if self
            .progress
            .is_some_and(|own| own.place() != cursor.place())
        {
            // A failed sync has removed the newest cursor. It is logged again now, because there may be no further answer
            // that causes it.
            self.unlogged = self.unlogged.max(1);
            self.log_at_ms = Some(now.monotonic_ms);
        }
    }

    /// Moves the cursor of an idle forward to this revision.
    pub(super) fn pass_idle(&mut self, now: Time, cursor: &ForwardCursor, revision: u64) {
        let progress = self.progress.unwrap_or(*cursor);
        if self.is_idle() && self.stopped.is_none() && progress.revision < revision {
            self.progress = Some(ForwardCursor {
                revision,
                ..progress
            });
            self.log_at_ms.get_or_insert(now.monotonic_ms + CURSOR_MS);
        }
    }

    pub(crate) fn pause(&mut self, now: Time, failure: Option<Refusal>) {
        self.failure = failure;
        if self.retry_at_ms.is_none() {
            self.retry_at_ms = Some(now.monotonic_ms + self.retry_delay.advance_ms());
        }
    }

    /// Moves the cursor past the answered messages at the front.
    pub(crate) fn advance(&mut self, now: Time, cursor: &ForwardCursor) {
        let mut progress = self.progress.unwrap_or(*cursor);
        while self.flights.front().is_some_and(|flight| flight.answered) {
            let Some(flight) = self.flights.pop_front() else {
                break;
            };
            progress.counter = flight.counter;
            progress.answered_ahead >>= 1;
            if flight.last_of_revision {
                progress.revision = flight.revision;
                progress.sent_of_next = 0;
            } else {
                progress.sent_of_next += 1;
            }
            self.unlogged += 1;
            self.log_at_ms.get_or_insert(now.monotonic_ms + CURSOR_MS);
        }
        self.progress = Some(progress);
    }
}
