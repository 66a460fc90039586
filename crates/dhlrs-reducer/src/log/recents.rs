//! The last processed events of a feed, and whether each is invalid. Stored as a list of copy-on-write pages.

use std::collections::BTreeMap;
use std::sync::OnceLock;

use dhlrs_clock::Stamp;
use dhlrs_feed::{EventId, PackedRun};
use serde::ser::SerializeMap;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use triomphe::Arc;

use crate::log::block::{BLOCK, find_block, has_room};
use crate::log::packed::Packed;

/// A processed event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Recent {
    pub(crate) id: EventId,
    /// The sequence number of the newest control record that the event's author had applied.
    pub(crate) control: u64,
    /// The event's timestamp; `None` if the event is invalid.
    pub(crate) stamp: Option<Stamp>,
}

/// A paged, gap-free list of processed events, indexed by sequence number. A packed page corresponds to one block of
/// stored events.
///
/// `push` costs O(1), reading at most O(log length), a clone O(length / 64).
#[derive(Clone, Debug)]
pub(crate) struct Recents {
    // Invariant: the pages follow each other without a gap. They may begin before `first`.
    pages: Vec<Arc<Page>>,
    /// The number of the first event.
    first: u64,
    /// The number of the next event that is appended.
    next: u64,
}

#[derive(Clone, Debug)]
struct Page {
    /// The sequence number of the page's first event.
    first: u64,
    recents: Listed,
}

#[derive(Clone, Debug)]
enum Listed {
    Plain(Vec<Recent>),
    /// The events stay packed until one is read: most are never needed.
    Packed {
        events: Packed,
        are_void: Vec<bool>,
        read: OnceLock<Vec<Recent>>,
    },
}

impl Default for Recents {
    fn default() -> Self {
        Self::starting_at(1)
    }
}

impl Recents {
    /// Creates an empty list whose first event will have sequence number `next`.
    const fn starting_at(next: u64) -> Self {
        Self {
            pages: Vec::new(),
            first: next,
            next,
        }
    }

    const fn is_empty(&self) -> bool {
        self.first == self.next
    }

    /// Returns the index of the page that contains event `number`, or `None` if the list has no such event.
    fn page(&self, number: u64) -> Option<usize> {
        if number < self.first || number >= self.next {
            return None;
        }
        find_block(&self.pages, |page| page.first, number)
    }

    /// Returns the page that contains event `number`, and the event's index within the page.
    fn place(&self, number: u64) -> Option<(&Page, usize)> {
        let page = self.pages.get(self.page(number)?)?;
        Some((page, usize::try_from(number.checked_sub(page.first)?).ok()?))
    }

    pub(crate) fn get(&self, number: u64) -> Option<&Recent> {
        let (page, at) = self.place(number)?;
        page.recents().get(at)
    }

    /// Whether the event is invalid, without unpacking its page; `None` if the list has no such event.
    pub(crate) fn is_void(&self, number: u64) -> Option<bool> {
        let (page, at) = self.place(number)?;
        page.is_void(at)
    }

    /// The number of invalid events, without unpacking a page.
    pub(crate) fn void_count(&self) -> usize {
        let all = self.pages.iter();
        let all = all.flat_map(|page| (page.first..).zip(page.are_void()));
        all.filter(|(number, is_void)| *is_void && *number >= self.first)
            .count()
    }

    /// Whether a page has an invalid event. It may be one that was dropped.
    pub(crate) fn may_have_void(&self) -> bool {
        self.pages.iter().any(|page| match &page.recents {
            Listed::Plain(_) => page.are_void().any(|is_void| is_void),
            Listed::Packed { are_void, .. } => are_void.contains(&true),
        })
    }

    /// Returns the timestamp of the first valid event, up to `last`, whose author had applied the control record
    /// `control`.
    pub(crate) fn first_with_control(&self, control: u64, last: u64) -> Option<Stamp> {
        let pages = self.pages.iter().take_while(|page| page.first <= last);
        let pages = pages.filter(|page| page.run().is_none_or(|run| run.control() >= control));
        let all = pages.flat_map(|page| (page.first..=last).zip(page.recents()));
        all.filter(|(number, recent)| *number >= self.first && recent.control >= control)
            .find_map(|(_, recent)| recent.stamp)
    }

    /// Returns the events whose numbers pass `is_wanted`. Packed pages stay packed.
    pub(crate) fn copies(
        &self,
        is_wanted: impl Fn(u64) -> bool + Copy,
    ) -> impl Iterator<Item = (u64, Recent)> {
        let pages = self.pages.iter();
        let pages = pages.filter(move |page| (page.first..).take(page.len()).any(is_wanted));
        let all = pages.flat_map(|page| (page.first..).zip(page.copy()));
        all.filter(move |(number, _)| *number >= self.first && is_wanted(*number))
    }

    /// Shares the last page with `other`, if that list has an equal page.
    pub(crate) fn share_last_page(&mut self, other: &Self) {
        if let Some(page) = self.pages.last_mut()
            && let Some(twin) = other.page(page.first).and_then(|at| other.pages.get(at))
            && twin.first == page.first
            && twin.recents() == page.recents()
        {
            *page = twin.clone();
        }
    }

    /// Returns the events up to `number`, each with its sequence number.
    pub(crate) fn upto(&self, number: u64) -> impl DoubleEndedIterator<Item = (u64, &Recent)> {
        let end = number.saturating_add(1).clamp(self.first, self.next);
        (self.first..end).filter_map(|number| Some((number, self.get(number)?)))
    }

    /// Appends an event. Returns `false` if `number` is out of sequence. An empty list accepts any number.
    pub(crate) fn push(&mut self, number: u64, recent: Recent) -> bool {
        let Some(next) = self.next_after(number, 1) else {
            return false;
        };
        self.next = next;
        match self.pages.last_mut() {
            Some(page) if has_room(page.len(), number) && page.run().is_none() => {
                Arc::make_mut(page).push(recent)
            }
            _ => {
                // Most feeds of a store with many authors stay short: the first page grows as it fills.
                let room = if self.pages.is_empty() { 1 } else { BLOCK };
                let mut recents = Vec::with_capacity(room as usize);
                recents.push(recent);
                self.pages.push(Arc::new(Page {
                    first: number,
                    recents: Listed::Plain(recents),
                }));
            }
        }
        true
    }

    /// Appends the first `are_void.len()` of the packed events. Returns `false` if their numbers are out of sequence.
    pub(crate) fn push_packed(&mut self, events: &Packed, are_void: Vec<bool>) -> bool {
        let (first, count) = (events.numbers().start, are_void.len() as u64);
        if count == 0 {
            return true;
        }
        let Some(next) = self.next_after(first, count) else {
            return false;
        };
        self.next = next;
        self.pages.push(Arc::new(Page {
            first,
            recents: Listed::packed(events, are_void),
        }));
        true
    }

    /// Replaces the events by their packed form, which is stored anyway. Does nothing unless all of them are in the list.
    pub(crate) fn shrink(&mut self, events: &Packed) {
        let numbers = events.numbers();
        if numbers.end > self.next {
            return;
        }
        let Some(begin) = self.begin_page_at(numbers.start) else {
            return;
        };
        let end = self.begin_page_at(numbers.end).unwrap_or(self.pages.len());
        let pages = self.pages.get(begin..end).unwrap_or_default();
        let is_shared = |page: &Page| match events {
            Packed::Run(run) => page.run().is_some_and(|own| own.is_clone_of(run)),
            Packed::Events(_) => true,
        };
        if pages.iter().all(|page| page.is_shrunk() && is_shared(page)) {
            return;
        }
        let mut are_void = Vec::with_capacity(numbers.clone().count());
        pages
            .iter()
            .for_each(|page| are_void.extend(page.are_void()));
        let page = Page {
            first: numbers.start,
            recents: Listed::packed(events, are_void),
        };
        self.pages.splice(begin..end, [Arc::new(page)]);
    }

    /// Splits a page so that event `number` starts a page, and returns that page's index. Returns `None` if no page
    /// contains the event.
    fn begin_page_at(&mut self, number: u64) -> Option<usize> {
        let at =
            find_block(&self.pages, |page| page.first, number).filter(|_| number < self.next)?;
        let page = self.pages.get(at)?;
        if page.first == number {
            return Some(at);
        }
        let (front, back) = page
            .recents()
            .split_at_checked(usize::try_from(number - page.first).ok()?)?;
        let halves = [(page.first, front), (number, back)].map(|(first, recents)| {
            let recents = Listed::Plain(recents.to_vec());
            Arc::new(Page { first, recents })
        });
        self.pages.splice(at..=at, halves);
        Some(at + 1)
    }

    /// Returns `number + count`, the next sequence number after appending `count` events. Returns `None` if `number` is
    /// out of sequence. An empty list restarts at `number`.
    fn next_after(&mut self, number: u64, count: u64) -> Option<u64> {
        if self.is_empty() && self.next != number {
            *self = Self::starting_at(number);
        }
        number.checked_add(count).filter(|_| self.next == number)
    }

    /// Drops the events below this number.
    pub(crate) fn drop_below(&mut self, number: u64) {
        if number >= self.next {
            *self = Self::starting_at(self.next.max(number));
            return;
        }
        self.first = self.first.max(number);
        // The last event of an idle feed must not hold its whole batch.
        let passed = self.begin_page_at(self.first).unwrap_or(0);
        self.pages.drain(..passed);
    }
}

fn read(events: &Packed, are_void: &[bool]) -> impl Iterator<Item = Recent> {
    let places = events.places().into_iter().zip(are_void);
    places.map(|(place, is_void)| Recent {
        id: place.id,
        control: place.control,
        stamp: (!is_void).then_some(place.stamp),
    })
}

impl Listed {
    fn packed(events: &Packed, are_void: Vec<bool>) -> Self {
        Self::Packed {
            events: events.clone(),
            are_void,
            read: OnceLock::new(),
        }
    }
}

impl Page {
    fn recents(&self) -> &[Recent] {
        match &self.recents {
            Listed::Plain(recents) => recents,
            Listed::Packed {
                events,
                are_void,
                read: known,
            } => known.get_or_init(|| read(events, are_void).collect()),
        }
    }

    fn copy(&self) -> Vec<Recent> {
        match &self.recents {
            Listed::Plain(recents) => recents.clone(),
            Listed::Packed {
                events, are_void, ..
            } => read(events, are_void).collect(),
        }
    }

    fn len(&self) -> usize {
        match &self.recents {
            Listed::Plain(recents) => recents.len(),
            Listed::Packed { are_void, .. } => are_void.len(),
        }
    }

    fn is_void(&self, at: usize) -> Option<bool> {
        match &self.recents {
            Listed::Plain(recents) => recents.get(at).map(|recent| recent.stamp.is_none()),
            Listed::Packed { are_void, .. } => are_void.get(at).copied(),
        }
    }

    fn are_void(&self) -> impl Iterator<Item = bool> {
        (0..self.len()).map(|at| self.is_void(at) == Some(true))
    }

    fn is_shrunk(&self) -> bool {
        matches!(&self.recents, Listed::Packed { read, .. } if read.get().is_none())
    }

    /// The event batch that the page refers to, if any.
    const fn run(&self) -> Option<&PackedRun> {
        match &self.recents {
            Listed::Packed {
                events: Packed::Run(run),
                ..
            } => Some(run),
            _ => None,
        }
    }

    fn push(&mut self, recent: Recent) {
        if matches!(self.recents, Listed::Packed { .. }) {
            self.recents = Listed::Plain(self.recents().to_vec());
        }
        if let Listed::Plain(recents) = &mut self.recents {
            recents.push(recent);
        }
    }
}

impl Eq for Recents {}

impl PartialEq for Recents {
    fn eq(&self, other: &Self) -> bool {
        self.upto(u64::MAX).eq(other.upto(u64::MAX))
    }
}

impl Serialize for Recents {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let length = usize::try_from(self.next - self.first).ok();
        let mut map = serializer.serialize_map(length)?;
        for (number, recent) in self.copies(|_| true) {
            map.serialize_entry(&number, &recent)?;
        }
        map.end()
    }
}

impl<'de> Deserialize<'de> for Recents {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut recents = Self::default();
        for (number, recent) in BTreeMap::<u64, Recent>::deserialize(deserializer)? {
            if !recents.push(number, recent) {
                return Err(serde::de::Error::custom(
                    "the recent events have a gap in their numbers",
                ));
            }
        }
        Ok(recents)
    }
}

#[cfg(test)]
mod tests {
    use dhlrs_clock::{Dot, Time};
    use dhlrs_feed::{Epoch, Event, FeedId, NewEvent, Payload, RunLimits, RunWriter, StoreId};
    use dhlrs_identity::{KeyedHashSigner, PublicKey};

    use super::*;
    use crate::log::tail::tests::numbers_below;

    fn recent(seq: u64) -> Recent {
        Recent {
            id: EventId::from_bytes([seq as u8; 32]),
            control: seq / 100,
            stamp: (!seq.is_multiple_of(3)).then_some(Stamp::from_bits(seq)),
        }
    }

    fn packed(numbers: core::ops::Range<u64>) -> Packed {
        let feed = FeedId::new(PublicKey::from_bytes([1; 32]), Epoch::default());
        let event = |seq| Event {
            dot: Dot::new(feed, seq),
            stamp: Stamp::from_bits(seq),
            control: recent(seq).control,
            deps: Vec::new(),
            following: 0,
            payload: Payload::Seen,
        };
        let events: Vec<_> = numbers.map(|seq| (event(seq), recent(seq).id)).collect();
        crate::log::block::pack(&events, None).unwrap().unwrap()
    }

    #[test]
    fn a_run_is_unpacked_only_if_it_names_the_control_record() {
        let key = PublicKey::from_bytes([1; 32]);
        let (store, feed) = (
            StoreId::new("main", None),
            FeedId::new(key, Epoch::default()),
        );
        let mut writer = RunWriter::new(store, feed, RunLimits::default());
        let (signer, mut recents) = (KeyedHashSigner::new([0; 32], key), Recents::default());
        for control in 1..=3 {
            let events = (0..100).map(|at| NewEvent {
                stamp: Stamp::from_bits(control * 100 + at),
                deps: Vec::new(),
                payload: Payload::Seen,
            });
            let control = (control, EventId::NONE);
            (writer.append(Time::default(), control, events, &signer)).unwrap();
            let run = Packed::Run(writer.open_run().unwrap());
            assert!(recents.push_packed(&run, vec![false; 100]));
        }
        assert_eq!(recents.first_with_control(2, 100), None);
        assert_eq!(
            recents.first_with_control(2, 300),
            Some(Stamp::from_bits(200))
        );
        let are_shrunk = recents.pages.iter().map(|page| page.is_shrunk());
        assert!(are_shrunk.eq([true, false, true]));
    }

    /// After events were appended and dropped in any order, packed or not, the list holds the same events as a plain map.
    #[test]
    fn recents_are_a_map() {
        let mut below = numbers_below(7);
        let mut pages = 0;
        for _ in 0..50 {
            let mut recents = Recents::default();
            let mut held: BTreeMap<u64, Recent> = BTreeMap::new();
            let mut next = 1 + below(100);
            for _ in 0..30 {
                let mut copy = recents.clone();
                let before = held.clone();
                match below(12) {
                    0 => {
                        let seq = (next + 3).saturating_sub(below(150));
                        recents.drop_below(seq);
                        held.retain(|held_seq, _| *held_seq >= seq);
                        next = next.max(seq);
                    }
                    1 => {
                        assert!(recents.push(next, recent(next)));
                        assert!(!recents.push(next + 2, recent(next)));
                        held.insert(next, recent(next));
                        next += 1;
                    }
                    2 if next > 70 => {
                        // Test both with and without a clone that shares the page.
                        let first = next - 1 - below(200).min(next - 2);
                        let events = packed(first..first + 1 + below(next + 2 - first));
                        recents.shrink(&events);
                        drop(copy);
                        recents.shrink(&events);
                        copy = recents.clone();
                    }
                    _ => {
                        // Like real blocks, most of these ranges end at a multiple of `BLOCK`.
                        let end = (next - 1) / BLOCK * BLOCK + 1 + BLOCK * (1 + below(4) / 3);
                        let end = end.saturating_sub(below(3) * below(20)).max(next + 1);
                        let reduced = end - below(2) * below(end - next);
                        let are_void = (next..reduced).map(|seq| recent(seq).stamp.is_none());
                        assert!(recents.push_packed(&packed(next..end), are_void.collect()));
                        held.extend((next..reduced).map(|seq| (seq, recent(seq))));
                        next = reduced;
                    }
                }
                for (recents, held) in [(&recents, &held), (&copy, &before)] {
                    let all: Vec<_> = recents.upto(u64::MAX).collect();
                    assert!(
                        all.into_iter()
                            .eq(held.iter().map(|(seq, expected)| (*seq, expected)))
                    );
                    let void = held.values().filter(|expected| expected.stamp.is_none());
                    assert_eq!(recents.void_count(), void.count());
                    let (control, last) = (below(next / 100 + 1), below(next + 2));
                    let mut named = held
                        .range(..=last)
                        .filter(|(_, expected)| expected.control >= control);
                    let first = named.find_map(|(_, expected)| expected.stamp);
                    assert_eq!(recents.first_with_control(control, last), first);
                    for seq in next.saturating_sub(130)..next + 2 {
                        let expected = held.get(&seq);
                        assert_eq!(recents.get(seq), expected);
                        assert_eq!(
                            recents.is_void(seq),
                            expected.map(|expected| expected.stamp.is_none())
                        );
                    }
                }
                pages = pages.max(recents.pages.len());
            }
        }
        assert!(pages > 5);
    }
}
