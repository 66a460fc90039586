//! The nodes of the network, and the deltas that pass between them.

use std::collections::BTreeSet;

use dhlrs_bag::Value;
use dhlrs_expr::Expression;
use hashbrown::HashTable;
use smallvec::SmallVec;
use triomphe::Arc;

use super::key_parts::KeyParts;
use super::{groups::Groups, memory::Memory, outputs::Outputs, rows::Rows, table::Slot};
use crate::{FactType, rules::Take};

pub(crate) type NodeId = u32;

/// The facts (table slots) of a few tuples, stored inline because most steps change only one tuple.
pub(crate) type Slots = SmallVec<Slot, 4>;

/// The operation of a node. Nodes with equal operations are shared.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) enum Op {
    /// A single empty tuple.
    Start,
    /// The input facts of a type, as opposed to derived conclusions.
    Facts(FactType),
    /// The conclusions of a type.
    Rows(FactType),
    /// Tuples that pass all tests.
    Filter {
        input: NodeId,
        tests: Vec<Expression>,
    },
    /// Tuples that pass all time-dependent tests at the current time.
    Timed {
        input: NodeId,
        tests: Vec<Expression>,
    },
    /// Facts indexed by their join values, shared by all nodes that join on the same values. A fact with a Null join
    /// value is omitted, because Null equals nothing.
    Index { input: NodeId, keys: Vec<JoinKey> },
    /// Joins each tuple with every matching fact.
    Join(Pair),
    /// Tuples that have a matching fact if `exists` is true, or no matching fact if it is false.
    Lone { pair: Pair, exists: bool },
    /// Extends each tuple with one row per group of matching facts. If there is no left input, uses a single empty
    /// tuple.
    Group { pair: Pair, grouping: Grouping },
    /// Builds a conclusion row from each tuple, and sends it to a `Rows` node.
    Conclude {
        input: NodeId,
        rows: NodeId,
        values: Vec<Expression>,
    },
    /// The matches of a rule that reacts.
    React { input: NodeId, key: Arc<KeyParts> },
}

/// The grouping fields, and the aggregates over the other fields.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) struct Grouping {
    pub(crate) by: Vec<u32>,
    pub(crate) takes: Vec<Take>,
}

/// Two inputs, and the condition that joins a fact on the right with a tuple on the left.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) struct Pair {
    pub(crate) left: Option<NodeId>,
    /// The right input. This is an [`Op::Index`] node, except when grouping.
    pub(crate) right: NodeId,
    /// The join keys: pairs of a left and a right value that must be equal.
    pub(crate) keys: Vec<(JoinKey, JoinKey)>,
    /// Further tests that involve both inputs.
    pub(crate) tests: Vec<Expression>,
}

/// A value by which a join looks up facts or tuples.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) enum JoinKey {
    Value(Expression),
    /// The key of the match, as a Text.
    Match(Arc<KeyParts>),
}

/// Tuples of one width, stored contiguously.
#[derive(Clone, Debug, Default)]
pub(crate) struct Delta {
    /// Whether all tuples that the node has emitted are retracted. If so, `minus` does not list them.
    pub(crate) clears: bool,
    pub(crate) minus: Slots,
    pub(crate) plus: Slots,
}

#[derive(Debug)]
pub(crate) struct Node {
    pub(crate) op: Arc<Op>,
    /// The number of facts in an output tuple.
    pub(crate) width: usize,
    /// The number of facts in a left input tuple.
    pub(crate) left_width: usize,
    /// The table of the last fact in the node's output tuples.
    pub(crate) table: u32,
    /// The node's strongly connected component. Lower-numbered components are evaluated first. Nodes within a component
    /// depend on each other.
    pub(crate) part: u32,
    /// Whether a tuple may be both added and removed in one step.
    pub(crate) cancels: bool,
    /// Whether all consumers of the node support [`Delta::clears`].
    pub(crate) may_clear: bool,
    /// The node has not run yet.
    pub(crate) is_new: bool,
    pub(crate) outputs: Outputs,
    pub(crate) left: Delta,
    pub(crate) right: Delta,
    /// Rows for a `Rows` node.
    pub(crate) values: Values,
    pub(crate) state: State,
    /// For an `exists` in recursive rules: the tuples that lost a matching fact in this step.
    pub(crate) doubtful: BTreeSet<Vec<Slot>>,
    /// The number of tuples that the node has emitted and not retracted. For a `React` node, the number of its matches.
    pub(crate) held: u64,
    /// The estimated memory of the tuples in `held`, and of the node's groups.
    pub(crate) bytes: u64,
    /// Whether this node, or a node that it depends on, has exceeded a limit.
    pub(crate) is_stopped: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Side {
    Left,
    Right,
}

/// Rows of a type, stored contiguously.
#[derive(Clone, Debug, Default)]
pub(crate) struct Values {
    pub(crate) minus: Vec<Value>,
    pub(crate) plus: Vec<Value>,
}

#[derive(Debug)]
pub(crate) enum State {
    Empty,
    /// Input facts, keyed by id.
    Facts(HashTable<Slot>),
    /// The facts of an [`Op::Index`].
    Index(Box<Memory>),
    /// The tuples on the left of a join, an `exists` or a `not`.
    Left(Box<Memory>),
    Groups(Box<Groups>),
    Rows(Box<Rows>),
}

impl Op {
    /// The input nodes, each with the side that it feeds.
    pub(crate) fn inputs(&self) -> impl Iterator<Item = (NodeId, Side)> {
        let (left, right) = match self {
            Self::Start | Self::Facts(_) | Self::Rows(_) => (None, None),
            Self::Filter { input, .. }
            | Self::Index { input, .. }
            | Self::Timed { input, .. }
            | Self::Conclude { input, .. }
            | Self::React { input, .. } => (Some(*input), None),
            Self::Join(pair) | Self::Lone { pair, .. } | Self::Group { pair, .. } => {
                (pair.left, Some(pair.right))
            }
        };
        let left = left.map(|input| (input, Side::Left));
        left.into_iter()
            .chain(right.map(|input| (input, Side::Right)))
    }
}

impl Op {
    /// Whether a new fact on the right input can end a match. In recursive rules, such facts come from outside the
    /// cycle, and are all known before the cycle is evaluated.
    pub(crate) const fn ends_by_facts(&self) -> bool {
        matches!(self, Self::Lone { exists: false, .. } | Self::Group { .. })
    }
}

impl Delta {
    pub(crate) fn is_empty(&self) -> bool {
        !self.clears && self.minus.is_empty() && self.plus.is_empty()
    }

    pub(crate) fn append(&mut self, other: &Self) {
        if other.clears {
            *self = Self::default();
            self.clears = true;
        }
        self.minus.extend(&other.minus);
        self.plus.extend(&other.plus);
    }

    /// Cancels out tuples that are both added and removed.
    pub(crate) fn cancel(&mut self, width: usize) {
        if self.minus.is_empty() || self.plus.is_empty() {
            return;
        }
        let sorted = |slots: &[Slot]| {
            let mut tuples: Vec<Vec<Slot>> = slots.chunks(width).map(<[Slot]>::to_vec).collect();
            tuples.sort_unstable();
            tuples
        };
        let (mut minus, mut plus) = (sorted(&self.minus), sorted(&self.plus));
        let (mut a, mut b) = (0, 0);
        while a < minus.len() && b < plus.len() {
            match minus[a].cmp(&plus[b]) {
                std::cmp::Ordering::Less => a += 1,
                std::cmp::Ordering::Greater => b += 1,
                std::cmp::Ordering::Equal => {
                    minus[a].clear();
                    plus[b].clear();
                    (a, b) = (a + 1, b + 1);
                }
            }
        }
        self.minus = minus.into_iter().flatten().collect();
        self.plus = plus.into_iter().flatten().collect();
    }
}

impl Values {
    pub(crate) fn is_empty(&self) -> bool {
        self.minus.is_empty() && self.plus.is_empty()
    }
}
