//! The state of one forward: its backlog, its window, and its progress in the session with the target.

use dhlrs_bag::{Changes, GuardedEdit, Snapshot, SubscriberId};
use dhlrs_clock::{RetryDelay, Stamp, Time};
use dhlrs_feed::StoreId;
use dhlrs_path::StoreAddress;
use dhlrs_store_core::config::Forward;
use dhlrs_store_core::config::outlets::ForwardMode;
use dhlrs_store_core::durable::chunk::{Entry, ForwardPayload};
use dhlrs_store_core::durable::commit_group::Batch;
use dhlrs_store_core::durable::cursor::{ForwardCursor, ForwardId, NO_SESSION};
use dhlrs_store_core::durable::record::Record;
use dhlrs_store_core::durable::session::SessionId;
use dhlrs_store_core::edits::cause::{self, named};
use dhlrs_store_core::state::State;
use dhlrs_store_core::state::head::Head;
use dhlrs_wire::{CAUSE_MAX, Refusal, RefusalKind, Revision};

use crate::forward::archive::ArchiveFilter;
use crate::forward::backlog::Next;
use crate::forward::echo::{self, Sender};
use crate::forward::files::Files;
use crate::forward::notices::Notices;
use crate::forward::outlet::Outlet;
use crate::forward::probe::Probes;
use crate::forward::repair::Mending;
use crate::forward::spelling::Spelling;
use crate::forward::translate::{Translation, messages};
use crate::forward::window::{Flight, Message, Window};
use crate::forward::{CURSOR_MS, present};

/// The first pause in ms before a forward retries. It doubles up to [`RETRY_MS_MAX`].
const RETRY_MS_MIN: u64 = 50;
const RETRY_MS_MAX: u64 = 5_000;

#[derive(Debug)]
pub(crate) struct Running {
    pub(super) outlet: Outlet,
    /// The forward, with the pattern of all bag nodes that it sends. [`Outlet::pattern`] is the configured pattern.
    pub(super) forward: Forward,
    pub(super) spelling: Spelling,
    pub(super) translation: Translation,
    /// The store that owns the forward.
    pub(super) store: StoreAddress,
    /// The id that the forward adds to the cause of its messages.
    pub(super) copy_id: SubscriberId,
    pub(super) window: Window,
    pub(super) files: Files,
    pub(super) mending: Mending,
    pub(super) probes: Probes,
    pub(super) notices: Notices,
    /// The number of messages that were answered since the cursor was last logged.
    pub(super) unlogged: u64,
    /// Monotonic time in ms at which the cursor is to be logged. `None`: the log has the newest cursor.
    pub(super) log_at_ms: Option<u64>,
    /// The newest cursor. `None`: head's cursor is the newest.
    pub(super) progress: Option<ForwardCursor>,
    pub(super) opening: bool,
    /// The commit group that contains the session's record. No message is sent in the session before that commit group
    /// is synced.
    pub(super) session_from_group: u64,
    /// The session in which the messages of the window are numbered. `None`: they have no session yet.
    pub(super) counted_in: Option<SessionId>,
    /// The last revision that may be sent in a session that precedes a start or a repair. If the log was restored from a
    /// backup, later counters were already used for other changes. `None`: the forward has no such session.
    pub(super) inherited_upto: Option<u64>,
    pub(super) retry_at_ms: Option<u64>,
    retry_delay: RetryDelay,
    /// The refusal that caused the last pause. The refusal is kept while a retry is in flight. `None`: the target has
    /// answered since.
    pub(super) failure: Option<Refusal>,
    /// The reason for which the forward sends nothing until it is repaired. `None`: the forward is running.
    pub(super) stopped: Option<String>,
}

pub(super) fn forward_id(store: &StoreAddress, Forward { pattern, to }: &Forward) -> ForwardId {
    named(
        "dhlrs forward 2",
        format!("{}\n{pattern}\n{to}", store.store()),
    )
}

impl Running {
    pub(super) fn new(
        store: StoreAddress,
        forward: &Forward,
        replica: Option<StoreId>,
        bytes_max: usize,
    ) -> Self {
        let id = forward_id(&store, forward);
        let plain_id = cause::plain_id(&store, forward);
        let sender = Sender {
            pattern: forward.pattern.clone(),
            plain_id,
        };
        Self {
            outlet: Outlet::new(id, sender, forward.to.to_string(), bytes_max),
            forward: forward.with_pattern(forward.covered()),
            spelling: Spelling::new(id, forward),
            translation: Translation::before_spelling(forward),
            store,
            copy_id: cause::copy_id(plain_id, cause::shift(forward), replica),
            window: Window::default(),
            files: Files::default(),
            mending: Mending::default(),
            probes: Probes::default(),
            notices: Notices::default(),
            unlogged: 0,
            log_at_ms: None,
            progress: None,
            opening: false,
            session_from_group: 0,
            counted_in: None,
            inherited_upto: None,
            retry_at_ms: None,
            retry_delay: RetryDelay::new(RETRY_MS_MIN, RETRY_MS_MAX),
            failure: None,
            stopped: None,
        }
    }

    /// Resets all state except the backlog and the gaps.
    pub(super) fn reset(&mut self) {
        let fresh = Self::new(self.store.clone(), &self.forward, None, 0);
        let former = std::mem::replace(self, fresh);
        self.outlet = former.outlet;
        self.copy_id = former.copy_id;
        self.spelling = former.spelling;
        self.translation = former.translation;
    }

    /// Translates a revision, and adds its messages to the backlog. `is_new` is true if no process has sent the
    /// revision or warned about it.
    pub(super) fn take(
        &mut self,
        head: &Head,
        changes: &Changes,
        before: &Snapshot,
        after: &Snapshot,
        is_new: bool,
    ) {
        let meta = &changes.meta;
        let cause = cause::of_copy(self.copy_id, changes, after);
        if cause.len() > CAUSE_MAX {
            let chain: Vec<String> = cause.iter().map(ToString::to_string).collect();
            let warning = format!("a loop of subscribers was cut: {}", chain.join(" -> "));
            return self.outlet.warnings.extend(is_new.then_some(warning));
        }
        let mut messages = messages(&self.translation, changes, before, after);
        let filter = ArchiveFilter::new(&self.forward, self.outlet.records.as_ref());
        messages
            .iter_mut()
            .for_each(|edits| filter.replace_new_records(edits, before));
        if messages.is_empty() {
            return;
        }
        if let Some(present) = self.present_before(head, meta.revision, before) {
            messages.insert(0, present);
        }
        let (wall_ms, counter) = meta.stamp.unwrap_or_default();
        let payload = ForwardPayload {
            stamp: Stamp::new(wall_ms, counter).unwrap_or(Stamp::ZERO),
            reason: meta.reason.as_ref().map(ToString::to_string),
            cause,
            messages,
        };
        let entry = Entry::new(meta.revision, wall_ms, &payload);
        self.outlet.backlog.push(meta.revision, entry);
    }

    /// Returns the values of a pending first copy, if a revision is the first change after them.
    fn present_before(
        &self,
        head: &Head,
        revision: u64,
        before: &Snapshot,
    ) -> Option<Vec<GuardedEdit>> {
        let backlog = &self.outlet.backlog;
        // A first copy begins with a spelling, so most changes need not decode the gaps.
        if backlog.last() > self.spelling.revision()? {
            return None;
        }
        let copied = self.outlet.gaps_in(head).first_copy?;
        if !(backlog.last()..revision).contains(&copied) {
            return None;
        }
        // The values must neither fill the backlog, nor cause the warning about its size.
        let bytes_max = backlog.bytes_max() / 4;
        present::message(&self.translation.forward.pattern, before, bytes_max)
    }

    /// Returns the last revision that produces messages, including the `unnotified` changes that are not in the backlog
    /// yet.
    pub(super) fn last_revision(&self, unnotified: &[Batch]) -> u64 {
        // A revision may touch the pattern and yet produce no message. No cursor ever points to such a revision.
        let with_messages = |Batch { changes, trees, .. }: &Batch| {
            let trees = trees.as_ref()?;
            let has_messages = self.outlet.concerns(changes)
                && changes.meta.cause.len() < CAUSE_MAX
                && !messages(
                    &self.translation,
                    changes,
                    trees.before.as_ref()?,
                    &trees.after,
                )
                .is_empty();
            has_messages.then_some(changes.meta.revision)
        };
        let last = unnotified.iter().rev().find_map(with_messages);
        last.unwrap_or_else(|| self.outlet.backlog.last())
    }

    /// Moves entries up to a revision from the backlog to the window, while the window has room. Returns the rest of
    /// the backlog.
    pub(super) fn fill(&mut self, cursor: &ForwardCursor, upto: u64, is_mirror: bool) -> Next {
        let upto = upto.min(self.outlet.held_after.unwrap_or(upto));
        loop {
            let flights = &self.window.flights;
            let last = flights
                .back()
                .map_or(cursor.revision, |flight| flight.revision);
            let entry = match self.outlet.backlog.next_after(last) {
                Next::Entry(entry)
                    if entry.revision <= upto && self.window.has_room_after(flights.len()) =>
                {
                    entry
                }
                rest => return rest,
            };
            let mut payload = entry.decode::<ForwardPayload>().unwrap_or_else(|error| {
                let Outlet {
                    pattern, target, ..
                } = &self.outlet;
                let warning = format!(
                    "{pattern} -> {target}: revision {} of the backlog cannot be decoded: {error}",
                    entry.revision
                );
                self.outlet.warnings.push(warning);
                None
            });
            payload.as_mut().and_then(present::take);
            let Some(mut payload) = payload.filter(|payload| !payload.messages.is_empty()) else {
                return Next::Hole(entry.revision);
            };
            if !self.leave_out_content(entry.revision, &mut payload.messages) {
                return Next::Entry(entry);
            }
            self.add_flights(cursor, &entry, payload, is_mirror);
        }
    }

    fn add_flights(
        &mut self,
        cursor: &ForwardCursor,
        entry: &Entry,
        payload: ForwardPayload,
        is_mirror: bool,
    ) {
        let ForwardPayload {
            stamp,
            reason,
            cause,
            mut messages,
        } = payload;
        let may_be_mirrored = is_mirror || cause.len() > 1;
        let is_echo =
            may_be_mirrored && echo::returns_to_original(&self.forward, &cause, reason.as_deref());
        if self.outlet.mode == ForwardMode::Keep {
            let mut filter = ArchiveFilter::new(&self.forward, self.outlet.records.as_ref());
            messages.iter_mut().for_each(|edits| filter.apply(edits));
        }
        let last = messages.len() - 1;
        // After a restart, the first messages of a revision may have been answered already.
        let answered = match self.window.flights.is_empty() {
            true => usize::try_from(cursor.sent_of_next).map_or(last, |sent| sent.min(last)),
            false => 0,
        };
        let bytes = entry.payload.len() / messages.len();
        for (place, mut edits) in messages.into_iter().enumerate().skip(answered) {
            if is_echo {
                edits.clear();
            }
            let span = self.window.next_span(bytes);
            let flights = &mut self.window.flights;
            let was_answered = cursor.has_answered_ahead(flights.len());
            let last_counter = flights
                .back()
                .map_or(cursor.counter, |flight| flight.counter);
            flights.push_back(Flight {
                counter: last_counter + u64::from(!was_answered),
                revision: entry.revision,
                last_of_revision: place == last,
                is_emptied: edits.is_empty(),
                message: Message {
                    edits,
                    reason: reason.clone(),
                    stamp,
                    cause: cause.clone(),
                },
                span,
                sent_ms: None,
                under_way: false,
                answered: was_answered,
            });
        }
    }

    /// Continues from the cursor in the log, once the store has opened.
    pub(super) fn take_up(&mut self, now: Time, state: &mut State, first_time: bool) {
        self.outlet.take_up(&state.head, first_time);
        let Some(cursor) = state.head.forwards.get_mut(&self.outlet.id) else {
            return;
        };
        self.session_from_group = 0;
        self.window.take_back_all();
        if first_time {
            self.inherited_upto = cursor.session.map(|_| state.head.revision);
        }
        if self.counted_in.is_none() {
            self.counted_in = cursor.session;
        } else if self.counted_in != cursor.session {
            // A failed sync may have lost the switch to a new session. Nothing has been sent since, and in the previous
            // session the same counters identify different messages.
            return self.leave_session(state);
        }
        if self
            .progress
            .is_some_and(|own| own.place() != cursor.place())
        {
            // A failed sync has lost the newest cursor. Log the cursor again now, because no further answer may arrive
            // to trigger the logging.
            self.unlogged = self.unlogged.max(1);
            self.log_at_ms = Some(now.monotonic_ms);
        }
    }

    /// Returns the newest revision of the target that has acknowledged a change.
    pub(super) fn seen(&self) -> Option<Revision> {
        self.probes.seen.or(self.outlet.gaps.seen)
    }

    pub(super) fn log_cursor(&mut self, state: &mut State) {
        self.unlogged = 0;
        self.log_at_ms = None;
        let Some(progress) = self.progress else {
            return;
        };
        state.log_and_replay(Record::ForwardAnswered {
            forward: self.outlet.id,
            counter: progress.counter,
            revision: progress.revision,
            sent_of_next: progress.sent_of_next,
            answered_ahead: progress.answered_ahead,
            refused: progress.refused,
        });
        self.outlet.gaps.seen = self.seen();
        self.outlet.log_gaps(state);
    }

    /// Logs the cursor, and records that the next message opens a new session.
    pub(super) fn leave_session(&mut self, state: &mut State) {
        self.counted_in = Some(NO_SESSION);
        self.inherited_upto = None;
        self.log_cursor(state);
        state.log_and_replay(Record::ForwardSession {
            forward: self.outlet.id,
            session: NO_SESSION,
        });
    }

    /// Moves the cursor of an idle forward to this revision.
    pub(super) fn pass_idle(&mut self, now: Time, cursor: &ForwardCursor, revision: u64) {
        let progress = self.progress.unwrap_or(*cursor);
        let is_idle = self.outlet.backlog.last() <= progress.revision;
        if is_idle && self.stopped.is_none() && progress.revision < revision {
            self.progress = Some(ForwardCursor {
                revision,
                ..progress
            });
            self.log_at_ms.get_or_insert(now.monotonic_ms + CURSOR_MS);
        }
    }

    pub(super) fn pause(&mut self, now: Time, failure: Option<Refusal>) {
        // A message that was refused for its order says nothing about the cause.
        let kinds = [&self.failure, &failure].map(|failure| failure.as_ref().map(Refusal::kind));
        if !matches!(
            kinds,
            [
                Some(RefusalKind::Unavailable),
                Some(RefusalKind::OutOfOrder { .. })
            ]
        ) {
            self.failure = failure;
        }
        self.window.narrow();
        if self.retry_at_ms.is_none() {
            self.retry_at_ms = Some(now.monotonic_ms + self.retry_delay.advance_ms());
        }
    }

    pub(super) fn note_success(&mut self) {
        self.retry_delay.reset();
        self.failure = None;
        self.mending.behind_since_ms = None;
    }

    /// Moves the cursor past the answered messages at the front of the window, and counts refused changes.
    pub(super) fn advance(&mut self, now: Time, cursor: &ForwardCursor, refused: u64) {
        let progress = self.progress.get_or_insert(*cursor);
        progress.refused += refused;
        while let Some(flight) = self.window.pop_answered() {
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
    }
}
