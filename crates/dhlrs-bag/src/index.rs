//! A copy-on-write index from 32-bit hashes to arena slots. A small index is one table, and a large index is a 16-way
//! radix tree of tables. A write after a snapshot therefore copies only one table and its ancestors.

use hashbrown::{HashTable, hash_table};
use triomphe::Arc;

// The capacity of a table with 512 buckets. A write after a snapshot then copies 4.5 KiB, the size of a page.
const TABLE_ENTRIES_MAX: usize = 448;
const RADIX_BITS: u32 = 4;
const FAN: usize = 1 << RADIX_BITS;

#[derive(Clone)]
pub(crate) enum Index {
    Table(HashTable<Entry>),
    Radix(Box<[Arc<Index>; FAN]>),
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Entry {
    hash: u32,
    slot: u32,
}

impl Entry {
    fn add_to(self, table: &mut HashTable<Self>) {
        table.insert_unique(spread(self.hash), self, |entry| spread(entry.hash));
    }

    fn take_from(self, table: &mut HashTable<Self>) {
        if let Ok(found) = table.find_entry(spread(self.hash), |entry| *entry == self) {
            found.remove();
        }
    }
}

impl Index {
    pub(crate) const fn new() -> Self {
        Self::Table(HashTable::new())
    }

    /// Reserves capacity for `entries`, up to the size of one small table.
    pub(crate) fn with_room(entries: usize) -> Self {
        Self::Table(HashTable::with_capacity(entries.min(TABLE_ENTRIES_MAX)))
    }

    /// Releases unused capacity.
    pub(crate) fn shrink(&mut self) {
        if let Self::Table(table) = self {
            table.shrink_to_fit(|entry| spread(entry.hash));
        }
    }

    /// Finds the arena slot that is indexed under `hash` and satisfies the predicate `is`.
    #[inline]
    pub(crate) fn find(&self, hash: u32, mut is: impl FnMut(u32) -> bool) -> Option<u32> {
        let mut node = self;
        let mut digits = hash;
        loop {
            match node {
                Self::Radix(parts) => {
                    node = &parts[(digits >> (32 - RADIX_BITS)) as usize % FAN];
                    digits <<= RADIX_BITS;
                }
                Self::Table(table) => {
                    let found =
                        table.find(spread(hash), |entry| entry.hash == hash && is(entry.slot));
                    return found.map(|entry| entry.slot);
                }
            }
        }
    }

    /// Adds a slot, unless an existing slot with `hash` satisfies `is`. Returns whether the slot was added.
    pub(crate) fn insert_new(
        &mut self,
        hash: u32,
        slot: u32,
        mut is: impl FnMut(u32) -> bool,
    ) -> bool {
        if let Self::Table(table) = self
            && table.len() < TABLE_ENTRIES_MAX
        {
            let is_same = |entry: &Entry| entry.hash == hash && is(entry.slot);
            return match table.entry(spread(hash), is_same, |entry| spread(entry.hash)) {
                hash_table::Entry::Occupied(_) => false,
                hash_table::Entry::Vacant(place) => {
                    place.insert(Entry { hash, slot });
                    true
                }
            };
        }
        let is_new = self.find(hash, is).is_none();
        if is_new {
            self.insert(hash, slot);
        }
        is_new
    }

    /// Adds a slot that is not in the index yet.
    pub(crate) fn insert(&mut self, hash: u32, slot: u32) {
        let mut node = self;
        let mut digits = hash;
        let mut bits_left = 32;
        loop {
            if let Self::Table(table) = node
                && table.len() >= TABLE_ENTRIES_MAX
                && bits_left > 0
            {
                *node = split(table, 32 - bits_left);
            }
            match node {
                Self::Radix(parts) => {
                    node = Arc::make_mut(&mut parts[(digits >> (32 - RADIX_BITS)) as usize % FAN]);
                    digits <<= RADIX_BITS;
                    bits_left -= RADIX_BITS;
                }
                Self::Table(table) => return Entry { hash, slot }.add_to(table),
            }
        }
    }

    /// Adds all entries of another index. They come table by table, so each table of this index is fetched only once.
    pub(crate) fn absorb(&mut self, other: &Self) {
        let mut open = vec![other];
        while let Some(node) = open.pop() {
            match node {
                Self::Radix(parts) => open.extend(parts.iter().map(|part| &**part)),
                Self::Table(table) => table
                    .iter()
                    .for_each(|entry| self.insert(entry.hash, entry.slot)),
            }
        }
    }

    pub(crate) fn remove(&mut self, hash: u32, slot: u32) {
        let mut node = self;
        let mut digits = hash;
        loop {
            match node {
                Self::Radix(parts) => {
                    node = Arc::make_mut(&mut parts[(digits >> (32 - RADIX_BITS)) as usize % FAN]);
                    digits <<= RADIX_BITS;
                }
                Self::Table(table) => return Entry { hash, slot }.take_from(table),
            }
        }
    }
}

fn split(table: &HashTable<Entry>, bits_used: u32) -> Index {
    let mut parts: [HashTable<Entry>; FAN] = std::array::from_fn(|_| HashTable::new());
    for entry in table {
        let digit = (entry.hash << bits_used) >> (32 - RADIX_BITS);
        entry.add_to(&mut parts[digit as usize % FAN]);
    }
    Index::Radix(Box::new(parts.map(|part| Arc::new(Index::Table(part)))))
}

// The hash table uses the lowest bits and the top seven bits of a 64-bit hash.
fn spread(hash: u32) -> u64 {
    u64::from(hash).wrapping_mul(0x9E37_79B9_7F4A_7C15)
}
