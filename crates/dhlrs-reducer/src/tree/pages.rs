//! The copy-on-write pages of bag nodes. Readers have a tree of their own, so most pages are idle and stay packed.

use std::borrow::Cow;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use triomphe::{Arc, UniqueArc};

use crate::tree::node::Node;
use crate::tree::packed_page::{Nodes, PAGE, PackedPage};

/// Whether each step packs all pages. The tests must also pass that way.
pub(crate) const IS_EAGER: bool = cfg!(feature = "_packed-pages");
/// The pages that [`Pages::pack_surplus`] leaves unpacked: 43,000 bag nodes, about 10 MB.
const UNPACKED_PAGES_MAX: usize = if IS_EAGER { 0 } else { 2048 };
/// The pages that one call of [`Pages::pack_surplus`] packs at most: about 10 ms.
const STEP_PAGES_MAX: usize = 2048;

/// Slots are numbered across all pages.
#[derive(Debug, Default)]
pub(crate) struct Pages {
    pages: Vec<Page>,
    /// The number of pages that have `nodes`.
    unpacked: AtomicUsize,
    /// The page at which packing continues. Pages take turns, so an access has nothing to record.
    hand: usize,
}

// Invariant: at least one form is set. A read unpacks the page only for this clone of the list.
#[derive(Clone, Debug)]
struct Page {
    nodes: OnceLock<Arc<Nodes>>,
    packed: Option<Arc<PackedPage>>,
}

impl Pages {
    pub(crate) fn slots(&self) -> u32 {
        // Memory runs out before there are 2^32 bag nodes.
        (self.pages.len() * PAGE) as u32
    }

    /// Adds a page of free slots.
    pub(crate) fn grow(&mut self) {
        self.pages.push(Page {
            nodes: Arc::new([const { None }; PAGE]).into(),
            packed: None,
        });
        *self.unpacked.get_mut() += 1;
    }

    /// Unpacks the slot's page, if necessary.
    #[inline]
    pub(crate) fn get(&self, slot: u32) -> Option<&Node> {
        let page = self.pages.get(slot as usize / PAGE)?;
        let nodes = page
            .nodes
            .get()
            .unwrap_or_else(|| page.unpack(slot, &self.unpacked));
        nodes[slot as usize % PAGE].as_ref()
    }

    /// Like [`Pages::get`], but a packed page stays packed.
    pub(crate) fn peek(&self, slot: u32) -> Option<Cow<'_, Node>> {
        let page = self.pages.get(slot as usize / PAGE)?;
        match page.nodes.get() {
            Some(nodes) => nodes[slot as usize % PAGE].as_ref().map(Cow::Borrowed),
            None => page.packed.as_ref()?.node(slot),
        }
    }

    #[inline]
    pub(crate) fn get_mut(&mut self, slot: u32) -> Option<&mut Option<Node>> {
        let page = self.pages.get_mut(slot as usize / PAGE)?;
        if page.packed.is_some() {
            page.unpack(slot, &self.unpacked);
            page.packed = None;
        }
        let nodes = page.nodes.get_mut()?;
        if !nodes.is_unique() {
            unshare(nodes);
        }
        Arc::get_mut(nodes)?.get_mut(slot as usize % PAGE)
    }

    /// The bag nodes that are not [plain](Node::is_plain). Nothing is decoded.
    pub(crate) fn unusual(&self) -> impl Iterator<Item = &Node> {
        let candidates = self.pages.iter().flat_map(|page| {
            let unpacked = page.nodes.get().filter(|_| page.packed.is_none());
            let unpacked = unpacked
                .into_iter()
                .flat_map(|nodes| nodes.iter().flatten());
            unpacked.chain(page.packed.iter().flat_map(|packed| packed.whole_nodes()))
        });
        candidates.filter(|node| !node.is_plain())
    }

    pub(crate) fn with_attributes(&self) -> impl Iterator<Item = Cow<'_, Node>> {
        let may_have = |number: &usize| {
            self.pages[*number]
                .packed
                .as_ref()
                .is_none_or(|packed| packed.has_attributes)
        };
        let slots = (0..self.pages.len()).filter(may_have).flat_map(slots_of);
        slots
            .filter_map(|slot| self.peek(slot))
            .filter(|node| node.has_attributes())
    }

    /// The slots whose bag nodes may differ from those in `other`.
    pub(crate) fn unshared_slots(&self, other: &Self) -> impl Iterator<Item = u32> {
        let may_differ = |number: &usize| {
            let both = self.pages.get(*number).zip(other.pages.get(*number));
            both.is_none_or(|(ours, other)| !ours.is_same(other))
        };
        (0..self.pages.len().max(other.pages.len()))
            .filter(may_differ)
            .flat_map(slots_of)
    }

    /// Shares the packed pages that are equal in `other`.
    pub(crate) fn share_with(&mut self, other: &Self) {
        for (ours, other) in self.pages.iter_mut().zip(&other.pages) {
            if other.packed.is_some() && ours.is_same(other) {
                ours.packed.clone_from(&other.packed);
            }
        }
    }

    /// Whether enough pages are unpacked to justify an extra call of [`Pages::pack_surplus`].
    pub(crate) fn has_large_surplus(&self) -> bool {
        self.unpacked.load(Relaxed) > UNPACKED_PAGES_MAX + STEP_PAGES_MAX / 8
    }

    #[inline]
    pub(crate) fn pack_surplus(&mut self) {
        let surplus = self.unpacked.get_mut().saturating_sub(UNPACKED_PAGES_MAX);
        if surplus > 0 {
            self.pack(surplus.min(STEP_PAGES_MAX));
        }
    }

    /// Packs this many pages, or all.
    pub(crate) fn pack(&mut self, pages: usize) {
        let unpacked = self.unpacked.get_mut();
        let left = unpacked.saturating_sub(pages);
        for _ in 0..self.pages.len() {
            if *unpacked == left {
                break;
            }
            self.hand = (self.hand + 1) % self.pages.len();
            let page = &mut self.pages[self.hand];
            if let Some(nodes) = page.nodes.take() {
                let first = slots_of(self.hand).start;
                page.packed
                    .get_or_insert_with(|| Arc::new(PackedPage::of(&nodes, first)));
                *unpacked -= 1;
            }
        }
    }
}

impl Clone for Pages {
    fn clone(&self) -> Self {
        let pages = self.pages.clone();
        // Another thread may unpack a page of the original meanwhile.
        let unpacked = pages
            .iter()
            .filter(|page| page.nodes.get().is_some())
            .count();
        Self {
            pages,
            unpacked: unpacked.into(),
            hand: self.hand,
        }
    }
}

impl Page {
    /// `slot` is any slot of this page.
    #[cold]
    #[inline(never)]
    fn unpack(&self, slot: u32, unpacked: &AtomicUsize) -> &Arc<Nodes> {
        self.nodes.get_or_init(|| {
            unpacked.fetch_add(1, Relaxed);
            let mut nodes = UniqueArc::new([const { None }; PAGE]);
            for (node, slot) in nodes.iter_mut().zip(slots_of(slot as usize / PAGE)) {
                *node = self
                    .packed
                    .as_ref()
                    .and_then(|packed| packed.node(slot))
                    .map(Cow::into_owned);
            }
            nodes.shareable()
        })
    }

    fn is_same(&self, other: &Self) -> bool {
        let nodes = self.nodes.get().zip(other.nodes.get());
        let packed = self.packed.as_ref().zip(other.packed.as_ref());
        nodes.is_some_and(|(ours, other)| Arc::ptr_eq(ours, other))
            || packed.is_some_and(|(ours, other)| ours.is_same(other))
    }
}

fn slots_of(page: usize) -> std::ops::Range<u32> {
    (page * PAGE) as u32..((page + 1) * PAGE) as u32
}

/// Copies a shared page. If inlined, this function would give each write a stack frame of 3 KB.
#[cold]
#[inline(never)]
fn unshare(nodes: &mut Arc<Nodes>) {
    Arc::make_mut(nodes);
}
