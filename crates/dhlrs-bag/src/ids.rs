//! Maps node ids to arena slots. Dense counter ids are stored in a radix tree with small leaves, at 4 bytes each.
//! Sparse counter ids and the ids of replicated stores are hashed.

use triomphe::Arc;

use crate::{
    NodeId,
    index::Index,
    pages::{NONE, warm},
};

const LEAF_BITS: u32 = 5;
const LEAF: usize = 1 << LEAF_BITS;
const FAN_BITS: u32 = 4;
const FAN: usize = 1 << FAN_BITS;

/// A counter id is stored in the radix tree only if it is within this multiple of the node count. With sparser ids,
/// each leaf could hold a single node, so an untrusted image could waste arbitrary memory.
const SPREAD_MAX: u64 = 8;
/// The number of counter ids that are always treated as dense, regardless of the tree's size.
const NEAR_IDS: u64 = 1024;
/// From this number of hashed ids on, new ones are first collected in an index of their own.
const STAGED_FROM_IDS: u64 = 16 * 1024;
/// The collected ids join the others when they are 1/N of them.
const STAGED_SHARE: u64 = 16;
/// The most ids that are collected. Adding them to the others takes about 30 ms.
const STAGED_IDS_MAX: u64 = 128 * 1024;

#[derive(Clone)]
pub(crate) struct Ids {
    root: Option<Arc<Radix>>,
    /// Levels of inner nodes below the root.
    height: u32,
    hashed: Arc<Index>,
    hashed_len: u64,
    /// The newest hashed ids. A batch of random ids after a snapshot would copy nearly all tables of `hashed`.
    staged: Arc<Index>,
    staged_len: u64,
}

/// A range of consecutive counter ids whose nodes occupy consecutive arena slots.
#[derive(Clone, Copy, Default)]
pub(crate) struct Run {
    first: u64,
    slot: u32,
    len: u32,
}

#[derive(Clone)]
enum Radix {
    Leaf {
        slots: [u32; LEAF],
        len: u32,
    },
    Inner {
        below: [Option<Arc<Radix>>; FAN],
        len: u32,
    },
}

impl Ids {
    pub(crate) fn new() -> Self {
        Self {
            root: None,
            height: 0,
            hashed: Arc::new(Index::new()),
            hashed_len: 0,
            staged: Arc::new(Index::new()),
            staged_len: 0,
        }
    }

    /// Returns the arena slot of the node with this id. `hash` and `is` are called only for hashed ids.
    pub(crate) fn find(
        &self,
        id: NodeId,
        hash: impl FnOnce() -> u32,
        mut is: impl FnMut(u32) -> bool,
    ) -> Option<u32> {
        if let Some(slot) = id.counter().and_then(|counter| self.counted(counter)) {
            return Some(slot);
        }
        if self.hashed_len + self.staged_len == 0 {
            return None;
        }
        let hash = hash();
        let staged = self.staged.find(hash, &mut is);
        staged.or_else(|| self.hashed.find(hash, is))
    }

    fn counted(&self, counter: u64) -> Option<u32> {
        if beyond(counter, self.height) {
            return None;
        }
        let mut node = self.root.as_deref()?;
        let mut level = self.height;
        loop {
            match node {
                Radix::Leaf { slots, .. } => {
                    return Some(slots[counter as usize % LEAF]).filter(|slot| *slot != NONE);
                }
                Radix::Inner { below, .. } => {
                    node = below[digit(counter, level)].as_deref()?;
                    level = level.saturating_sub(1);
                }
            }
        }
    }

    /// Adds a new id. `nodes` is the size of the tree.
    pub(crate) fn insert(&mut self, id: NodeId, slot: u32, nodes: u64, hash: impl FnOnce() -> u32) {
        match Run::begin(id, slot, nodes) {
            Some(run) => self.insert_run(run),
            None if self.hashed_len < STAGED_FROM_IDS => {
                Arc::make_mut(&mut self.hashed).insert(hash(), slot);
                self.hashed_len += 1;
            }
            None => self.stage(hash(), slot),
        }
    }

    fn stage(&mut self, hash: u32, slot: u32) {
        Arc::make_mut(&mut self.staged).insert(hash, slot);
        self.staged_len += 1;
        if self.staged_len >= STAGED_IDS_MAX.min(self.hashed_len / STAGED_SHARE) {
            let staged = std::mem::replace(&mut self.staged, Arc::new(Index::new()));
            Arc::make_mut(&mut self.hashed).absorb(&staged);
            self.hashed_len += std::mem::take(&mut self.staged_len);
        }
    }

    /// Adds the hashed ids of a restored tree, each with its arena slot. Stops at a slot whose id is there already, and
    /// returns it. `are_same` compares the ids in two slots.
    pub(crate) fn load_hashed(
        &mut self,
        mut entries: Vec<(u32, u32)>,
        are_same: impl Fn(u32, u32) -> bool,
    ) -> Option<u32> {
        // Sort by hash, so that each table of the index is fetched from memory only once.
        entries.sort_unstable();
        let index = Arc::make_mut(&mut self.hashed);
        for (hash, slot) in entries {
            if !index.insert_new(hash, slot, |other| are_same(slot, other)) {
                return Some(slot);
            }
            self.hashed_len += 1;
        }
        None
    }

    /// Adds a run of ids that are not in the map yet.
    pub(crate) fn insert_run(&mut self, mut run: Run) {
        while run.len > 0 {
            let place = run.first as usize % LEAF;
            let taken = (LEAF - place).min(run.len as usize);
            let (slots, len) = self.leaf_of(run.first);
            for (slot, own) in slots.iter_mut().skip(place).take(taken).zip(run.slot..) {
                *slot = own;
            }
            *len += taken as u32;
            run.first += taken as u64;
            run.slot += taken as u32;
            run.len -= taken as u32;
        }
    }

    // Returns the leaf for a counter id, and creates the leaf if it is missing.
    fn leaf_of(&mut self, counter: u64) -> (&mut [u32; LEAF], &mut u32) {
        while beyond(counter, self.height) {
            if let Some(root) = self.root.take() {
                let mut below = [const { None }; FAN];
                below[0] = Some(root);
                self.root = Some(Arc::new(Radix::Inner { below, len: 1 }));
            }
            self.height += 1;
        }
        let mut level = self.height;
        let mut node = self.root.get_or_insert_with(|| Radix::empty(level));
        loop {
            match node.edit() {
                Radix::Leaf { slots, len } => return (slots, len),
                Radix::Inner { below, len } => {
                    let place = &mut below[digit(counter, level)];
                    level = level.saturating_sub(1);
                    *len += u32::from(place.is_none());
                    node = place.get_or_insert_with(|| Radix::empty(level));
                }
            }
        }
    }

    /// Removes a node's id from the radix tree. For a hashed id, removes nothing and returns `false`.
    pub(crate) fn remove_if_counted(&mut self, id: NodeId, slot: u32) -> bool {
        let counter = id.counter().filter(|id| self.counted(*id) == Some(slot));
        if let Some(counter) = counter {
            self.remove_counted(counter);
        }
        counter.is_some()
    }

    /// Removes hashed ids. Each entry is the hash of an id and the node's arena slot.
    pub(crate) fn remove_hashed(&mut self, entries: &mut [(u32, u32)]) {
        // Sort by hash, so that each table of the index is fetched from memory only once.
        entries.sort_unstable_by_key(|(hash, _)| *hash);
        for (hash, slot) in entries {
            let (index, len) = match self.staged.find(*hash, |own| own == *slot) {
                Some(_) => (&mut self.staged, &mut self.staged_len),
                None => (&mut self.hashed, &mut self.hashed_len),
            };
            Arc::make_mut(index).remove(*hash, *slot);
            *len -= 1;
        }
    }

    fn remove_counted(&mut self, counter: u64) {
        // Free the highest radix node that contains only this id, so that removed ids use no memory.
        let mut place = &mut self.root;
        let mut level = self.height;
        while !is_alone(place.as_deref(), counter, level) {
            let Some(node) = place else { return };
            match node.edit() {
                Radix::Leaf { slots, len } => {
                    slots[counter as usize % LEAF] = NONE;
                    *len -= 1;
                    return;
                }
                Radix::Inner { below, len } => {
                    let at = digit(counter, level);
                    level = level.saturating_sub(1);
                    let goes = is_alone(below[at].as_deref(), counter, level);
                    *len -= u32::from(goes);
                    place = &mut below[at];
                }
            }
        }
        *place = None;
    }
}

impl Run {
    /// Starts an id range with one id. Returns `None` unless the id counts as dense for a tree of `nodes` nodes.
    pub(crate) fn begin(id: NodeId, slot: u32, nodes: u64) -> Option<Self> {
        let near = nodes.saturating_mul(SPREAD_MAX).saturating_add(NEAR_IDS);
        let first = id.counter().filter(|counter| *counter <= near)?;
        Some(Self {
            first,
            slot,
            len: 1,
        })
    }

    /// Extends the id range by one if both `id` and `slot` are next in sequence. Returns whether the range was
    /// extended.
    #[inline]
    pub(crate) fn extend(&mut self, id: NodeId, slot: u32) -> bool {
        let next = self.first + u64::from(self.len);
        let goes_on = self.len > 0 && id.counter() == Some(next) && slot == self.slot + self.len;
        self.len += u32::from(goes_on);
        goes_on
    }

    pub(crate) fn has(&self, id: NodeId) -> bool {
        let place = id.counter().and_then(|own| own.checked_sub(self.first));
        place.is_some_and(|place| place < u64::from(self.len))
    }
}

// Returns whether the radix node contains no id other than this id.
fn is_alone(node: Option<&Radix>, counter: u64, level: u32) -> bool {
    let (mut node, mut level) = (node, level);
    loop {
        match node {
            None => return true,
            Some(Radix::Leaf { len, .. }) => return *len <= 1,
            Some(Radix::Inner { len, .. }) if *len > 1 => return false,
            Some(Radix::Inner { below, .. }) => {
                node = below[digit(counter, level)].as_deref();
                level = level.saturating_sub(1);
            }
        }
    }
}

fn beyond(counter: u64, height: u32) -> bool {
    let bits = LEAF_BITS + height * FAN_BITS;
    bits < u64::BITS && counter >> bits != 0
}

// The child index within an inner node. The lowest inner nodes are at level 1.
fn digit(counter: u64, level: u32) -> usize {
    let shift = LEAF_BITS + level.saturating_sub(1) * FAN_BITS;
    (counter >> shift.min(u64::BITS - 1)) as usize % FAN
}

impl Radix {
    fn empty(level: u32) -> Arc<Self> {
        Arc::new(match level {
            0 => Self::Leaf {
                slots: [NONE; LEAF],
                len: 0,
            },
            _ => Self::Inner {
                below: [const { None }; FAN],
                len: 0,
            },
        })
    }
}

trait Edit {
    fn edit(&mut self) -> &mut Radix;
}

impl Edit for Arc<Radix> {
    fn edit(&mut self) -> &mut Radix {
        if let Radix::Inner { below, .. } = &**self {
            warm(self, below);
        }
        Arc::make_mut(self)
    }
}
