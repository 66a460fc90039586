//! One bag node: the events about it, and the state that is derived from them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use dhlrs_bag::{Label, NodeId, Value};
use dhlrs_clock::Stamp;
use dhlrs_feed::{Cell, EventDot, HomePath, HomeStep};
use dhlrs_policy::ShareLabel;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::log::rank::Rank;
use crate::tree::cells::Cells;
use crate::tree::child_order::Order;
use crate::tree::claims::Claims;
use crate::tree::order_keys::Orders;
use crate::tree::origin::Origin;

/// The position that an effective Move gave to a bag node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Edge {
    pub(crate) parent: NodeId,
    pub(crate) rank: Rank,
    /// The Removes that still apply after the Move. They applied to the bag node at its old position, and the Move's
    /// author had seen them.
    pub(crate) carried: Vec<EventDot>,
}

/// One bag node. Each list holds only events that no other event of the same kind has seen. Rarely used fields are
/// boxed, because a store has many bag nodes.
#[derive(Clone, Debug)]
pub(crate) struct Node {
    pub(crate) home: HomePath,
    rare: Option<Box<Rare>>,
    pub(crate) origin: Origin,
    pub(crate) cells: Cells,
    inside: Option<triomphe::Arc<Inside>>,
    pub(crate) siblings: Siblings,
    pub(crate) living_children: u32,
    /// Whether one of the bag node's own events keeps it alive, regardless of its children.
    pub(crate) own_life: bool,
    /// Whether all of the bag node's events are deleted, so that further Removes have no effect on it.
    pub(crate) is_spent: bool,
    /// Whether the parent lists this bag node as a share. Shares are hidden from readers.
    pub(crate) is_share: bool,
    pub(crate) shows: Shows,
}

/// The storage slot of a bag node in a list of children. The default is the end of the list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Link(pub(crate) u32);

impl Default for Link {
    fn default() -> Self {
        Self(u32::MAX)
    }
}

/// The neighbours of a bag node in the list of its bag's children.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Siblings {
    pub(crate) previous: Link,
    pub(crate) next: Link,
}

/// The Moves, Renames, Removes and Clears of a bag node. Most bag nodes have none.
#[derive(Clone, Debug, Default)]
pub(crate) struct Rare {
    /// The position set by the last effective Move. `None`: the bag node is at its original position.
    pub(crate) edge: Option<Box<Edge>>,
    /// The last Rename in the total order, even if that event was deleted, and the label that it set. `None`: the bag
    /// node was never renamed.
    pub(crate) renamed: Option<Box<(Rank, Label)>>,
    pub(crate) renames: Vec<Rank>,
    /// The bag node's order keys in bags other than its original parent bag.
    // Invariant: no list is empty.
    pub(crate) orders: BTreeMap<NodeId, Orders>,
    /// The Removes and Clears of this bag node.
    pub(crate) placed: BTreeSet<EventDot>,
    /// The Removes and Clears that are not redundant. A feed's latest Remove supersedes the feed's earlier Removes, and
    /// likewise for Clears. Each entry has a timestamp, and can delete only events older than that timestamp.
    // Invariant: sorted.
    pub(crate) last_placed: Vec<(Stamp, EventDot)>,
}

impl Rare {
    fn is_empty(&self) -> bool {
        self.edge.is_none()
            && self.renamed.is_none()
            && self.renames.is_empty()
            && self.orders.is_empty()
            && self.placed.is_empty()
    }
}

/// The content of a bag.
#[derive(Clone, Debug, Default)]
pub(crate) struct Inside {
    /// The head of the linked list of the fields that came with the bag, dead or alive. They have a list of their own, so
    /// that linking another child changes none of them.
    pub(crate) first_field: Link,
    /// The head of the linked list of all other children, dead or alive.
    pub(crate) first: Link,
    /// The visible children, in order.
    pub(crate) order: Order,
    /// The children that compete for each label. A label is omitted if its only claimant is the first bag node created
    /// under that label.
    pub(crate) labels: BTreeMap<Label, Claims>,
    /// The bag node's scalar, if it is hidden because the node also has children.
    pub(crate) hidden: Option<Value>,
    /// Whether the bag node's list of scalars hid the children at the last `look`.
    pub(crate) is_shadowing: bool,
    /// The living children that were shares at the last `look`. `None`: there were none.
    pub(crate) shares: Option<Arc<BTreeMap<NodeId, ShareLabel>>>,
}

impl Inside {
    pub(crate) fn is_childless(&self) -> bool {
        [self.first_field, self.first] == [Link::default(); 2]
    }
}

/// The visible state of a bag node at the last `look`; the rest of its view is derived from its events.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Shows {
    pub(crate) is_shown: bool,
    pub(crate) is_displaced: bool,
    pub(crate) has_children: bool,
    /// Selects the effective order key: a 1-based index into the node's keys for its current parent bag. 0 if no key
    /// applies.
    pub(crate) place: u32,
}

/// A selection of the Removes and Clears of a bag node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Placed {
    All,
    /// Only the Removes and Clears that may delete events with this timestamp or a greater one. A Remove has seen only
    /// events with earlier timestamps.
    Above(Stamp),
}

static NOTHING_RARE: Rare = Rare {
    edge: None,
    renamed: None,
    renames: Vec::new(),
    orders: BTreeMap::new(),
    placed: BTreeSet::new(),
    last_placed: Vec::new(),
};

impl Node {
    pub(crate) fn new(home: HomePath) -> Self {
        Self {
            home,
            rare: None,
            origin: Origin::Empty,
            cells: Cells::default(),
            inside: None,
            siblings: Siblings::default(),
            living_children: 0,
            own_life: false,
            is_spent: true,
            is_share: false,
            shows: Shows::default(),
        }
    }

    pub(crate) fn rare(&self) -> &Rare {
        self.rare.as_deref().unwrap_or(&NOTHING_RARE)
    }

    pub(crate) fn rare_mut(&mut self) -> &mut Rare {
        self.rare.get_or_insert_default()
    }

    pub(crate) fn inside(&self) -> Option<&Inside> {
        self.inside.as_deref()
    }

    pub(crate) fn inside_mut(&mut self) -> &mut Inside {
        triomphe::Arc::make_mut(self.inside.get_or_insert_default())
    }

    /// A copy to serialize. The content of a bag may be large, and is not serialized.
    pub(crate) fn without_inside(&self) -> Self {
        Self {
            rare: self.rare.clone(),
            origin: self.origin.clone(),
            cells: self.cells.clone(),
            ..Self::new(self.home.clone())
        }
    }

    /// Returns the parent bag, or `None` for the tree's root.
    pub(crate) fn parent(&self) -> Option<NodeId> {
        match &self.rare().edge {
            Some(edge) => Some(edge.parent),
            None => self.home_parent(),
        }
    }

    pub(crate) fn home_parent(&self) -> Option<NodeId> {
        self.home.home().map(|(parent, _)| parent.id())
    }

    /// The selected Removes and Clears of this bag node.
    pub(crate) fn placed_by(&self, placed: Placed) -> impl Iterator<Item = &EventDot> {
        let rare = self.rare();
        let (all, last) = match placed {
            Placed::All => (Some(&rare.placed), &[][..]),
            Placed::Above(stamp) => {
                let below = rare
                    .last_placed
                    .partition_point(|(placed_at, _)| *placed_at <= stamp);
                (None, rare.last_placed.get(below..).unwrap_or_default())
            }
        };
        let last = last.iter().map(|(_, dot)| dot);
        all.into_iter().flatten().chain(last)
    }

    /// Returns all events of this bag node except Removes and Clears. Each Write is paired with its cell.
    pub(crate) fn events(&self) -> impl Iterator<Item = (Option<&Cell>, &Rank)> {
        let others = self.origin.assertions().iter().chain(&self.rare().renames);
        let others = others.chain(self.origin.orders().iter().map(|given| &given.rank));
        let others = others.chain(self.orders_elsewhere());
        let writes = self.cells.iter().flat_map(|(cell, writes)| {
            let ranks = writes.iter().map(|(rank, _)| rank);
            ranks.map(move |rank| (Some(cell), rank))
        });
        others.map(|rank| (None, rank)).chain(writes)
    }

    /// Whether an event is a Create of the bag node or directly follows one in its feed, as the Write of its first value
    /// does.
    pub(crate) fn is_created_with(&self, event: &Rank) -> bool {
        let event = event.dot();
        let mut creates = self.origin.assertions().iter().map(Rank::dot);
        creates.any(|create| {
            create.feed == event.feed && (create.seq..=create.seq + 1).contains(&event.seq)
        })
    }

    /// Whether there was ever a Move of this bag node, with or without effect.
    pub(crate) fn was_moved(&self) -> bool {
        self.rare().edge.is_some() || !self.rare().orders.is_empty()
    }

    pub(crate) fn is_alive(&self) -> bool {
        self.own_life || self.living_children > 0
    }

    /// Returns the bag node's own label, even if a sibling has won that label. Returns `None` for the tree's root.
    pub(crate) fn label(&self) -> Option<Label> {
        if let Some(renamed) = &self.rare().renamed {
            return Some(renamed.1.clone());
        }
        first_label(&self.home)
    }

    /// Whether the bag node still has its original parent and label, and was the first node created under that label.
    pub(crate) fn keeps_slot(&self) -> bool {
        let is_first = matches!(
            self.home.home(),
            Some((_, HomeStep::Labelled { incarnation: 0, .. }))
        );
        is_first && self.rare().renamed.is_none() && self.parent() == self.home_parent()
    }

    /// Whether the bag node has a Move, a Rename, a Remove or a Clear.
    pub(crate) fn has_rare_events(&self) -> bool {
        !self.rare().is_empty()
    }

    pub(crate) fn has_attributes(&self) -> bool {
        self.cells.attributes().next().is_some()
    }

    /// Whether the bag node has only one Create and one Write for each cell, and no contested label, hidden scalar or share.
    pub(crate) fn is_plain(&self) -> bool {
        matches!(self.origin, Origin::Created(_))
            && !self.has_rare_events()
            && self.cells.iter().all(|(_, writes)| writes.len() == 1)
            && self.inside().is_none_or(|inside| {
                inside.labels.is_empty()
                    && inside.hidden.is_none()
                    && inside.shares.is_none()
                    && !inside.is_shadowing
            })
    }

    /// Whether the bag node has no state of its own that matters, ignoring its descendants.
    pub(crate) fn is_blank(&self) -> bool {
        !self.has_rare_events()
            && self.origin.assertions().is_empty()
            && self.origin.orders().is_empty()
            && self.cells.is_empty()
    }
}

// This encoding is part of checkpoints, so it must be identical in all versions.
impl Serialize for Node {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let rare = self.rare();
        let rare = (&rare.edge, &rare.renamed, &rare.renames, &rare.placed);
        let orders = self.orders_by_bag();
        (
            &self.home,
            rare,
            self.origin.assertions(),
            orders,
            &self.cells,
        )
            .serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Node {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (home, (edge, renamed, renames, placed), assertions, orders, cells) =
            Deserialize::deserialize(deserializer)?;
        let mut rare = Rare {
            edge,
            renamed,
            renames,
            orders,
            placed,
            last_placed: Vec::new(),
        };
        rare.orders.retain(|_, orders| !orders.is_empty());
        let blank = Self::new(home);
        let home_orders = blank.home_parent().and_then(|bag| rare.orders.remove(&bag));
        Ok(Self {
            rare: (!rare.is_empty()).then(|| Box::new(rare)),
            origin: Origin::new(assertions, home_orders.unwrap_or_default()),
            cells,
            ..blank
        })
    }
}

/// Returns the label with which a bag node was created. Returns `None` for the tree's root.
pub(crate) fn first_label(home: &HomePath) -> Option<Label> {
    match home.home()?.1 {
        HomeStep::Labelled { label, .. } => Some(label.clone()),
        // The bag node was created without a label, so its random bytes serve as the label.
        HomeStep::Anonymous(random) => {
            Label::new(&format!("{:032x}", u128::from_be_bytes(*random))).ok()
        }
    }
}
