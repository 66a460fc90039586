//! Stores tuples of facts (table slots). Each tuple is indexed twice: by the hash of its join values, and by the whole
//! tuple.

use std::hash::{BuildHasher, Hasher};

use foldhash::fast::FixedState;
use hashbrown::HashTable;

use super::table::Slot;

/// An entry of a [`Memory`].
pub(crate) type Entry = u32;

const NONE: Entry = Entry::MAX;
/// The value of [`Link::previous`] that marks an entry as removed.
const GONE: Entry = Entry::MAX - 1;

/// A hash index of tuples. Tuples with equal hashes form a list, so that a join walks only candidates, and a removal
/// touches only the removed tuple.
#[derive(Debug)]
pub(crate) struct Memory {
    width: usize,
    slots: Vec<Slot>,
    links: Vec<Link>,
    free: Vec<Entry>,
    // The newest entry of each hash.
    heads: HashTable<Entry>,
    /// Built on the first lookup by tuple. Many memories never need it.
    by_tuple: Option<HashTable<Entry>>,
}

#[derive(Clone, Copy, Debug)]
struct Link {
    hash: u32,
    next: Entry,
    previous: Entry,
    /// For a `not` or `exists`, one matching fact, or `NONE` if no fact matches.
    fact: Slot,
}

// The table derives the bucket from the low bits, and the tag from the high bits.
fn spread(hash: u32) -> u64 {
    u64::from(hash).wrapping_mul(0x9e37_79b9_7f4a_7c15)
}

fn hash_of_fact(fact: Slot) -> u32 {
    hash_of(&[fact]) as u32
}

fn hash_of(tuple: &[Slot]) -> u64 {
    let mut state = FixedState::with_seed(0).build_hasher();
    tuple.iter().for_each(|slot| state.write_u32(*slot));
    state.finish()
}

fn hasher(slots: &[Slot], width: usize) -> impl Fn(&Entry) -> u64 {
    move |entry| hash_of(&slots[*entry as usize * width..][..width])
}

impl Memory {
    pub(crate) fn new(width: usize) -> Self {
        Self {
            width,
            slots: Vec::new(),
            links: Vec::new(),
            free: Vec::new(),
            heads: HashTable::new(),
            by_tuple: None,
        }
    }

    pub(crate) fn tuple(&self, entry: Entry) -> &[Slot] {
        let start = entry as usize * self.width;
        &self.slots[start..start + self.width]
    }

    /// Returns the hash of an entry's join values.
    pub(crate) fn hash(&self, entry: Entry) -> u32 {
        self.links[entry as usize].hash
    }

    /// For a `not` or `exists`, a fact that matches the tuple.
    pub(crate) fn fact(&self, entry: Entry) -> Option<Slot> {
        Some(self.links[entry as usize].fact).filter(|fact| *fact != NONE)
    }

    /// Replaces the matching fact recorded for a tuple. `hash` is the hash of the tuple's join values.
    pub(crate) fn set_fact(&mut self, entry: Entry, hash: u32, fact: Option<Slot>) {
        self.unlink(entry);
        self.link(entry, hash, fact);
    }

    /// Adds a tuple that is not there yet.
    pub(crate) fn insert(&mut self, tuple: &[Slot], hash: u32) -> Entry {
        self.insert_with(tuple, hash, None)
    }

    /// Inserts a tuple of a `not` or `exists`, with a matching fact. Such a tuple is found by the fact, not by its join
    /// values.
    pub(crate) fn insert_with(&mut self, tuple: &[Slot], hash: u32, fact: Option<Slot>) -> Entry {
        let entry = match self.free.pop() {
            Some(entry) => {
                let start = entry as usize * self.width;
                self.slots[start..start + self.width].copy_from_slice(tuple);
                entry
            }
            None => {
                self.slots.extend_from_slice(tuple);
                self.links.push(Link {
                    hash: 0,
                    next: NONE,
                    previous: NONE,
                    fact: NONE,
                });
                (self.links.len() - 1) as Entry
            }
        };
        self.link(entry, hash, fact);
        let (slots, width) = (&self.slots, self.width);
        if let Some(by_tuple) = &mut self.by_tuple {
            by_tuple.insert_unique(hash_of(tuple), entry, hasher(slots, width));
        }
        entry
    }

    // Links an entry into the list of entries with the same hash, or with the same matching fact.
    fn link(&mut self, entry: Entry, hash: u32, fact: Option<Slot>) {
        let hash = fact.map_or(hash, hash_of_fact);
        let links = &self.links;
        let head = self
            .heads
            .find_mut(spread(hash), |head| links[*head as usize].hash == hash);
        let next = match head {
            Some(head) => std::mem::replace(head, entry),
            None => {
                let hasher = |head: &Entry| spread(links[*head as usize].hash);
                self.heads.insert_unique(spread(hash), entry, hasher);
                NONE
            }
        };
        if next != NONE {
            self.links[next as usize].previous = entry;
        }
        self.links[entry as usize] = Link {
            hash,
            next,
            previous: NONE,
            fact: fact.unwrap_or(NONE),
        };
    }

    fn unlink(&mut self, entry: Entry) {
        let Link {
            hash,
            next,
            previous,
            ..
        } = self.links[entry as usize];
        if next != NONE {
            self.links[next as usize].previous = previous;
        }
        if previous != NONE {
            self.links[previous as usize].next = next;
        } else if let Ok(head) = self.heads.find_entry(spread(hash), |head| *head == entry) {
            match next {
                NONE => drop(head.remove()),
                next => *head.into_mut() = next,
            }
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.links.len() - self.free.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.links.len() == self.free.len()
    }

    /// Removes all tuples.
    pub(crate) fn clear(&mut self) {
        // Clearing a table costs O(capacity), so only well-filled tables are reused.
        let is_filled = self.heads.capacity() <= 4 * self.links.len();
        let heads = std::mem::take(&mut self.heads);
        self.slots.clear();
        self.links.clear();
        self.free.clear();
        self.by_tuple = None;
        if is_filled {
            self.heads = heads;
            self.heads.clear();
        }
    }

    pub(crate) fn find(&mut self, tuple: &[Slot]) -> Option<Entry> {
        self.index();
        let is_same = |entry: &Entry| self.tuple(*entry) == tuple;
        let found = self.by_tuple.as_ref()?.find(hash_of(tuple), is_same);
        found.copied()
    }

    fn index(&mut self) {
        if self.by_tuple.is_some() {
            return;
        }
        let mut by_tuple = HashTable::with_capacity(self.links.len());
        for entry in self.entries() {
            let hash = hash_of(self.tuple(entry));
            by_tuple.insert_unique(hash, entry, hasher(&self.slots, self.width));
        }
        self.by_tuple = Some(by_tuple);
    }

    /// Removes a tuple. Its entry can be read until the next insertion.
    pub(crate) fn remove(&mut self, tuple: &[Slot]) -> Option<Entry> {
        self.index();
        let (slots, width) = (&self.slots, self.width);
        let is_same = |entry: &Entry| slots[*entry as usize * width..][..width] == *tuple;
        let found = self.by_tuple.as_mut()?.find_entry(hash_of(tuple), is_same);
        let (entry, _) = found.ok()?.remove();
        self.unlink(entry);
        self.links[entry as usize].previous = GONE;
        self.free.push(entry);
        Some(entry)
    }

    pub(crate) fn has_hash(&self, hash: u32) -> bool {
        self.with_hash(hash).next != NONE
    }

    /// Returns the tuples of a `not` or `exists` whose recorded matching fact is `fact`.
    pub(crate) fn with_fact(&self, fact: Slot) -> impl Iterator<Item = Entry> {
        let entries = self.with_hash(hash_of_fact(fact));
        entries.filter(move |entry| self.fact(*entry) == Some(fact))
    }

    /// The entries whose join values have this hash.
    pub(crate) fn with_hash(&self, hash: u32) -> Chain<'_> {
        let links = &self.links;
        let head = self
            .heads
            .find(spread(hash), |head| links[*head as usize].hash == hash);
        Chain {
            links,
            next: head.copied().unwrap_or(NONE),
        }
    }

    /// Iterates over `entry` and the following entries with the same hash.
    pub(crate) fn from(&self, entry: Entry) -> Chain<'_> {
        Chain {
            links: &self.links,
            next: entry,
        }
    }

    /// All entries.
    pub(crate) fn entries(&self) -> impl Iterator<Item = Entry> {
        let links = (0..).zip(&self.links);
        let there = links.filter(|(_, link)| link.previous != GONE);
        there.map(|(entry, _)| entry)
    }
}

pub(crate) struct Chain<'a> {
    links: &'a [Link],
    next: Entry,
}

impl Iterator for Chain<'_> {
    type Item = Entry;

    #[inline]
    fn next(&mut self) -> Option<Entry> {
        let entry = self.next;
        if entry == NONE {
            return None;
        }
        self.next = self.links[entry as usize].next;
        Some(entry)
    }
}
