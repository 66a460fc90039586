//! The layout of a page. A node takes 32 bytes, and the fields that neighbours have in common are stored once.

use triomphe::Arc;

use super::dictionary::{Dictionary, NO_ENTRY};
use crate::{
    Label, NodeId, Value,
    pages::{Item, NONE},
    slot::{Extra, Held},
};

/// With its reference count, a page fills 2 KiB, which is a size class of allocators.
pub(super) const PAGE_SLOTS: usize = 61;
/// [`Page::free`] of a page without nodes.
pub(super) const ALL_FREE: u64 = (1 << PAGE_SLOTS) - 1;
const _: () = assert!(size_of::<Page>() + size_of::<usize>() <= 2048);

#[derive(Clone)]
pub(super) struct Page {
    pub(super) labels: Dictionary<Label>,
    pub(super) families: Dictionary<Family>,
    /// Each entry belongs to at most one cell.
    pub(super) extras: Dictionary<Option<Arc<Extra>>>,
    /// The id of each cell. `None`: all ids are counters of at most 40 bits, which cells and families hold.
    pub(super) ids: Option<Box<[NodeId; PAGE_SLOTS]>>,
    /// One bit for each slot that was freed, and can be used again.
    pub(super) free: u64,
    pub(super) cells: [Cell; PAGE_SLOTS],
}

#[derive(Clone)]
pub(super) struct Cell {
    /// The logged content. An overlay may hide it.
    pub(super) held: Held,
    pub(super) revision_low: u32,
    pub(super) id_low: u8,
    /// The entry in the page's `labels`.
    pub(super) label: u8,
    /// The entry in the page's `families`.
    pub(super) family: u8,
    /// The entry in the page's `extras`.
    pub(super) extra: u8,
}

/// The fields that are equal for siblings that were created together.
#[derive(Clone, Copy, PartialEq)]
pub(super) struct Family {
    pub(super) parent: u32,
    pub(super) leaf: u32,
    pub(super) id_high: u32,
    pub(super) revision_high: u32,
}

pub(super) static EMPTY_PAGE: Page = Page::EMPTY;

impl Page {
    const EMPTY: Self = Self {
        labels: Dictionary::new(),
        families: Dictionary::new(),
        extras: Dictionary::new(),
        ids: None,
        free: 0,
        cells: [Cell::VACANT; PAGE_SLOTS],
    };

    /// Returns an empty page with room for as many entries as `previous` has. Adjacent pages are usually alike.
    pub(super) fn after(previous: &Self) -> Self {
        Self {
            labels: Dictionary::sized_like(&previous.labels),
            families: Dictionary::sized_like(&previous.families),
            extras: Dictionary::sized_like(&previous.extras),
            ..Self::EMPTY
        }
    }
}

impl Item for Page {}

impl Default for Page {
    fn default() -> Self {
        Self::EMPTY
    }
}

impl Cell {
    pub(super) const VACANT: Self = Self {
        held: Held::Scalar(Value::Null),
        revision_low: 0,
        id_low: 0,
        label: NO_ENTRY,
        family: NO_ENTRY,
        extra: NO_ENTRY,
    };
}

impl Family {
    pub(super) const VACANT: Self = Self {
        parent: NONE,
        leaf: NONE,
        id_high: 0,
        revision_high: 0,
    };
}
