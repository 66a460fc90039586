//! The writer of this replica's feed: it logs events one by one, and signs them together in batches.

use dhlrs_clock::{Dot, Stamp, Time};
use dhlrs_identity::Signer;
use smallvec::SmallVec;

use crate::run::cursor::Cursor;
use crate::run::dictionary::{Dictionary, Watermark};
use crate::{
    Dep, Event, EventId, Fault, FeedEnd, FeedId, OwnRecord, PackedRun, Payload, RUN_BYTES_MAX,
    RUN_EVENTS_MAX, Run, RunClaim, RunError, RunHeader, SealRecord, StoreId,
};

/// The limits at which an author ends an event batch and signs it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct RunLimits {
    /// The maximum number of events of a batch. A transaction above this limit is not split, but gets a batch of its
    /// own.
    pub events_max: usize,
    /// The maximum size in bytes of a batch's event bodies. A transaction above this limit is not split, but gets a
    /// batch of its own.
    pub bytes_max: usize,
    /// The delay in ms between a batch's first event and signing the batch. If no batch was signed in the preceding
    /// `flush_ms`, the batch is signed immediately.
    pub flush_ms: u64,
}

impl Default for RunLimits {
    /// 64 events, 16 KiB, 50 ms.
    fn default() -> Self {
        Self {
            events_max: 64,
            bytes_max: 16 * 1024,
            flush_ms: 50,
        }
    }
}

/// An event that has not been assigned a sequence number yet.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NewEvent {
    /// The event's timestamp from its author's clock, greater than that of the previous event.
    pub stamp: Stamp,
    /// The event's dependencies: the latest event of each other feed, sorted by feed. Feeds that are unchanged since
    /// the author's previous event are omitted.
    pub deps: Vec<Dep>,
    /// The change.
    pub payload: Payload,
}

/// A signed event batch, and the record to log before the batch is sent.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Sealed {
    /// The event batch.
    pub run: Run,
    /// The signature record to append to the log. The batch's events are already logged.
    pub record: SealRecord,
}

/// The events of a transaction, with their ids. Nearly always there is one, which needs no allocation.
pub type WrittenEvents = SmallVec<(Event, EventId), 1>;

/// The result of [`RunWriter::append`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Written {
    /// The previous event batch, if it had to be signed because the transaction did not fit. Log this batch's record
    /// before `record`.
    pub sealed: Option<Sealed>,
    /// The transaction's events, with their ids.
    pub events: WrittenEvents,
    /// The record to log.
    pub record: OwnRecord,
}

/// Assigns sequence numbers and ids to locally written events, and signs the events in batches.
///
/// An event costs its encoding and one hash; a batch costs one signature. Only the unsigned batch is kept in memory.
#[derive(Clone, Debug)]
pub struct RunWriter {
    store: StoreId,
    feed: FeedId,
    limits: RunLimits,
    head: FeedEnd,
    last_stamp: Option<Stamp>,
    open: Option<OpenRun>,
    sealed_at: Option<Time>,
}

#[derive(Clone, Debug)]
struct OpenRun {
    header: RunHeader,
    prev: EventId,
    control_head: EventId,
    bodies: Vec<u8>,
    dictionary: Dictionary,
    opened_at: Time,
}

impl RunWriter {
    /// Creates a writer for an empty feed. After a restart, [`RunWriter::replay`] and [`RunWriter::replay_seal`]
    /// restore the logged events and batches.
    #[must_use]
    pub fn new(store: StoreId, feed: FeedId, limits: RunLimits) -> Self {
        let none = FeedEnd {
            seq: 0,
            id: EventId::NONE,
        };
        Self::resume(store, feed, limits, none, None)
    }

    /// Resumes writing a feed from a checkpoint. All events up to `head` are signed, and the last one has the timestamp
    /// `last_stamp`.
    #[must_use]
    pub fn resume(
        store: StoreId,
        feed: FeedId,
        limits: RunLimits,
        head: FeedEnd,
        last_stamp: Option<Stamp>,
    ) -> Self {
        Self {
            store,
            feed,
            limits: RunLimits {
                events_max: limits.events_max.clamp(1, RUN_EVENTS_MAX),
                ..limits
            },
            head,
            last_stamp,
            open: None,
            sealed_at: None,
        }
    }

    /// The feed.
    #[must_use]
    pub const fn feed(&self) -> &FeedId {
        &self.feed
    }

    /// Returns the position of the last event, signed or not. `seq` is 0 if the feed is empty.
    #[must_use]
    pub const fn head(&self) -> FeedEnd {
        self.head
    }

    /// Whether there is an open batch: events that are not signed yet.
    #[must_use]
    pub const fn is_open(&self) -> bool {
        self.open.is_some()
    }

    /// A copy of the events that are not signed yet; `None` if there are none.
    #[must_use]
    pub fn open_run(&self) -> Option<PackedRun> {
        let open = self.open.as_ref()?;
        let opening = open.header.opening(&self.store, &self.feed, &open.prev);
        Some(PackedRun::new(
            self.feed,
            open.header,
            opening,
            &open.bodies,
        ))
    }

    /// Appends a transaction of one or more events. If the open batch has no room for the transaction, or refers to a
    /// different control record, that batch is signed first.
    ///
    /// `control` is the sequence number and id of the newest applied control record. In a store without a root key,
    /// pass 0 and [`EventId::NONE`].
    ///
    /// # Errors
    ///
    /// [`TooLarge`](crate::RunErrorKind::TooLarge) when the transaction is too large or empty;
    /// [`StampNotRising`](crate::RunErrorKind::StampNotRising) when timestamps do not increase; or
    /// [`Malformed`](crate::RunErrorKind::Malformed) when dependencies are out of order. The writer is then unchanged.
    pub fn append(
        &mut self,
        now: Time,
        control: (u64, EventId),
        transaction: impl IntoIterator<Item = NewEvent>,
        signer: &dyn Signer,
    ) -> Result<Written, RunError> {
        let events = self.number(control.0, transaction)?;
        self.take_in(now, control, events, signer)
    }

    fn take_in(
        &mut self,
        now: Time,
        control: (u64, EventId),
        mut events: WrittenEvents,
        signer: &dyn Signer,
    ) -> Result<Written, RunError> {
        if let Some(open) = &mut self.open {
            let is_current =
                open.header.control == control.0 || Fault::RunAcrossRecords.is_planted();
            let fits = is_current
                && usize::from(open.header.count) + events.len() <= self.limits.events_max;
            if fits {
                let before = (open.dictionary.watermark(), open.bodies.len());
                let written = open.put(self.head.id, &mut events);
                if let Ok(record) = written
                    && open.bodies.len() <= self.limits.bytes_max
                {
                    return Ok(self.advance(None, events, record));
                }
                open.go_back(before, self.head.seq);
            }
        }
        let wall_ms = events.first().map_or(0, |(event, _)| event.stamp.wall_ms());
        let mut opened = OpenRun::new(self.head, wall_ms, control, now);
        let opening = (opened.header).opening(&self.store, &self.feed, &self.head.id);
        let mut record = opened.put(opening, &mut events)?;
        record.opens = Some((wall_ms, control.0, control.1));
        let sealed = self.seal(now, signer);
        self.open = Some(opened);
        Ok(self.advance(sealed, events, record))
    }

    /// Returns the time at which to call [`seal`](RunWriter::seal), or `None` if no event batch is open.
    #[must_use]
    pub fn due(&self) -> Option<Time> {
        let open = self.open.as_ref()?;
        let is_full = usize::from(open.header.count) >= self.limits.events_max
            || open.bodies.len() >= self.limits.bytes_max;
        let is_quiet = self
            .sealed_at
            .is_none_or(|sealed_at| open.opened_at.since_ms(sealed_at) >= self.limits.flush_ms);
        Some(match is_full || is_quiet {
            true => open.opened_at,
            false => open.opened_at.plus_ms(self.limits.flush_ms),
        })
    }

    /// Ends and signs the open event batch. Returns `None` if no batch is open.
    pub fn seal(&mut self, now: Time, signer: &dyn Signer) -> Option<Sealed> {
        let open = self.open.take()?;
        self.sealed_at = Some(now);
        let ids = (open.prev, self.head.id);
        let names = (&self.store, &self.feed);
        let claim = RunClaim::sign(names, &open.control_head, open.header, ids, signer);
        Some(Sealed {
            run: Run::seal(self.feed, claim, &open.bodies),
            record: SealRecord {
                header: open.header,
                signature: claim.signature,
            },
        })
    }

    /// Restores the next logged transaction of the feed, and returns its events.
    ///
    /// # Errors
    ///
    /// [`RunError`] when the record is out of sequence or damaged, which means that the log has lost data.
    pub fn replay(&mut self, record: &OwnRecord) -> Result<Vec<(Event, EventId)>, RunError> {
        let out_of_place = RunError::out_of_place(record.first);
        if record.first != self.head.seq + 1 || record.opens.is_some() == self.open.is_some() {
            return Err(out_of_place);
        }
        let (mut open, mut id) = match (self.open.take(), record.opens) {
            (None, Some((wall_ms, control, control_head))) => {
                let control = (control, control_head);
                let open = OpenRun::new(self.head, wall_ms, control, Time::default());
                let id = open.header.opening(&self.store, &self.feed, &self.head.id);
                (open, id)
            }
            (Some(open), None) => (open, self.head.id),
            _ => return Err(out_of_place),
        };
        let mut from = Cursor::new(&record.bodies);
        let mut events = Vec::with_capacity(record.bodies.len().min(record.count.into()));
        for seq in (record.first..).take(usize::from(record.count)) {
            let at = from.at();
            let dot = Dot::new(self.feed, seq);
            let event = open
                .dictionary
                .decode(&mut from, dot, open.header.control)?;
            id = id.followed_by(from.since(at));
            events.push((event, id));
        }
        if !from.is_at_end() || id != record.last || events.is_empty() {
            return Err(out_of_place);
        }
        open.header.count = open.header.count.saturating_add(record.count);
        open.bodies.extend_from_slice(&record.bodies);
        self.open = Some(open);
        self.head_at(&events);
        Ok(events)
    }

    /// Restores the logged signature of the events replayed so far, and returns their batch.
    ///
    /// # Errors
    ///
    /// [`OutOfPlace`](crate::RunErrorKind::OutOfPlace) when the signature covers different events, which means that the
    /// log has lost data.
    pub fn replay_seal(&mut self, record: &SealRecord) -> Result<Run, RunError> {
        let open = self.open.take_if(|open| open.header == record.header);
        let open = open.ok_or(RunError::out_of_place(record.header.first))?;
        let claim = RunClaim {
            header: open.header,
            prev: open.prev,
            last: self.head.id,
            signature: record.signature,
        };
        Ok(Run::seal(self.feed, claim, &open.bodies))
    }

    /// Numbers the events. [`OpenRun::put`] sets their ids later.
    fn number(
        &self,
        control: u64,
        transaction: impl IntoIterator<Item = NewEvent>,
    ) -> Result<WrittenEvents, RunError> {
        let numbered = (self.head.seq + 1..).zip(transaction).map(|(seq, event)| {
            let event = Event {
                dot: Dot::new(self.feed, seq),
                stamp: event.stamp,
                control,
                deps: event.deps,
                following: 0,
                payload: event.payload,
            };
            (event, EventId::NONE)
        });
        let numbered = numbered.take(RUN_EVENTS_MAX + 1);
        // A `Vec` builds its elements in place.
        let mut events = match numbered.size_hint().0 > 1 {
            true => WrittenEvents::from_vec(numbered.collect()),
            false => numbered.collect(),
        };
        let mut last = self.last_stamp;
        for (at, (event, _)) in events.iter().enumerate() {
            if last.is_some_and(|last| event.stamp <= last) {
                return Err(RunError::stamp_not_rising());
            }
            if at == RUN_EVENTS_MAX {
                return Err(RunError::events(at as u64 + 1));
            }
            last = Some(event.stamp);
            event.check().map_err(RunError::event)?;
        }
        if events.is_empty() {
            return Err(RunError::events(0));
        }
        for (following, (event, _)) in (0..).zip(events.iter_mut().rev()) {
            event.following = following;
        }
        Ok(events)
    }

    fn advance(
        &mut self,
        sealed: Option<Sealed>,
        events: WrittenEvents,
        record: OwnRecord,
    ) -> Written {
        self.head_at(&events);
        Written {
            sealed,
            events,
            record,
        }
    }

    fn head_at(&mut self, events: &[(Event, EventId)]) {
        if let Some((event, id)) = events.last() {
            self.last_stamp = Some(event.stamp);
            self.head = FeedEnd {
                seq: event.dot.seq,
                id: *id,
            };
        }
    }
}

impl OpenRun {
    fn new(head: FeedEnd, wall_ms: u64, control: (u64, EventId), now: Time) -> Self {
        let header = RunHeader {
            first: head.seq + 1,
            wall_ms,
            count: 0,
            control: control.0,
        };
        // The head was fixed before the next strings were chosen, so these strings cannot influence the seed.
        let &[a, b, c, d, e, f, g, h, ..] = head.id.as_bytes();
        let seed = u64::from_le_bytes([a, b, c, d, e, f, g, h]);
        Self {
            header,
            prev: head.id,
            control_head: control.1,
            bodies: Vec::new(),
            dictionary: Dictionary::new(header.wall(), seed),
            opened_at: now,
        }
    }

    /// Appends events and sets their ids. `id` is the previous event's id, or the batch's initial hash at the start of
    /// a batch.
    fn put(
        &mut self,
        mut id: EventId,
        events: &mut [(Event, EventId)],
    ) -> Result<OwnRecord, RunError> {
        let from = self.bodies.len();
        self.dictionary.make_room(events.len());
        for (event, event_id) in events.iter_mut() {
            let at = self.bodies.len();
            self.dictionary.encode(event, &mut self.bodies)?;
            id = id.followed_by(self.bodies.get(at..).unwrap_or_default());
            *event_id = id;
        }
        // 128 bytes leave room for the header and the signature.
        if self.bodies.len() > RUN_BYTES_MAX - 128 {
            return Err(RunError::bytes(self.bodies.len()));
        }
        let count = u16::try_from(events.len()).unwrap_or(u16::MAX);
        self.header.count = self.header.count.saturating_add(count);
        let record = OwnRecord {
            first: events.first().map_or(0, |(event, _)| event.dot.seq),
            count,
            opens: None,
            last: id,
            bodies: self.bodies.get(from..).unwrap_or_default().to_vec(),
        };
        Ok(record)
    }

    fn go_back(&mut self, (dictionary, bytes): (Watermark, usize), last: u64) {
        self.dictionary.go_back(dictionary);
        self.bodies.truncate(bytes);
        let count = (last + 1).saturating_sub(self.header.first);
        self.header.count = u16::try_from(count).unwrap_or(u16::MAX);
    }
}
