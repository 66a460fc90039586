//! The fields of a node. Rarely used fields are behind one pointer, to keep leaves small.

use smol_str::SmolStr;
use triomphe::Arc;

use crate::{Attributes, Label, NodeId, ResolverRef, Value, children::Children, pages::NONE};

/// A node that is about to be stored in the arena.
#[derive(Clone)]
pub(crate) struct Slot {
    /// The logged content. An overlay may hide it.
    pub(crate) held: Held,
    pub(crate) extra: Option<Arc<Extra>>,
    pub(crate) label: Label,
    /// The slot of the parent bag; `NONE` for the root and for a detached node.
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

impl Extra {
    pub(crate) fn is_empty(&self) -> bool {
        self.attributes.is_empty() && self.resolver.is_none() && self.overlay.is_none()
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
