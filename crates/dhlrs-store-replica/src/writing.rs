//! Writes transactions to this replica's feed.

use dhlrs_bag::Bag;
use dhlrs_clock::{HybridClock, Stamp, Time};
use dhlrs_codec::encoded_bytes;
use dhlrs_feed::{Dep, Epoch, NewEvent, Payload, RUN_BYTES_MAX, RunError};
use dhlrs_path::StoreName;
use dhlrs_store_core::durable::record::OwnWritten;
use dhlrs_store_core::write::apply::Wrote;
use dhlrs_store_core::write::size_limit::Room;
use dhlrs_wire::{HistoryCursor, Refusal, RefusalKind};
use smallvec::SmallVec;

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
pub enum Unwritten {
    /// The write was refused, and nothing has changed.
    Refused(Refusal),
    /// Writing failed and left the in-memory state invalid. The size limits on transactions should make this
    /// impossible.
    Broken(RunError),
}

impl Replica {
    /// Checks that the replica may write these transactions.
    ///
    /// # Errors
    ///
    /// The errors of [`check_granted`](Self::check_granted), and [`StoreFull`](RefusalKind::StoreFull) if the replica has no
    /// room for a feed of this process.
    pub(crate) fn may_write(
        &self,
        store: &StoreName,
        bag: &Bag,
        transactions: &[Vec<Payload>],
    ) -> Result<(), Refusal> {
        self.check_granted(store, bag, transactions)?;
        self.check_feeds()
    }

    /// Checks that this process has a feed, or may begin one.
    pub fn check_feeds(&self) -> Result<(), Refusal> {
        if self.own.is_none() && self.continued.is_none() && !self.has_room() {
            let message = "the replica has reached authors_max, its limit of feeds, and this process has no feed yet: \
                           raise authors_max (--authors-max), or write at a node that has written before";
            return Err(Refusal::new(RefusalKind::StoreFull, message));
        }
        Ok(())
    }

    /// Whether this process may begin a feed. An author that has written to this store before may exceed the limit for
    /// authors.
    fn has_room(&self) -> bool {
        let (set, key) = (self.feeds.set(), self.key());
        match !self.is_rooted() && set.feeds_of(&key).next().is_none() {
            true => set.may_begin(&key),
            false => !set.is_full(),
        }
    }

    /// Writes transactions to our feed, and passes them to the reducer. If this process has no feed, starts a feed
    /// whose id includes `random`.
    ///
    /// # Errors
    ///
    /// Fails if the events exceed `room`, or cannot be encoded.
    pub fn write(
        &mut self,
        now: Time,
        transactions: Vec<Vec<Payload>>,
        random: u64,
        room: Room,
    ) -> Result<Wrote, Unwritten> {
        let mut wrote = Wrote::default();
        if self.own.is_none() {
            let opening = self.clock.next(now);
            let continued = self.continued.map(|feed| feed.epoch);
            let epoch = self.granted_epoch().or(continued);
            let epoch = epoch.unwrap_or_else(|| Epoch::stamped(opening, random));
            self.begin_feed(epoch);
            wrote.begins = Some(epoch);
        }
        let unnamed = self.to_name(&transactions);
        if let Err(refusal) = self.check_room(now, &unnamed, &transactions, room) {
            // A new feed must be logged together with its first event.
            self.own.take_if(|_| wrote.begins.is_some());
            return Err(Unwritten::Refused(refusal));
        }
        self.has_unnamed = false;
        for (deps, transaction) in with_deps(&unnamed, transactions) {
            let events = stamped(&mut self.clock, now, deps, transaction);
            self.append(now, events, &mut wrote)
                .map_err(Unwritten::Broken)?;
        }
        Ok(wrote)
    }

    /// Refuses transactions whose events do not fit one record. Signed batches compress their paths, so near the limit
    /// only a trial on a copy of the writer determines the exact size.
    fn check_room(
        &self,
        now: Time,
        unnamed: &[Dep],
        transactions: &[Vec<Payload>],
        mut room: Room,
    ) -> Result<(), Refusal> {
        let Some(feed) = self.own.as_ref().filter(|_| room.is_logged) else {
            return Ok(());
        };
        room.take_bytes(OWN_CHANGE_BYTES_MAX)?;
        let count = transactions.len() + unnamed.len().div_ceil(SEEN_DEPS_MAX);
        let around = count * OWN_WRITTEN_BYTES_MAX + unnamed.len() * DEP_BYTES_MAX;
        let uncompressed = transactions.iter().flatten().map(|payload| {
            encoded_bytes(payload, RUN_BYTES_MAX).unwrap_or(RUN_BYTES_MAX) + EVENT_HEAD_BYTES_MAX
        });
        let holds = |bytes: usize| room.holds(bytes.saturating_add(around));
        if holds(count.saturating_mul(RUN_BYTES_MAX)) || holds(uncompressed.sum()) {
            return Ok(());
        }
        let (mut writer, mut clock) = (feed.writer.clone(), self.clock.clone());
        let signer = &*self.replication.keys.signer;
        for (deps, transaction) in with_deps(unnamed, transactions.iter().cloned()) {
            let events = stamped(&mut clock, now, deps, transaction);
            let written = writer.append(now, self.control_head(), events, signer);
            let written = written.map_err(|error| Refusal::new(RefusalKind::TooLarge, error))?;
            room.take(&OwnWritten {
                sealed: written.sealed.map(|sealed| sealed.record),
                record: written.record,
            })?;
        }
        Ok(())
    }

    /// Writes one transaction to this replica's feed, and passes the transaction to the reducer.
    pub fn append(
        &mut self,
        now: Time,
        events: impl IntoIterator<Item = NewEvent>,
        wrote: &mut Wrote,
    ) -> Result<(), RunError> {
        let control = self.control_head();
        let Some(own) = &mut self.own else {
            return Ok(());
        };
        let signer = &*self.replication.keys.signer;
        let written = own.writer.append(now, control, events, signer)?;
        if let Some(sealed) = &written.sealed {
            own.sign(sealed.run.claim().end());
            wrote.runs.push(sealed.run.clone());
            self.store_own_run(&sealed.run);
        }
        self.note_own(written.record.clone(), &written.events);
        for (event, _) in written
            .events
            .first()
            .into_iter()
            .chain(written.events.last())
        {
            let last = HistoryCursor {
                stamp: event.stamp,
                dot: event.dot,
            };
            let stamp = event.first_stamp();
            let first = HistoryCursor { stamp, ..last };
            self.appended = Some((self.appended.map_or(first, |(first, _)| first), last));
        }
        wrote.written.push(OwnWritten {
            sealed: written.sealed.map(|sealed| sealed.record),
            record: written.record,
        });
        self.reduce_own(written.events, reduced_at(now));
        Ok(())
    }

    /// Signs the events that are not signed yet. `None`: all events are already signed.
    pub fn seal(&mut self, now: Time) -> Option<dhlrs_feed::Sealed> {
        let own = self.own.as_mut()?;
        let sealed = own.writer.seal(now, &*self.replication.keys.signer)?;
        own.sign(sealed.run.claim().end());
        self.store_own_run(&sealed.run);
        Some(sealed)
    }
}

/// Pairs each transaction with the dependencies that it lists. A long list of dependencies is written in separate
/// transactions.
fn with_deps(
    unnamed: &[Dep],
    transactions: impl IntoIterator<Item = Vec<Payload>>,
) -> impl Iterator<Item = (Vec<Dep>, Vec<Payload>)> {
    let (named_apart, mut deps) = match unnamed.len() > EVENT_DEPS_MAX {
        true => (unnamed, Vec::new()),
        false => (&[][..], unnamed.to_vec()),
    };
    let seen = (named_apart.chunks(SEEN_DEPS_MAX)).map(|deps| (deps.to_vec(), vec![Payload::Seen]));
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
