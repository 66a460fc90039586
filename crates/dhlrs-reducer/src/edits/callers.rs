//! The rules for the writes of a person or a program, which reads the answer. Forwards, rules and consumed topics have none
//! of them.

use dhlrs_bag::{Content, Edit, NodeId, Op, Value};
use dhlrs_feed::{Cell, HomePath, TreeOp};

use crate::view::conflicts::differ;
use crate::view::lost_texts::LostTexts;
use crate::{Attempt, Logged};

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
        let writes = self.view.head.concurrent_writes(id, &Cell::Scalar);
        let (last, _) = writes.last().filter(|(_, own)| own == value)?;
        let is_plain = self.view.merged.get(id).is_none() && !self.has_policy(&self.bound_path(id));
        let write = self.view.scalar_write(id, value.clone())?;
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
        let known = self.view.head.tree.nodes.find(node);
        let texts = LostTexts { view: self.view };
        let ops = known.map(|known| texts.text_marker_ops(known, self.confirms));
        let mut ops = ops.unwrap_or_default();
        ops.retain(|op| self.is_granted(op));
        self.fresh.text_markers.extend(ops);
    }
}
