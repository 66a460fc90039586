//! The feeds of all authors. Events stay in the file; memory holds their positions, and the winning event for each bag
//! node.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::Path;
use std::sync::Arc;

use dhlrs_bag::Value;
use dhlrs_transport_reticulum::MeshIdentity;
use tracing::warn;

use crate::BridgeError;
use crate::event::{EVENT_BYTES_MAX, Event, Id, Stamp, author_of};
use crate::file::{EventFile, LineSpan};
use crate::json::{Json, code_points};
use crate::message::Frontier;
use crate::slots::{self, Slot};

/// The file size in bytes at which the bridge stops accepting events.
const FILE_BYTES_MAX: u64 = 256 << 20;

/// Maximum number of feeds, so that a frontier fits a message. The local feed is not counted.
const FEEDS_MAX: usize = 4_096;

/// The maximum number of out-of-order events that wait for their predecessors. Beyond this limit, events are dropped,
/// and peers resend them.
const EARLY_EVENTS_MAX: usize = 4_096;

/// The maximum total size of the waiting out-of-order events, in bytes.
const EARLY_BYTES_MAX: usize = 16 << 20;

/// Maximum number of events in one message.
const MESSAGE_EVENTS_MAX: usize = 32;

/// Maximum size in bytes of a local event. meshlogd sends 32 events in a message whatever their size, and a bridge must
/// be able to receive such a message of its own events.
const OWN_EVENT_BYTES_MAX: usize = 31 << 10;

#[derive(Debug)]
pub(crate) struct Log {
    file: EventFile,
    identity: MeshIdentity,
    /// The feeds, keyed by the JSON token of the author's name.
    feeds: BTreeMap<String, Feed>,
    places: BTreeMap<Id, LineSpan>,
    winners: BTreeMap<Slot, Winner>,
    early: BTreeMap<(String, u64), Candidate>,
    early_bytes: usize,
    /// The bag nodes that events have arrived for.
    pub(crate) touched: BTreeSet<Slot>,
    /// The number of messages and events that were malformed, forged or over a limit.
    dropped: u64,
    has_warned_full: bool,
}

#[derive(Debug, Default)]
struct Feed {
    places: Vec<LineSpan>,
    last: Option<Id>,
    /// Whether any event of the feed has a signature.
    is_signed: bool,
    /// The code points of the author's name. Python compares names by code point.
    name: Arc<[u32]>,
}

/// The winning event for a bag node. Events are compared by these fields in declaration order, and the greatest event
/// wins.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Winner {
    stamp: Stamp,
    author: Arc<[u32]>,
    seq: u64,
    pub(crate) id: Id,
}

/// An event that has not been added to a feed yet.
#[derive(Debug)]
struct Candidate {
    event: Event,
    /// Whether the author's key is known, but the event has no valid signature from that key.
    lacks_signature: bool,
    /// The event's position in the file; `None` if the event has not been written yet.
    place: Option<LineSpan>,
}

impl Log {
    /// Loads the log file in a directory. Creates the directory and the file if they are missing.
    pub(crate) fn open(
        directory: &Path,
        identity: impl FnOnce() -> Result<MeshIdentity, BridgeError>,
    ) -> Result<Self, BridgeError> {
        let mut log = Self {
            file: EventFile::open(directory)?,
            identity: identity()?,
            feeds: BTreeMap::new(),
            places: BTreeMap::new(),
            winners: BTreeMap::new(),
            early: BTreeMap::new(),
            early_bytes: 0,
            touched: BTreeSet::new(),
            dropped: 0,
            has_warned_full: false,
        };
        let places = log.file.scan()?;
        log.file.sync()?;
        let (mut unfit, mut first_unfit) = (0_usize, None);
        for (number, place) in (1..).zip(places) {
            let line = log.file.read(place)?;
            let event = Json::parse(&line).and_then(|json| Event::of(&json));
            let candidate = event.map(|event| Candidate {
                event,
                lacks_signature: false,
                place: Some(place),
            });
            if !candidate.is_some_and(|own| log.offer(own)) && !line.trim_ascii().is_empty() {
                unfit += 1;
                first_unfit.get_or_insert(number);
            }
        }
        let path = log.file.path().display();
        if let Some(first) = first_unfit {
            warn!(
                "{path}: {unfit} lines are not valid events, and are skipped; the first is line {first}"
            );
        }
        if !log.early.is_empty() {
            warn!(
                "{path}: {} events cannot be applied until earlier events of their feeds arrive",
                log.early.len()
            );
        }
        Ok(log)
    }

    pub(crate) fn identity(&self) -> &MeshIdentity {
        &self.identity
    }

    pub(crate) fn events(&self) -> usize {
        self.places.len()
    }

    pub(crate) fn frontier(&self) -> Frontier {
        let feeds = self.feeds.iter();
        (feeds.map(|(author, feed)| (author.clone(), feed.places.len() as u64))).collect()
    }

    /// Returns the feeds in which the peer's frontier is ahead and the log can accept more events. Each feed is listed
    /// with its last local sequence number.
    pub(crate) fn lacking(&self, theirs: &Frontier) -> Frontier {
        let ends = theirs
            .iter()
            .map(|(author, seq)| (author, *seq, self.end_of(author).0));
        let behind = ends.filter(|(_, theirs, own)| theirs > own && !self.has_warned_full);
        behind
            .map(|(author, _, own)| (author.clone(), own))
            .collect()
    }

    pub(crate) fn has(&self, id: Id) -> bool {
        self.places.contains_key(&id)
    }

    /// Adds events from a peer. Each event's flag is true if its author's key is known but has not signed the event.
    /// Appended events are on disk when this returns.
    pub(crate) fn take(&mut self, events: Vec<(Event, bool)>) -> Result<(), BridgeError> {
        for (event, lacks_signature) in events {
            let place = None;
            if !self.is_full()
                && !self.offer(Candidate {
                    event,
                    lacks_signature,
                    place,
                })
            {
                self.note_dropped("an event that is forged, forks its feed, or is over a limit");
            }
        }
        self.file.sync()
    }

    /// Counts invalid input from a peer. Logs a message at the counts 1, 10, 100 and so on.
    pub(crate) fn note_dropped(&mut self, what: &str) {
        self.dropped += 1;
        if 10_u64.pow(self.dropped.ilog10()) == self.dropped {
            warn!(
                "dropped {what}; messages and events dropped so far: {}",
                self.dropped
            );
        }
    }

    /// Adds a `field.set` to the local feed, for a write at `wall_ms` that replaced the value of the event `seen`. The new event
    /// wins over `seen`, and over an event whose clock is ahead of `now_ms`. Otherwise the later time wins.
    ///
    /// Call [`sync`](Self::sync) before anything else reads the log. Returns `None` if a limit would be exceeded.
    pub(crate) fn set_field(
        &mut self,
        slot: &Slot,
        payload: &str,
        seen: Option<Id>,
        (wall_ms, now_ms): (u64, u64),
    ) -> Option<Id> {
        let winner = self.winners.get(slot);
        let replaced = winner.filter(|winner| Some(winner.id) == seen || winner.stamp.0 >= now_ms);
        let stamp = match replaced.map(|winner| winner.stamp) {
            Some((later_ms, u64::MAX)) if later_ms >= wall_ms => (later_ms.checked_add(1)?, 0),
            Some((later_ms, counter)) if later_ms >= wall_ms => (later_ms, counter + 1),
            _ => (wall_ms, 0),
        };
        let (seq, previous) = self.end_of(&author_of(&self.identity));
        let event = Event::field_set(&self.identity, (seq + 1, previous), stamp, payload)?;
        let id =
            (event.line.len() <= OWN_EVENT_BYTES_MAX && !self.is_full()).then_some(event.id)?;
        self.append(event, None);
        Some(id)
    }

    pub(crate) fn sync(&mut self) -> Result<(), BridgeError> {
        self.file.sync()
    }

    /// Returns the next events that a peer lacks, as many as fit a message. Advances `theirs` past them.
    ///
    /// meshlogd drops a whole message if it cannot read the time of one event. So each message contains events of only
    /// one feed, and an event with an unreadable time starts a new message.
    pub(crate) fn next_for(&mut self, theirs: &mut Frontier) -> Result<Vec<String>, BridgeError> {
        let (mut lines, mut bytes) = (Vec::new(), 0);
        for (author, feed) in &self.feeds {
            let has = theirs.get(author).copied().unwrap_or(0);
            let lacking = feed
                .places
                .iter()
                .skip(usize::try_from(has).unwrap_or(usize::MAX));
            for (seq, place) in (has.saturating_add(1)..u64::MAX).zip(lacking) {
                let (line, has_time) = read_json(&mut self.file, *place, |json| {
                    (json.to_string(), slots::stamp(json).is_some())
                })?;
                bytes += line.len() + 1;
                let is_full = lines.len() == MESSAGE_EVENTS_MAX || bytes > EVENT_BYTES_MAX + 1;
                if is_full || !has_time && !lines.is_empty() {
                    return Ok(lines);
                }
                lines.push(line);
                theirs.insert(author.clone(), seq);
            }
            if !lines.is_empty() {
                break;
            }
        }
        Ok(lines)
    }

    pub(crate) fn winner(&self, slot: &Slot) -> Option<Id> {
        self.winners.get(slot).map(|winner| winner.id)
    }

    /// Returns the slots at and below these labels that have a winning event.
    pub(crate) fn slots_below<'a>(&'a self, labels: &'a Slot) -> impl Iterator<Item = &'a Slot> {
        let from = self.winners.range(labels.clone()..).map(|(slot, _)| slot);
        from.take_while(|slot| slot.starts_with(labels))
    }

    /// Returns the value that an event assigns to a bag node. Returns `None` if the log lacks the event, or if the
    /// event does not affect that bag node.
    pub(crate) fn value(&mut self, id: Id, slot: &Slot) -> Result<Option<Value>, BridgeError> {
        let Some(place) = self.places.get(&id) else {
            return Ok(None);
        };
        let slots = read_json(&mut self.file, *place, |json| {
            slots::of(json, &id.to_string())
        })?;
        Ok(slots
            .into_iter()
            .find(|(own, _)| own == slot)
            .map(|(_, value)| value))
    }

    /// Appends an event to its feed, followed by any buffered successors. An out-of-order event is buffered instead.
    /// Returns `false` if the event was dropped for a reason other than being a duplicate.
    fn offer(&mut self, candidate: Candidate) -> bool {
        let (author, seq) = (candidate.event.author.clone(), candidate.event.seq);
        let (last, _) = self.end_of(&author);
        if seq <= last {
            return self.has(candidate.event.id);
        }
        if seq > last + 1 {
            return self.keep_early(candidate);
        }
        let is_taken = self.continue_feed(candidate);
        while let Some(next) = self.take_early(&author) {
            if !self.continue_feed(next) {
                self.note_dropped("an event that is forged or forks its feed");
            }
        }
        is_taken
    }

    fn continue_feed(&mut self, candidate: Candidate) -> bool {
        let (event, place) = (candidate.event, candidate.place);
        let feed = self.feeds.get(&event.author);
        let must_be_signed = event.is_signed || feed.is_some_and(|feed| feed.is_signed);
        let has_room = feed.is_some() || self.feeds.len() < FEEDS_MAX || place.is_some();
        let fits = event.previous == feed.and_then(|feed| feed.last)
            && !(must_be_signed && candidate.lacks_signature)
            && has_room;
        if fits {
            self.append(event, place);
        }
        fits
    }

    fn append(&mut self, event: Event, place: Option<LineSpan>) {
        let place = place.unwrap_or_else(|| self.file.append(&event.line));
        let feed = self
            .feeds
            .entry(event.author)
            .or_insert_with_key(|author| Feed {
                name: code_points(author).into(),
                ..Feed::default()
            });
        feed.places.push(place);
        feed.last = Some(event.id);
        feed.is_signed |= event.is_signed;
        self.places.insert(event.id, place);
        let Some(json) = Json::parse(event.line.as_bytes()) else {
            return;
        };
        let rival = Winner {
            stamp: slots::stamp(&json).unwrap_or_default(),
            author: Arc::clone(&feed.name),
            seq: event.seq,
            id: event.id,
        };
        for (slot, _) in slots::of(&json, &event.id.to_string()) {
            if self.winners.get(&slot).is_none_or(|winner| *winner < rival) {
                self.winners.insert(slot.clone(), rival.clone());
            }
            // Mark the slot even if the event did not win: the bag node may have been waiting for this event.
            self.touched.insert(slot);
        }
    }

    fn keep_early(&mut self, candidate: Candidate) -> bool {
        let key = (candidate.event.author.clone(), candidate.event.seq);
        self.remove_early(&key);
        let bytes = candidate.event.line.len();
        // Evict buffered events, so that a feed with a permanent gap cannot crowd out other feeds.
        while self.early.len() >= EARLY_EVENTS_MAX || self.early_bytes + bytes > EARLY_BYTES_MAX {
            let ends = [self.early.last_key_value(), self.early.first_key_value()];
            let other = ends
                .into_iter()
                .flatten()
                .find(|((author, _), _)| *author != key.0);
            let Some(other) = other.map(|(other, _)| other.clone()) else {
                return false;
            };
            self.remove_early(&other);
        }
        self.early_bytes += bytes;
        self.early.insert(key, candidate);
        true
    }

    /// Removes and returns the buffered event that comes next in a feed. Drops a buffered event whose sequence number
    /// is already in the feed.
    fn take_early(&mut self, author: &str) -> Option<Candidate> {
        let (last, _) = self.end_of(author);
        self.remove_early(&(author.to_owned(), last));
        self.remove_early(&(author.to_owned(), last + 1))
    }

    fn remove_early(&mut self, key: &(String, u64)) -> Option<Candidate> {
        let old = self.early.remove(key)?;
        self.early_bytes -= old.event.line.len();
        Some(old)
    }

    /// Returns the sequence number and the id of a feed's last event.
    fn end_of(&self, author: &str) -> (u64, Option<Id>) {
        let feed = self.feeds.get(author);
        feed.map_or((0, None), |feed| (feed.places.len() as u64, feed.last))
    }

    fn is_full(&mut self) -> bool {
        let is_full = self.file.size_bytes() >= FILE_BYTES_MAX;
        if is_full && !std::mem::replace(&mut self.has_warned_full, true) {
            let (path, mib) = (self.file.path().display(), FILE_BYTES_MAX >> 20);
            warn!(
                "{path} has reached {mib} MiB: the bridge accepts no more events, from the mesh or from the store"
            );
        }
        is_full
    }
}

fn read_json<T>(
    file: &mut EventFile,
    place: LineSpan,
    look: impl FnOnce(&Json<'_>) -> T,
) -> Result<T, BridgeError> {
    let line = file.read(place)?;
    let changed = || file.failed(io::Error::other("it was changed while the bridge ran"));
    Ok(look(&Json::parse(&line).ok_or_else(changed)?))
}
