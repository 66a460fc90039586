//! Reads the fields of one node from its page.

use super::{
    dictionary::NO_ENTRY,
    page::{Cell, EMPTY_PAGE, Family, Page},
};
use crate::{
    Attributes, Label, NodeId, ResolverRef,
    slot::{Extra, Held, NO_ATTRIBUTES, View},
};

static NO_LABEL: Label = Label::ROOT;

/// A borrowed node. [`Slot`](crate::slot::Slot) describes the fields.
#[derive(Clone, Copy)]
pub(crate) struct SlotRef<'a> {
    page: &'a Page,
    cell: &'a Cell,
}

impl<'a> SlotRef<'a> {
    #[inline]
    pub(super) fn new(page: &'a Page, place: usize) -> Self {
        Self {
            page,
            cell: &page.cells[place],
        }
    }

    #[inline]
    pub(crate) fn vacant() -> Self {
        Self::new(&EMPTY_PAGE, 0)
    }

    #[inline]
    pub(crate) fn id(self) -> NodeId {
        self.whole_id().copied().unwrap_or_else(|| {
            NodeId::counted(
                u64::from(self.family().id_high) << u8::BITS | u64::from(self.cell.id_low),
            )
        })
    }

    /// Whether the node exists only as an overlay.
    #[inline]
    pub(crate) fn is_overlay(self) -> bool {
        self.whole_id().is_some_and(NodeId::is_overlay)
    }

    #[inline]
    pub(crate) fn label(self) -> &'a Label {
        self.page.labels.get(self.cell.label).unwrap_or(&NO_LABEL)
    }

    #[inline]
    pub(crate) fn parent(self) -> u32 {
        self.family().parent
    }

    #[inline]
    pub(crate) fn leaf(self) -> u32 {
        self.family().leaf
    }

    #[inline]
    pub(crate) fn revision(self) -> u64 {
        u64::from(self.family().revision_high) << u32::BITS | u64::from(self.cell.revision_low)
    }

    #[inline]
    pub(crate) fn stored(self) -> &'a Held {
        &self.cell.held
    }

    #[inline]
    pub(crate) fn held(self, view: View) -> &'a Held {
        self.overlay()
            .filter(|_| view == View::Shown)
            .unwrap_or(self.stored())
    }

    #[inline]
    pub(crate) fn overlay(self) -> Option<&'a Held> {
        self.extra()?.overlay.as_ref()
    }

    #[inline]
    pub(crate) fn attributes(self) -> &'a Attributes {
        self.extra()
            .map_or(&NO_ATTRIBUTES, |extra| &extra.attributes)
    }

    #[inline]
    pub(crate) fn resolver(self) -> Option<&'a ResolverRef> {
        self.extra()?.resolver.as_ref()
    }

    #[inline]
    pub(crate) fn extra(self) -> Option<&'a Extra> {
        // The usual answer then needs only the cache line of the cell.
        if self.cell.extra == NO_ENTRY {
            return None;
        }
        self.page.extras.get(self.cell.extra)?.as_deref()
    }

    #[inline]
    pub(super) fn family(self) -> &'a Family {
        self.page
            .families
            .get(self.cell.family)
            .unwrap_or(&Family::VACANT)
    }

    #[inline]
    fn whole_id(self) -> Option<&'a NodeId> {
        self.page
            .ids
            .as_ref()?
            .get(self.page.cells.element_offset(self.cell)?)
    }
}
