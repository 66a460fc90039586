//! The slots of ids that are found by a hash.
//!
//! New ids fall on random places of an index, so thousands of them after a snapshot would copy most of it. This table is not
//! copied: a tree shares it with its snapshots and forks, and each of them only ever adds entries. An entry is a hint, which
//! counts in a tree only if its slot has the sought id there. So the entries of other trees, and those of ids that are gone,
//! mislead no search. The table takes one entry for each hash, and none when it is full. A tree keeps the other ids in a small
//! index of its own. When they become many, it makes a new table from all its ids.

use std::sync::atomic::{AtomicU32, AtomicUsize, Ordering::Relaxed};

use triomphe::Arc;

use crate::{index::Index, pages::NONE};

/// The room of the smallest table, in entries.
const ROOM_MIN: usize = 24;
/// A tree leaves a table that has room for more than so many times its ids.
const WASTE_MAX: usize = 8;

/// A tree leaves a table when it has more than 1/64 as many ids outside as inside. So a short-lived fork seldom pays for a new
/// one.
const OTHERS_SHARE: usize = 64;

/// Changes cost amortised O(1), look-ups O(1).
#[derive(Clone)]
pub(crate) struct HashedIds {
    table: Arc<Table>,
    /// The number of ids that are not in `others`. Each has an entry in `table`.
    in_table: usize,
    /// The ids that the table did not take. Those that are gone are taken out. `None` until there is one, so that most
    /// snapshots count one owner less.
    others: Option<Arc<Index>>,
    /// The number of ids in `others`.
    in_others: usize,
}

/// Open addressing with linear probing. Relaxed accesses are enough: a tree relies only on the buckets that it or one of its
/// predecessors has seen filled, and a filled bucket never changes.
#[derive(Default)]
struct Table {
    buckets: Box<[Bucket]>,
    /// The entries of all trees, with those that are being added.
    claimed: AtomicUsize,
}

struct Bucket {
    /// `NONE`: the bucket is empty. The thread that sets it writes `hash` next.
    slot: AtomicU32,
    /// 0 until it is written.
    hash: AtomicU32,
}

/// A hash as the table has it. It is not 0, so that no search matches a bucket that is half written.
const fn odd(hash: u32) -> u32 {
    hash | 1
}

impl HashedIds {
    pub(crate) fn new() -> Self {
        Self {
            table: Arc::default(),
            in_table: 0,
            others: None,
            in_others: 0,
        }
    }

    pub(crate) const fn is_empty(&self) -> bool {
        self.in_table == 0 && self.in_others == 0
    }

    /// The slot under `hash` that `is` the one.
    pub(crate) fn find(&self, hash: u32, mut is: impl FnMut(u32) -> bool) -> Option<u32> {
        let found = self.table.find(odd(hash), &mut is);
        found.or_else(|| self.others.as_ref()?.find(hash, is))
    }

    /// Reads where these hashes belong. Such reads of far memory overlap, and those of insertions do not.
    pub(crate) fn warm(&self, hashes: impl Iterator<Item = u32>) {
        let firsts = hashes.filter_map(|hash| self.table.buckets.get(self.table.start(hash)));
        std::hint::black_box(firsts.fold(0, |sum, bucket| sum ^ bucket.slot.load(Relaxed)));
    }

    /// Adds an id that is not there yet. `hash_at` gives the hash of the id in a slot of this tree.
    pub(crate) fn insert(&mut self, hash: u32, slot: u32, hash_at: impl Fn(u32) -> u32) {
        if self.table.add(odd(hash), slot) {
            self.in_table += 1;
            return;
        }
        self.others_mut().insert(hash, slot);
        self.in_others += 1;
        if self.in_others > self.in_table / OTHERS_SHARE {
            self.renew(&hash_at);
        }
    }

    /// Removes an id that is there.
    pub(crate) fn remove(&mut self, hash: u32, slot: u32, hash_at: impl Fn(u32) -> u32) {
        if self.is_other(hash, slot) {
            self.others_mut().remove(hash, slot);
            self.in_others -= 1;
            return;
        }
        self.in_table -= 1;
        if self.table.room() > ROOM_MIN.max(self.in_table) * WASTE_MAX {
            self.renew(&hash_at);
        }
    }

    fn is_other(&self, hash: u32, slot: u32) -> bool {
        let others = self.others.as_ref();
        others.is_some_and(|others| others.find(hash, |own| own == slot).is_some())
    }

    fn others_mut(&mut self) -> &mut Index {
        Arc::make_mut(self.others.get_or_insert_with(|| Arc::new(Index::new())))
    }

    /// Makes a table that has all ids of this tree, and no others.
    #[cold]
    fn renew(&mut self, hash_at: &dyn Fn(u32) -> u32) {
        let are_all_own = self.table.claimed.load(Relaxed) == self.in_table;
        let is_own = |(hash, slot): &(u32, u32)| {
            let now = hash_at(*slot);
            odd(now) == *hash && !self.is_other(now, *slot)
        };
        let ids = self.in_table + self.in_others;
        let mut own = Vec::with_capacity(ids);
        let entries = self.table.buckets.iter().filter_map(Bucket::entry);
        own.extend(entries.filter(|entry| are_all_own || is_own(entry)));
        if let Some(others) = &self.others {
            others.each(&mut |hash, slot| own.push((odd(hash), slot)));
        }
        (self.table, self.in_table) = (Arc::new(Table::of(&own)), ids);
        (self.others, self.in_others) = (None, 0);
    }
}

impl Table {
    /// A table of these entries, with room for as many again.
    fn of(entries: &[(u32, u32)]) -> Self {
        let empty = || Bucket {
            slot: AtomicU32::new(NONE),
            hash: AtomicU32::new(0),
        };
        let buckets = ROOM_MIN.max(2 * entries.len()).div_ceil(3) * 4;
        let table = Self {
            buckets: std::iter::repeat_with(empty).take(buckets).collect(),
            claimed: AtomicUsize::new(entries.len()),
        };
        for (hash, slot) in entries {
            if let Some(bucket) = table.probe(*hash).find(|own| own.entry().is_none()) {
                bucket.slot.store(*slot, Relaxed);
                bucket.hash.store(*hash, Relaxed);
            }
        }
        table
    }

    /// The most entries. A quarter of the buckets stays empty, so that each search soon ends at one.
    const fn room(&self) -> usize {
        self.buckets.len() / 4 * 3
    }

    fn start(&self, hash: u32) -> usize {
        ((u128::from(hash) * self.buckets.len() as u128) >> u32::BITS) as usize
    }

    /// All buckets, in the order in which a hash tries them.
    fn probe(&self, hash: u32) -> impl Iterator<Item = &Bucket> {
        let (before, from) = self.buckets.split_at(self.start(hash));
        from.iter().chain(before)
    }

    fn find(&self, hash: u32, mut is: impl FnMut(u32) -> bool) -> Option<u32> {
        let mut entries = self.probe(hash).map_while(Bucket::entry);
        let found = entries.find(|(own, slot)| *own == hash && is(*slot));
        found.map(|(_, slot)| slot)
    }

    /// Adds an entry unless it is there. `false`: the table is full, or has this hash with another slot.
    fn add(&self, hash: u32, slot: u32) -> bool {
        // With several entries for a hash, an id that keeps coming back in other slots would lengthen its search each time.
        if let Some(known) = self.find(hash, |_| true) {
            return known == slot;
        }
        let has_room = |claimed: usize| (claimed < self.room()).then_some(claimed + 1);
        let take = |bucket: &&Bucket| {
            let is_empty = bucket.entry().is_none();
            is_empty && (bucket.slot.compare_exchange(NONE, slot, Relaxed, Relaxed)).is_ok()
        };
        let claimed = self.claimed.fetch_update(Relaxed, Relaxed, has_room).ok();
        let bucket = claimed.and_then(|_| self.probe(hash).find(take));
        bucket
            .inspect(|own| own.hash.store(hash, Relaxed))
            .is_some()
    }
}

impl Bucket {
    /// Its hash and its slot; `None` if it is empty.
    fn entry(&self) -> Option<(u32, u32)> {
        let slot = self.slot.load(Relaxed);
        (slot != NONE).then(|| (self.hash.load(Relaxed), slot))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SLOTS: usize = 20_000;

    /// The ids of a tree, and the hash of the id in each slot.
    #[derive(Clone)]
    struct Model(HashedIds, Vec<Option<u32>>);

    impl Model {
        fn new() -> Self {
            Self(HashedIds::new(), vec![None; SLOTS])
        }

        fn toggle(&mut self, slot: u32, hash: u32) {
            let Self(ids, slots) = self;
            let gone = slots[slot as usize].take();
            let hash_at = |slot: u32| slots[slot as usize].unwrap_or(1);
            if let Some(gone) = gone {
                return ids.remove(gone, slot, hash_at);
            }
            ids.insert(hash, slot, hash_at);
            slots[slot as usize] = Some(hash);
        }

        /// Ids come back, and many slots share one hash.
        fn churn(&mut self, random: &mut u64, steps: usize) {
            for _ in 0..steps {
                *random = random
                    .wrapping_mul(6_364_136_223_846_793_005)
                    .wrapping_add(1);
                let slot = (*random >> 40) as u32 % SLOTS as u32;
                let hash = (slot / 3 + (*random >> 61) as u32).wrapping_mul(0x9E37_79B9);
                self.toggle(slot, hash);
            }
        }

        fn assert_finds_its_ids(&self) {
            for (hash, slot) in self.1.iter().zip(0..) {
                let found = hash.and_then(|hash| self.0.find(hash, |own| own == slot));
                assert_eq!(found, hash.map(|_| slot));
            }
            let ids = self.1.iter().flatten().count();
            assert_eq!(self.0.in_table + self.0.in_others, ids);
            assert!(self.0.table.room() <= ROOM_MIN.max(ids) * WASTE_MAX);
        }
    }

    #[test]
    fn each_snapshot_finds_its_own_ids_and_gone_ones_take_no_room() {
        let (mut tree, mut random, mut snapshots) = (Model::new(), 7, Vec::new());
        for _ in 0..60 {
            tree.churn(&mut random, 3_000);
            snapshots.push(tree.clone());
        }
        for slot in 5..SLOTS {
            if let Some(hash) = tree.1[slot] {
                tree.toggle(slot as u32, hash);
            }
        }
        tree.assert_finds_its_ids();
        snapshots.iter().for_each(Model::assert_finds_its_ids);
    }

    #[test]
    fn forks_in_several_threads_find_their_own_ids() {
        let (mut tree, mut random) = (Model::new(), 7);
        for round in 0..20 {
            tree.churn(&mut random, 1_500);
            std::thread::scope(|scope| {
                for thread in 0..4 {
                    let mut fork = tree.clone();
                    // Two at a time add the same entries.
                    scope.spawn(move || {
                        fork.churn(&mut (2 * round + thread / 2), 3_000);
                        fork.assert_finds_its_ids();
                    });
                }
            });
            tree.assert_finds_its_ids();
        }
    }

    #[test]
    fn a_write_after_a_snapshot_copies_no_table() {
        let mut tree = Model::new();
        let mut tables = 0;
        for slot in 0..SLOTS as u32 {
            let snapshot = tree.0.clone();
            tree.toggle(slot, slot.wrapping_mul(0x9E37_79B9));
            tables += usize::from(!Arc::ptr_eq(&snapshot.table, &tree.0.table));
        }
        assert_eq!(tables, (SLOTS / ROOM_MIN).ilog2() as usize + 2);
    }

    fn with_ids(count: u32) -> Model {
        let mut tree = Model::new();
        (0..count).for_each(|slot| tree.toggle(slot, slot.wrapping_mul(0x9E37_79B9)));
        tree
    }

    #[test]
    fn an_id_that_keeps_coming_back_in_other_slots_is_found_at_once() {
        let mut tree = with_ids(10_000);
        for slot in 10_000..11_000 {
            tree.toggle(slot, 7);
            let mut asked = 0;
            let found = tree.0.find(7, |own| {
                asked += 1;
                own == slot
            });
            assert_eq!((found, asked <= 2), (Some(slot), true));
            tree.toggle(slot, 7);
        }
    }

    #[test]
    fn many_ids_that_come_back_in_other_slots_return_to_the_table() {
        let mut tree = with_ids(10_000);
        let hashes: Vec<u32> = tree.1[..3_000].iter().flatten().copied().collect();
        (0..)
            .zip(&hashes)
            .for_each(|(slot, hash)| tree.toggle(slot, *hash));
        (10_000..)
            .zip(&hashes)
            .for_each(|(slot, hash)| tree.toggle(slot, *hash));
        assert!(tree.0.in_others <= 10_000 / OTHERS_SHARE);
        tree.assert_finds_its_ids();
    }

    #[test]
    fn a_table_that_one_fork_has_filled_costs_the_next_ones_no_copy() {
        let tree = with_ids(5_000);
        let mut fork = tree.clone();
        (5_000..15_000).for_each(|slot| fork.toggle(slot, slot.wrapping_mul(0x9E37_79B9)));
        assert_eq!(tree.0.table.claimed.load(Relaxed), tree.0.table.room());
        let mut fork = tree.clone();
        fork.toggle(5_000, 7);
        assert!(Arc::ptr_eq(&fork.0.table, &tree.0.table));
        fork.assert_finds_its_ids();
    }
}
