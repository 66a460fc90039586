//! Writes the fields of one node to its page.

use triomphe::Arc;

use super::{
    SlotRef,
    dictionary::NO_ENTRY,
    page::{Cell, Family, Page},
};
use crate::{
    Label, NodeId,
    pages::NONE,
    slot::{Extra, Held, Slot, View},
};

/// A page with more labels has few equal ones, and is not searched for them.
const SEARCHED_LABELS_MAX: usize = 32;

/// A node on a page that no snapshot shares.
pub(crate) struct SlotMut<'a> {
    page: &'a mut Page,
    place: usize,
    /// The estimated memory of the whole arena.
    memory_bytes: &'a mut u64,
}

impl<'a> SlotMut<'a> {
    #[inline]
    pub(super) fn new(page: &'a mut Page, place: usize, memory_bytes: &'a mut u64) -> Self {
        Self {
            page,
            place,
            memory_bytes,
        }
    }

    #[inline]
    pub(super) fn fill(mut self, slot: Slot) {
        self.count(0, slot.label.heap_bytes() + slot.held.heap_bytes());
        let id_high = self.store_id(slot.id);
        self.set_family(Family {
            parent: slot.parent,
            leaf: slot.leaf,
            id_high,
            revision_high: (slot.revision >> u32::BITS) as u32,
        });
        self.store_label(slot.label);
        self.set_extra(slot.extra);
        self.cell().held = slot.held;
        self.cell().revision_low = slot.revision as u32;
    }

    pub(super) fn vacate(mut self) {
        let old = self.get();
        self.count(old.label().heap_bytes() + old.stored().heap_bytes(), 0);
        self.set_extra(None);
        self.store_id(NodeId::ROOT);
        *self.cell() = Cell::VACANT;
    }

    #[inline]
    pub(crate) fn replace_stored(&mut self, held: Held) -> Held {
        self.count(self.get().stored().heap_bytes(), held.heap_bytes());
        std::mem::replace(&mut self.cell().held, held)
    }

    #[inline]
    pub(crate) fn set_held(&mut self, view: View, held: Held) {
        if view == View::Shown && self.get().overlay().is_some() {
            self.edit_extra(|extra| extra.overlay = Some(held));
        } else {
            self.replace_stored(held);
        }
    }

    /// For changing the children of a bag. Other changes would not be counted.
    #[inline]
    pub(crate) fn into_held(self, view: View) -> Option<&'a mut Held> {
        let is_hidden = view == View::Shown && self.get().overlay().is_some();
        let cell = &mut self.page.cells[self.place];
        if !is_hidden {
            return Some(&mut cell.held);
        }
        Arc::make_mut(self.page.extras.get_mut(cell.extra)?.as_mut()?)
            .overlay
            .as_mut()
    }

    #[inline]
    pub(crate) fn set_revision(&mut self, revision: u64) {
        self.cell().revision_low = revision as u32;
        let revision_high = (revision >> u32::BITS) as u32;
        let family = *self.get().family();
        if family.revision_high != revision_high {
            self.set_family(Family {
                revision_high,
                ..family
            });
        }
    }

    pub(crate) fn set_parent(&mut self, parent: u32, leaf: u32) {
        self.set_family(Family {
            parent,
            leaf,
            ..*self.get().family()
        });
    }

    pub(crate) fn set_leaf(&mut self, leaf: u32) {
        self.set_parent(self.get().parent(), leaf);
    }

    pub(crate) fn set_id(&mut self, id: NodeId) {
        let id_high = self.store_id(id);
        self.set_family(Family {
            id_high,
            ..*self.get().family()
        });
    }

    pub(crate) fn set_label(&mut self, label: Label) {
        self.count(self.get().label().heap_bytes(), label.heap_bytes());
        self.store_label(label);
    }

    #[inline]
    fn store_label(&mut self, label: Label) {
        // The keys of a large bag do not repeat. Fields mostly come in the same order as in the previous record.
        let may_repeat = self.get().leaf() == NONE && self.page.labels.len() <= SEARCHED_LABELS_MAX;
        let likely = self.previous().label.wrapping_add(1);
        self.cell().label = NO_ENTRY;
        let Page { labels, cells, .. } = &mut *self.page;
        let known = may_repeat.then(|| labels.find(&label, likely)).flatten();
        cells[self.place].label =
            known.unwrap_or_else(|| labels.add(label, cells.iter().map(|cell| cell.label)));
    }

    /// Edits the rarely used fields, and frees their box if it becomes empty.
    pub(crate) fn edit_extra<T>(&mut self, edit: impl FnOnce(&mut Extra) -> T) -> T {
        let mut extra = self.take_extra().unwrap_or_default();
        let result = edit(Arc::make_mut(&mut extra));
        self.set_extra(Some(extra).filter(|extra| !extra.is_empty()));
        result
    }

    #[inline]
    pub(crate) fn set_extra(&mut self, extra: Option<Arc<Extra>>) {
        self.take_extra();
        self.count(0, extra.as_deref().map_or(0, Extra::heap_bytes));
        let is_needed = extra.is_some();
        if let Some(entry) = self.extra_entry() {
            *entry = extra;
            if !is_needed {
                self.cell().extra = NO_ENTRY;
            }
        } else if is_needed {
            let Page { extras, cells, .. } = &mut *self.page;
            cells[self.place].extra = extras.add(extra, cells.iter().map(|cell| cell.extra));
        }
    }

    #[inline]
    fn take_extra(&mut self) -> Option<Arc<Extra>> {
        let extra = self.extra_entry()?.take()?;
        self.count(extra.heap_bytes(), 0);
        Some(extra)
    }

    #[inline]
    fn count(&mut self, old_bytes: usize, new_bytes: usize) {
        *self.memory_bytes = *self.memory_bytes + new_bytes as u64 - old_bytes as u64;
    }

    #[inline]
    fn extra_entry(&mut self) -> Option<&mut Option<Arc<Extra>>> {
        self.page.extras.get_mut(self.page.cells[self.place].extra)
    }

    #[inline]
    fn set_family(&mut self, family: Family) {
        let likely = self.previous().family;
        self.cell().family = NO_ENTRY;
        let Page {
            families, cells, ..
        } = &mut *self.page;
        let known = families.find(&family, likely);
        cells[self.place].family =
            known.unwrap_or_else(|| families.add(family, cells.iter().map(|cell| cell.family)));
    }

    /// Stores an id, except for the part that belongs to the family. Returns that part.
    #[inline]
    fn store_id(&mut self, id: NodeId) -> u32 {
        if self.page.ids.is_none() {
            if let Some(counter) = id.counter()
                && let Ok(high) = u32::try_from(counter >> u8::BITS)
            {
                self.cell().id_low = counter as u8;
                return high;
            }
            self.widen_ids();
        }
        if let Some(ids) = &mut self.page.ids {
            ids[self.place] = id;
        }
        0
    }

    #[inline(never)]
    fn widen_ids(&mut self) {
        let ids = std::array::from_fn(|place| SlotRef::new(self.page, place).id());
        self.page.ids = Some(Box::new(ids));
    }

    #[inline]
    fn get(&self) -> SlotRef<'_> {
        SlotRef::new(self.page, self.place)
    }

    #[inline]
    fn cell(&mut self) -> &mut Cell {
        &mut self.page.cells[self.place]
    }

    #[inline]
    fn previous(&self) -> &Cell {
        &self.page.cells[self.place.saturating_sub(1)]
    }
}
