//! A node's slot in the arena. Rarely used fields are behind one pointer, to keep leaves small.

use smol_str::SmolStr;
use triomphe::Arc;

use crate::{
    Attributes, Label, NodeId, ResolverRef, Value,
    children::Children,
    pages::{Item, NODES_PER_PAGE, NONE},
};

/// One node in the arena. Slots refer to each other by index, so that snapshots can share them.
// The fields are ordered by use: first the fields that a walk reads, then the fields that a label lookup reads.
#[derive(Clone)]
#[repr(C)]
pub(crate) struct Slot {
    /// The logged content. An overlay may hide it.
    pub(crate) held: Held,
    pub(crate) extra: Option<Arc<Extra>>,
    pub(crate) label: Label,
    /// In a free slot, this links to the next free slot.
    pub(crate) parent: u32,
    /// The leaf that contains this node in the parent's order tree. Only large bags have an order tree.
    pub(crate) leaf: u32,
    pub(crate) id: NodeId,
    /// The revision of the node's last change.
    pub(crate) revision: u64,
}

/// The content of a node.
#[derive(Clone)]
pub(crate) enum Held {
    Scalar(Value),
    Bag(Arc<Children>),
}

/// The rarely used fields of a node.
#[derive(Clone, Default)]
pub(crate) struct Extra {
    pub(crate) attributes: Attributes,
    pub(crate) resolver: Option<ResolverRef>,
    pub(crate) overlay: Option<Held>,
}

/// Selects the stored or the visible content of a node.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum View {
    Stored,
    Shown,
}

const _: () = assert!(size_of::<[Slot; NODES_PER_PAGE]>() + size_of::<usize>() <= 2560);

pub(crate) static VACANT: Slot = Slot {
    id: NodeId::ROOT,
    label: Label::ROOT,
    held: Held::Scalar(Value::Null),
    extra: None,
    revision: 0,
    parent: NONE,
    leaf: NONE,
};

pub(crate) static NO_ATTRIBUTES: Attributes = Attributes::new();

impl Label {
    // The placeholder label of the root.
    pub(crate) const ROOT: Self = Self::unchecked(SmolStr::new_static(""));
}

impl Item for Slot {}

impl Default for Slot {
    fn default() -> Self {
        VACANT.clone()
    }
}

impl Held {
    pub(crate) fn empty_bag() -> Self {
        Self::Bag(Arc::new(Children::new()))
    }

    pub(crate) fn children(&self) -> Option<&Children> {
        match self {
            Self::Bag(children) => Some(children),
            Self::Scalar(_) => None,
        }
    }

    pub(crate) fn scalar(&self) -> Option<&Value> {
        match self {
            Self::Scalar(value) => Some(value),
            Self::Bag(_) => None,
        }
    }
}

impl Slot {
    pub(crate) fn overlay(&self) -> Option<&Held> {
        self.extra.as_ref()?.overlay.as_ref()
    }

    #[inline]
    pub(crate) fn held(&self, view: View) -> &Held {
        match view {
            View::Shown => self.overlay().unwrap_or(&self.held),
            View::Stored => &self.held,
        }
    }

    pub(crate) fn attributes(&self) -> &Attributes {
        match &self.extra {
            Some(extra) => &extra.attributes,
            None => &NO_ATTRIBUTES,
        }
    }

    pub(crate) fn resolver(&self) -> Option<&ResolverRef> {
        self.extra.as_ref()?.resolver.as_ref()
    }

    /// Whether the node exists only as an overlay.
    #[inline]
    pub(crate) fn is_overlay(&self) -> bool {
        self.id.is_overlay()
    }

    /// Edits the rarely used fields, and frees their box if it becomes empty.
    pub(crate) fn edit_extra(&mut self, edit: impl FnOnce(&mut Extra)) {
        let extra = self.extra.get_or_insert_default();
        let extra = Arc::make_mut(extra);
        edit(extra);
        let is_empty = extra.attributes.is_empty();
        if is_empty && extra.resolver.is_none() && extra.overlay.is_none() {
            self.extra = None;
        }
    }
}

pub(crate) fn extra(attributes: Attributes, resolver: Option<ResolverRef>) -> Option<Arc<Extra>> {
    let is_needed = !attributes.is_empty() || resolver.is_some();
    is_needed.then(|| {
        Arc::new(Extra {
            attributes,
            resolver,
            overlay: None,
        })
    })
}
