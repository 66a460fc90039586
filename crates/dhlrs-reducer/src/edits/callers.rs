//! The rules for the writes of a person or a program, which reads the answer. Forwards, rules and consumed topics have none
//! of them.

use dhlrs_bag::{Content, Edit, NodeId, Op, Value};
use dhlrs_clock::Stamp;
use dhlrs_feed::{Cell, HomePath, TreeOp};

use crate::view::conflicts::differ;
use crate::{Attempt, Logged, Reducer};

/// A `set` of the plain value that its bag node already has.
#[doc(hidden)]
#[derive(Debug)]
pub struct Repetition {
    pub node: NodeId,
    pub value: Value,
    /// The write of the value. `None`: another value is in conflict with it.
    pub last: Option<Logged>,
}

#[doc(hidden)]
impl Attempt<'_> {
    /// Makes policies refuse the values that they would ignore, and keeps lost texts listed.
    #[must_use]
    pub const fn of_caller(mut self, is_of_caller: bool) -> Self {
        self.is_of_caller = is_of_caller;
        self
    }

    /// Returns the markers of lost texts. Each needs a transaction of its own, because it may be as large as a value.
    pub fn take_text_markers(&mut self) -> Vec<TreeOp> {
        std::mem::take(&mut self.noted.text_markers)
    }

    /// Returns the value that an edit with these ops repeats, if the author may write it.
    #[must_use]
    pub fn repetition(&self, edit: &Edit, ops: &[Op]) -> Option<Repetition> {
        let Edit::Set {
            path,
            content: Some(Content::Value(value)),
            ..
        } = edit
        else {
            return None;
        };
        if !ops.is_empty() || path.query().is_some() {
            return None;
        }
        let id = self.bag.stored_node(path)?.id();
        let writes = self.reducer.head.concurrent_writes(id, &Cell::Scalar);
        let (last, _) = writes.last().filter(|(_, own)| own == value)?;
        let is_plain =
            self.reducer.merged.get(id).is_none() && !self.has_policy(&self.bound_path(id));
        let write = self.reducer.scalar_write(id, value.clone())?;
        (is_plain && self.is_granted(&write)).then(|| Repetition {
            node: id,
            value: value.clone(),
            last: (!differ(&writes)).then(|| (*last).into()),
        })
    }

    /// Makes the next edit write the value again.
    pub fn repeat(&mut self, repetition: Repetition) {
        self.confirmed
            .push((repetition.node, Cell::Scalar, repetition.value));
    }

    /// Notes the markers for a write of an existing bag node's value.
    pub(crate) fn mark_lost_texts(&mut self, node: &HomePath) {
        if !self.is_of_caller {
            return;
        }
        let known = self.reducer.head.tree.nodes.find(node);
        let mut ops = known
            .map(|known| self.reducer.text_marker_ops(known, self.confirms))
            .unwrap_or_default();
        ops.retain(|op| self.is_granted(op));
        self.fresh.text_markers.extend(ops);
    }
}

#[doc(hidden)]
impl Reducer {
    /// Returns the Writes that put `value` back, if a write from before `stamp` has replaced it. They keep the texts that
    /// they replace.
    #[must_use]
    pub fn overtaken_writes(&self, id: NodeId, value: &Value, stamp: Stamp) -> Option<Vec<TreeOp>> {
        let shown = self.value(id).filter(|_| self.merged.get(id).is_none())?;
        let (winner, _) = self.head.concurrent_writes(id, &Cell::Scalar).pop()?;
        if shown == value || winner.stamp >= stamp {
            return None;
        }
        let mut ops = self.markers_of_overtaken(self.head.tree.nodes.get(&id)?, value);
        ops.push(self.scalar_write(id, value.clone())?);
        Some(ops)
    }

    fn scalar_write(&self, id: NodeId, value: Value) -> Option<TreeOp> {
        Some(TreeOp::Write {
            node: self.home(id)?.clone(),
            cell: Cell::Scalar,
            value,
        })
    }
}
