//! A page that holds the fields of one record as labels and values. Their bag nodes are derived from the Record event on
//! demand, until an event changes one of them.

use std::sync::Arc;

use dhlrs_bag::{Label, NodeId, Value};
use dhlrs_feed::{Cell, HomePath, OrderKey, RecordField};

use crate::log::rank::Rank;
use crate::tree::node::{Inside, Link, Node, Shows, Siblings};
use crate::tree::order_keys::Given;
use crate::tree::origin::Origin;
use crate::tree::packed_page::PAGE;
use crate::tree::shares::possible_holder;

/// The number of shapes that are remembered for later records.
const SHAPES_MAX: usize = 16;

/// The positions and labels of a page's fields. Records of one type share them.
type Shape = Arc<[(u16, Label)]>;

/// Up to [`PAGE`] fields of one Record event.
#[derive(Debug, PartialEq)]
pub(crate) struct FieldPage {
    pub(crate) record: HomePath,
    pub(crate) rank: Rank,
    pub(crate) shape: Shape,
    pub(crate) values: Box<[Value]>,
    /// The field before the first, and the field after the last.
    pub(crate) around: Siblings,
}

/// The derived state that all fields of a page have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stage {
    /// No `settle` has found the fields alive.
    Dead,
    /// No `look` has found the fields visible.
    Alive,
    Shown,
}

/// The recently used shapes, the latest last.
#[derive(Clone, Debug, Default)]
pub(crate) struct Shapes(Vec<Shape>);

impl FieldPage {
    /// Returns the label and the value in a slot of this page.
    pub(crate) fn field(&self, slot: u32) -> Option<(&Label, &Value)> {
        let place = slot as usize % PAGE;
        Some((&self.shape.get(place)?.1, self.values.get(place)?))
    }

    pub(crate) fn id(&self, slot: u32) -> Option<NodeId> {
        Some(self.record.child_id(self.field(slot)?.0))
    }

    /// Returns the bag node that the Create and the Write of a field leave.
    pub(crate) fn node(&self, slot: u32, stage: Stage) -> Option<Node> {
        let place = slot as usize % PAGE;
        let (position, label) = self.shape.get(place)?;
        let mut node = Node::new(self.record.child(label.clone(), 0).ok()?);
        node.origin = Origin::Created(Given {
            rank: self.rank,
            key: OrderKey::of_position(*position),
        });
        let write = (self.rank, self.values.get(place)?.clone());
        node.cells.open(&Cell::Scalar).push(write);
        node.siblings = self.around;
        if place > 0 {
            node.siblings.previous = Link(slot - 1);
        }
        if place + 1 < self.shape.len() {
            node.siblings.next = Link(slot + 1);
        }
        (node.own_life, node.is_spent) = (stage != Stage::Dead, stage == Stage::Dead);
        if stage == Stage::Shown {
            node.shows = SHOWN;
        }
        Some(node)
    }
}

const SHOWN: Shows = Shows {
    is_shown: true,
    is_displaced: false,
    has_children: false,
    place: 1,
};

impl Node {
    /// If the bag node is a visible field as its Record event has left it, returns that event and the field.
    pub(crate) fn as_field(&self) -> Option<(Rank, RecordField)> {
        let (Origin::Created(created), [(rank, value)]) =
            (&self.origin, self.cells.get(&Cell::Scalar))
        else {
            return None;
        };
        let is_field = created.rank == *rank
            && self.shows == SHOWN
            && self.inside().is_none_or(Inside::is_childless)
            && !self.has_rare_events()
            && !self.has_attributes()
            && possible_holder(&self.home).is_none();
        if !is_field {
            return None;
        }
        let field = RecordField {
            position: created.key.position()?,
            label: self.label()?,
            value: value.clone(),
        };
        Some((*rank, field))
    }
}

impl Shapes {
    pub(crate) fn of(&mut self, fields: &[RecordField]) -> Shape {
        let is_equal = |shape: &Shape| {
            let known = shape.iter().map(|(position, label)| (*position, label));
            shape.len() == fields.len()
                && known.eq(fields.iter().map(|field| (field.position, &field.label)))
        };
        let shape = match self.0.iter().rposition(is_equal) {
            Some(at) => self.0.remove(at),
            None => (fields.iter())
                .map(|field| (field.position, field.label.clone()))
                .collect(),
        };
        if self.0.len() == SHAPES_MAX {
            self.0.remove(0);
        }
        self.0.push(shape.clone());
        shape
    }
}
