//! Writes transactions to this replica's feed.

use dhlrs_bag::{Bag, Change, NodeId};
use dhlrs_clock::{Dot, HybridClock, Stamp, Time};
use dhlrs_codec::encoded_bytes;
use dhlrs_feed::{
    Dep, Epoch, FeedId, NewEvent, Payload, RUN_BYTES_MAX, RunError, RunLimits, RunWriter,
    WrittenEvents,
};
use dhlrs_store_core::durable::record::OwnWritten;
use dhlrs_store_core::state::State;
use dhlrs_store_core::write::apply::Wrote;
use dhlrs_store_core::write::size_limit::Room;
use dhlrs_trigger::Lost;
use dhlrs_wire::{HistoryCursor, Refusal, RefusalKind};
use smallvec::SmallVec;

use crate::parts::own_feeds::OwnFeed;
use crate::replica::{Replica, reduced_at};

/// The maximum number of dependencies that an ordinary event lists. If there are more, separate preceding events list
/// them.
const EVENT_DEPS_MAX: usize = 8;
/// The maximum number of dependencies in an event that only lists dependencies. A signed batch has room for several
/// times as many.
pub(crate) const SEEN_DEPS_MAX: usize = 2_048;
/// The maximum size in bytes of the time, the epoch and the lengths in a record of local events.
const OWN_CHANGE_BYTES_MAX: usize = 48;
/// The maximum overhead in bytes of a logged transaction, excluding its events but including the previous event batch's
/// signature.
const OWN_WRITTEN_BYTES_MAX: usize = 256;
/// The maximum size in bytes of an encoded dependency.
const DEP_BYTES_MAX: usize = 128;
/// The maximum overhead in bytes of an event in a signed batch, compared with its separately encoded payload.
pub(crate) const EVENT_HEAD_BYTES_MAX: usize = 16;

/// Why local events were not written.
#[derive(Debug)]
pub(crate) enum Unwritten {
    /// The write was refused, and nothing has changed.
    Refused(Refusal),
    /// Writing failed and left the in-memory state invalid. The size limits on transactions should make this
    /// impossible.
    Broken(RunError),
}

impl Unwritten {
    pub(crate) fn into_refusal(self, state: &mut State) -> Refusal {
        match self {
            Self::Refused(refusal) => refusal,
            Self::Broken(error) => cannot_write(state, &error),
        }
    }
}

/// Stops writes after local events could not be written. The state in memory is invalid then, and the log has to be
/// read again.
pub(crate) fn cannot_write(state: &mut State, error: &RunError) -> Refusal {
    state.defect = Some(format!("cannot write this node's events: {error}"));
    state.unavailable()
}

impl Replica {
    /// Writes transactions to our feed, and passes them to the reducer. If this process has no feed, starts a feed
    /// whose id includes `random`.
    ///
    /// # Errors
    ///
    /// Fails if the events exceed `room`, or cannot be encoded.
    pub(crate) fn write(
        &mut self,
        now: Time,
        transactions: Vec<Vec<Payload>>,
        random: u64,
        room: Room,
    ) -> Result<Wrote, Unwritten> {
        let mut wrote = Wrote::default();
        if self.own.current.is_none() {
            let opening = self.clock.next(now);
            let continued = self.own.continued.map(|feed| feed.epoch);
            let epoch = self.membership().granted_epoch().or(continued);
            let epoch = epoch.unwrap_or_else(|| Epoch::stamped(opening, random));
            self.begin_feed(epoch);
            wrote.begins = Some(epoch);
        }
        let own = &self.own;
        let missing_deps = own.missing_deps(&self.feeds, &self.reducer, &transactions);
        if let Err(refusal) = self.check_room(now, &missing_deps, &transactions, room) {
            // A new feed must be logged together with its first event.
            self.own.current.take_if(|_| wrote.begins.is_some());
            return Err(Unwritten::Refused(refusal));
        }
        self.own.may_miss_deps = false;
        for (deps, transaction) in with_deps(&missing_deps, transactions) {
            let events = stamped(&mut self.clock, now, deps, transaction);
            self.append(now, events, &mut wrote)
                .map_err(Unwritten::Broken)?;
        }
        Ok(wrote)
    }

    /// Switches to writing our feed for `epoch`. It may be a new feed, or one that an earlier process has begun with
    /// the same data directory.
    pub(crate) fn begin_feed(&mut self, epoch: Epoch) {
        self.own.referenced_control = 0;
        let feed = FeedId::new(self.key(), epoch);
        let (end, last) = self.runs.signed_end(&feed);
        let writer = RunWriter::resume(self.id, feed, RunLimits::default(), end, last);
        self.own.current = Some(OwnFeed::resumed(writer, last));
        let dot = Dot::new(feed, end.seq);
        let named = self.reducer.history().seen_by(&dot).into_iter();
        self.own.deps = named.map(|dep| (dep.dot.feed, dep.dot.seq)).collect();
        self.own.may_miss_deps = true;
    }

    /// Refuses transactions whose events do not fit one record. Signed batches compress their paths, so near the limit
    /// only a trial on a copy of the writer determines the exact size.
    fn check_room(
        &self,
        now: Time,
        missing_deps: &[Dep],
        transactions: &[Vec<Payload>],
        mut room: Room,
    ) -> Result<(), Refusal> {
        let Some(feed) = self.own.current.as_ref().filter(|_| room.is_logged) else {
            return Ok(());
        };
        room.take_bytes(OWN_CHANGE_BYTES_MAX)?;
        let count = transactions.len() + missing_deps.len().div_ceil(SEEN_DEPS_MAX);
        let around = count * OWN_WRITTEN_BYTES_MAX + missing_deps.len() * DEP_BYTES_MAX;
        let uncompressed = transactions.iter().flatten().map(|payload| {
            encoded_bytes(payload, RUN_BYTES_MAX).unwrap_or(RUN_BYTES_MAX) + EVENT_HEAD_BYTES_MAX
        });
        let holds = |bytes: usize| room.holds(bytes.saturating_add(around));
        if holds(count.saturating_mul(RUN_BYTES_MAX)) || holds(uncompressed.sum()) {
            return Ok(());
        }
        let (mut writer, mut clock) = (feed.writer.clone(), self.clock.clone());
        let signer = &*self.replication.keys.signer;
        for (deps, transaction) in with_deps(missing_deps, transactions.iter().cloned()) {
            let events = stamped(&mut clock, now, deps, transaction);
            let written = writer.append(now, self.membership().control_head(), events, signer);
            let written = written.map_err(|error| Refusal::new(RefusalKind::TooLarge, error))?;
            room.take(&OwnWritten {
                sealed: written.sealed.map(|sealed| sealed.record),
                record: written.record,
            })?;
        }
        Ok(())
    }

    /// Writes one transaction to this replica's feed, and passes the transaction to the reducer.
    pub(crate) fn append(
        &mut self,
        now: Time,
        events: impl IntoIterator<Item = NewEvent>,
        wrote: &mut Wrote,
    ) -> Result<(), RunError> {
        let control = self.membership().control_head();
        let Some(own) = &mut self.own.current else {
            return Ok(());
        };
        let signer = &*self.replication.keys.signer;
        let written = own.writer.append(now, control, events, signer)?;
        if let Some(sealed) = &written.sealed {
            own.sign(sealed.run.claim().end());
            wrote.runs.push(sealed.run.clone());
            self.runs.insert_own(&mut self.reducer, &sealed.run);
        }
        self.own
            .note_written(written.record.clone(), &written.events);
        let (first, last) = (written.events.first(), written.events.last());
        for (event, _) in first.into_iter().chain(last) {
            let last = HistoryCursor {
                stamp: event.stamp,
                dot: event.dot,
            };
            let stamp = event.first_stamp();
            let first = HistoryCursor { stamp, ..last };
            self.own.appended = Some((self.own.appended.map_or(first, |(first, _)| first), last));
        }
        wrote.written.push(OwnWritten {
            sealed: written.sealed.map(|sealed| sealed.record),
            record: written.record,
        });
        self.reduce_own(written.events, reduced_at(now));
        Ok(())
    }

    /// Signs the events that are not signed yet. `None`: all events are already signed.
    pub(crate) fn seal(&mut self, now: Time) -> Option<dhlrs_feed::Sealed> {
        let own = self.own.current.as_mut()?;
        let sealed = own.writer.seal(now, &*self.replication.keys.signer)?;
        own.sign(sealed.run.claim().end());
        self.runs.insert_own(&mut self.reducer, &sealed.run);
        Some(sealed)
    }

    /// Passes a transaction of local events to the reducer. [`Replica::show_own`] must follow before the tree is read.
    pub(super) fn reduce_own(&mut self, events: WrittenEvents, now_ms: u64) {
        // Events that were delayed for having a future timestamp may be applied together with these events. Our feed
        // has not listed the delayed events as dependencies yet.
        self.own.may_miss_deps |= self.reducer.held_until_ms().is_some();
        if let Some((last, _)) = events.last() {
            self.reducer.release(last.dot);
        }
        // A long transaction is signed as a separate batch.
        let is_long = events.len() > RunLimits::default().events_max;
        let own = self.own.current.as_ref().filter(|_| is_long);
        match own.and_then(|own| own.writer.open_run()) {
            Some(run) => self.reducer.take_in_run(run, events.into_vec(), now_ms),
            None => self.reducer.take_in(events, now_ms),
        }
    }

    /// Updates the tree with the local events that the reducer has processed since the last call. The changes in each
    /// `replaced` bag are reported as one change.
    pub(crate) fn show_own(
        &mut self,
        now_ms: u64,
        replaced: Vec<NodeId>,
        bag: &mut Bag,
        revision: u64,
    ) -> (Vec<Change>, Lost) {
        let mut changes = self.reducer.reduce([], [], now_ms);
        changes.replaced = replaced;
        self.clock.raise(self.reducer.greatest_stamp());
        let mut lost = Lost::default();
        let list = self.show(&changes, bag, revision, &mut lost);
        self.keep_void_as_drafts();
        (list, lost)
    }
}

/// Pairs each transaction with the dependencies that it lists. A long list of dependencies is written in separate
/// transactions.
fn with_deps(
    missing_deps: &[Dep],
    transactions: impl IntoIterator<Item = Vec<Payload>>,
) -> impl Iterator<Item = (Vec<Dep>, Vec<Payload>)> {
    let (listed_apart, mut deps) = match missing_deps.len() > EVENT_DEPS_MAX {
        true => (missing_deps, Vec::new()),
        false => (&[][..], missing_deps.to_vec()),
    };
    let seen =
        (listed_apart.chunks(SEEN_DEPS_MAX)).map(|deps| (deps.to_vec(), vec![Payload::Seen]));
    seen.chain((transactions.into_iter()).map(move |events| (std::mem::take(&mut deps), events)))
}

/// Returns the timestamp of an event. A history lists each of its parts under a timestamp of its own, so the clock passes
/// as many.
pub(crate) fn next_stamp(clock: &mut HybridClock, now: Time, payload: &Payload) -> Stamp {
    let first = clock.next(now).to_bits();
    let last = Stamp::from_bits(first.saturating_add(payload.part_count() as u64 - 1));
    clock.raise(last);
    last
}

/// Returns the timestamped events of one transaction. The first event lists the dependencies.
fn stamped(
    clock: &mut HybridClock,
    now: Time,
    mut deps: Vec<Dep>,
    transaction: Vec<Payload>,
) -> impl Iterator<Item = NewEvent> + use<> {
    let stamps: SmallVec<Stamp, 2> = (transaction.iter())
        .map(|payload| next_stamp(clock, now, payload))
        .collect();
    let events = transaction.into_iter().enumerate();
    events.map(move |(at, payload)| NewEvent {
        stamp: stamps[at],
        deps: std::mem::take(&mut deps),
        payload,
    })
}
