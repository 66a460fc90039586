//! The copy-on-write pages of bag nodes. Readers have a tree of their own, so most pages are idle and stay packed.

use std::borrow::Cow;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use dhlrs_bag::NodeId;
use dhlrs_feed::{HomePath, RecordField};
use smallvec::SmallVec;
use triomphe::{Arc, UniqueArc};

use crate::log::rank::Rank;
use crate::tree::field_page::{FieldPage, Shapes, Stage};
use crate::tree::node::{Link, Node, Siblings};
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
    /// The numbers of the pages that were made for fields, and are empty again.
    spare: Vec<usize>,
    shapes: Shapes,
}

// A page without either form is empty. A read unpacks the page only for this clone of the list.
#[derive(Clone, Debug, Default)]
struct Page {
    nodes: OnceLock<Arc<Nodes>>,
    packed: Option<Packed>,
    /// Whether the page was made for the fields of a record. Its slots are then reused only all together.
    is_for_fields: bool,
}

#[derive(Clone, Debug)]
enum Packed {
    Nodes(Arc<PackedPage>),
    Fields(Arc<FieldPage>, Stage),
}

/// The slots of the fields of one record, in their order.
#[derive(Clone, Debug)]
pub(crate) struct FieldSlots {
    pages: SmallVec<usize, 1>,
    len: u32,
}

impl FieldSlots {
    pub(crate) const fn len(&self) -> u32 {
        self.len
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = u32> {
        let slots = self.pages.iter().copied().flat_map(slots_of);
        slots.take(self.len as usize)
    }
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
            ..Page::default()
        });
        *self.unpacked.get_mut() += 1;
    }

    /// Stores the fields of a record in pages of their own, linked in their order.
    pub(crate) fn add_fields(
        &mut self,
        (record, rank): (&HomePath, Rank),
        fields: &[RecordField],
        stage: Stage,
    ) -> FieldSlots {
        let pages = SmallVec::<usize, 1>::from_iter(fields.chunks(PAGE).map(|_| {
            self.spare.pop().unwrap_or_else(|| {
                self.pages.push(Page::default());
                self.pages.len() - 1
            })
        }));
        for (at, fields) in fields.chunks(PAGE).enumerate() {
            let previous = at.checked_sub(1).map(|at| slots_of(pages[at]).end - 1);
            let next = pages.get(at + 1).map(|page| slots_of(*page).start);
            let page = FieldPage {
                record: record.clone(),
                rank,
                shape: self.shapes.of(fields),
                values: fields.iter().map(|field| field.value.clone()).collect(),
                around: Siblings {
                    previous: previous.map(Link).unwrap_or_default(),
                    next: next.map(Link).unwrap_or_default(),
                },
            };
            self.replace(pages[at], Some(Packed::Fields(Arc::new(page), stage)));
        }
        let len = fields.len() as u32;
        FieldSlots { pages, len }
    }

    /// Gives all fields of a record another stage. Returns `false` and changes nothing if one of them was modified.
    pub(crate) fn advance(&mut self, fields: &FieldSlots, stage: Stage) -> bool {
        let is_intact =
            |number: &usize| matches!(self.pages[*number].packed, Some(Packed::Fields(..)));
        if !fields.pages.iter().all(is_intact) {
            return false;
        }
        for number in &fields.pages {
            if let Some(Packed::Fields(page, _)) = self.pages[*number].packed.take() {
                self.replace(*number, Some(Packed::Fields(page, stage)));
            }
        }
        true
    }

    /// Takes a slot that has become empty. Returns `false` if the slot can be reused alone.
    pub(crate) fn release(&mut self, slot: u32) -> bool {
        let number = slot as usize / PAGE;
        let is_for_fields = self.pages[number].is_for_fields;
        if is_for_fields && slots_of(number).all(|slot| self.get(slot).is_none()) {
            self.replace(number, None);
            self.spare.push(number);
        }
        is_for_fields
    }

    fn replace(&mut self, number: usize, packed: Option<Packed>) {
        let page = Page {
            nodes: OnceLock::new(),
            packed,
            is_for_fields: true,
        };
        let old = std::mem::replace(&mut self.pages[number], page);
        *self.unpacked.get_mut() -= usize::from(old.nodes.get().is_some());
    }

    /// Returns the page of a slot, if it holds visible fields that are not modified.
    pub(crate) fn shown_fields(&self, slot: u32) -> Option<&FieldPage> {
        match &self.pages.get(slot as usize / PAGE)?.packed {
            Some(Packed::Fields(page, Stage::Shown)) => Some(page),
            _ => None,
        }
    }

    /// Returns the id of the bag node in a slot. Unpacks no fields.
    #[inline]
    pub(crate) fn id(&self, slot: u32) -> Option<NodeId> {
        let page = self.pages.get(slot as usize / PAGE)?;
        match &page.packed {
            Some(Packed::Fields(fields, _)) if page.nodes.get().is_none() => fields.id(slot),
            _ => self.get(slot).map(|node| node.home.id()),
        }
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
            unpacked.chain(
                page.packed_nodes()
                    .into_iter()
                    .flat_map(PackedPage::whole_nodes),
            )
        });
        candidates.filter(|node| !node.is_plain())
    }

    pub(crate) fn with_attributes(&self) -> impl Iterator<Item = Cow<'_, Node>> {
        let may_have = |number: &usize| match &self.pages[*number].packed {
            Some(Packed::Nodes(packed)) => packed.has_attributes,
            Some(Packed::Fields(..)) => false,
            None => true,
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
                    .get_or_insert_with(|| Packed::Nodes(Arc::new(PackedPage::of(&nodes, first))));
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
            spare: self.spare.clone(),
            shapes: self.shapes.clone(),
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

    fn packed_nodes(&self) -> Option<&PackedPage> {
        match &self.packed {
            Some(Packed::Nodes(packed)) => Some(packed),
            _ => None,
        }
    }

    fn is_same(&self, other: &Self) -> bool {
        let nodes = self.nodes.get().zip(other.nodes.get());
        let packed = self.packed.as_ref().zip(other.packed.as_ref());
        nodes.is_some_and(|(ours, other)| Arc::ptr_eq(ours, other))
            || packed.is_some_and(|(ours, other)| ours.is_same(other))
    }
}

impl Packed {
    fn node(&self, slot: u32) -> Option<Cow<'_, Node>> {
        match self {
            Self::Nodes(page) => page.node(slot),
            Self::Fields(page, stage) => page.node(slot, *stage).map(Cow::Owned),
        }
    }

    fn is_same(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Nodes(ours), Self::Nodes(other)) => ours.is_same(other),
            (Self::Fields(ours, our_stage), Self::Fields(other, stage)) => {
                our_stage == stage && (Arc::ptr_eq(ours, other) || ours == other)
            }
            _ => false,
        }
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
