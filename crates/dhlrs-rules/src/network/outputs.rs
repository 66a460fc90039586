//! Routes a node's output tuples. A filter that compares a field with a constant receives only the facts that may pass
//! the comparison.

use std::hash::{BuildHasher, Hasher};

use dhlrs_bag::Value;
use dhlrs_expr::{Comparison, Expression, equal, hash_value};
use foldhash::quality::FixedState;
use hashbrown::HashTable;

use super::{
    node::{NodeId, Side},
    table::{Slot, Table},
};

#[derive(Debug, Default)]
pub(crate) struct Outputs {
    pub(crate) all: Vec<(NodeId, Side)>,
    constants: HashTable<Constant>,
    /// The fields that filters compare with constants. Each entry is a field's index and the count of constants for
    /// that field.
    fields: Vec<(u32, u32)>,
}

#[derive(Debug)]
struct Constant {
    field: u32,
    value: Value,
    targets: Vec<NodeId>,
}

/// If a test compares a field with a constant for equality, returns the field's index and the constant.
pub(crate) fn constant(test: &Expression) -> Option<(u32, &Value)> {
    let Expression::Compare(Comparison::Equal, sides) = test else {
        return None;
    };
    let ((Expression::Field(field), Expression::Value(value))
    | (Expression::Value(value), Expression::Field(field))) = (&sides[0], &sides[1])
    else {
        return None;
    };
    // `== null` is a null check, not an equality test.
    (!value.is_null()).then_some((field.index, value))
}

fn hash(field: u32, value: &Value) -> u64 {
    let mut state = FixedState::with_seed(0).build_hasher();
    state.write_u32(field);
    hash_value(value, &mut state);
    state.finish()
}

impl Outputs {
    pub(crate) fn add_constant(&mut self, field: u32, value: &Value, target: NodeId) {
        let is_same = |other: &Constant| other.field == field && equal(&other.value, value);
        if let Some(known) = self.constants.find_mut(hash(field, value), is_same) {
            known.targets.push(target);
            return;
        }
        let constant = Constant {
            field,
            value: value.clone(),
            targets: vec![target],
        };
        self.constants
            .insert_unique(hash(field, value), constant, |other| {
                hash(other.field, &other.value)
            });
        match self.fields.iter_mut().find(|(known, _)| *known == field) {
            Some((_, count)) => *count += 1,
            None => self.fields.push((field, 1)),
        }
    }

    pub(crate) fn remove_constant(&mut self, field: u32, value: &Value, target: NodeId) {
        let is_same = |other: &Constant| other.field == field && equal(&other.value, value);
        let Ok(mut entry) = self.constants.find_entry(hash(field, value), is_same) else {
            return;
        };
        let targets = &mut entry.get_mut().targets;
        targets.retain(|other| *other != target);
        if !targets.is_empty() {
            return;
        }
        entry.remove();
        if let Some(at) = self.fields.iter().position(|(known, _)| *known == field) {
            self.fields[at].1 -= 1;
            if self.fields[at].1 == 0 {
                self.fields.remove(at);
            }
        }
    }

    /// Pairs each fact with the constant-equality tests that the fact passes.
    pub(crate) fn by_constant<'a>(
        &'a self,
        table: &'a Table,
        slots: &'a [Slot],
    ) -> impl Iterator<Item = (Slot, NodeId)> + 'a {
        let slots = slots.iter().filter(|_| !self.fields.is_empty());
        slots.flat_map(move |slot| {
            let found = self.fields.iter().filter_map(|(field, _)| {
                let value = table.value(*slot, *field);
                let is_same =
                    |other: &Constant| other.field == *field && equal(&other.value, value);
                self.constants.find(hash(*field, value), is_same)
            });
            found
                .flat_map(|constant| &constant.targets)
                .map(|target| (*slot, *target))
        })
    }

    pub(crate) fn targets(&self) -> Vec<NodeId> {
        let all = self.all.iter().map(|(target, _)| *target);
        all.chain(
            self.constants
                .iter()
                .flat_map(|constant| constant.targets.iter().copied()),
        )
        .collect()
    }
}
