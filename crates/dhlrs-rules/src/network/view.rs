//! Expressions over the rows of tables.

use std::{
    cell::Cell,
    hash::{BuildHasher, Hasher},
};

use dhlrs_bag::{Timestamp, Value};
use dhlrs_expr::{Expression, Field, MismatchKind, Scope, hash_value};
use foldhash::quality::FixedState;

use super::{
    node::JoinKey,
    table::{Slot, Table},
};
use crate::{Functions, type_mismatch::Faults};

/// The data that expressions can read in addition to their match.
#[derive(Clone, Copy)]
pub(crate) struct View<'a> {
    pub(crate) tables: &'a [Table],
    pub(crate) functions: &'a Functions,
    pub(crate) now: Timestamp,
    pub(crate) faults: &'a Faults,
    /// Counts the pairs of a match and a fact that a node has compared in this step.
    pub(crate) pairs: &'a Cell<u64>,
}

/// A match, or a part of one.
#[derive(Clone, Copy)]
pub(crate) struct Tuple<'a> {
    pub(crate) view: &'a View<'a>,
    pub(crate) slots: &'a [Slot],
    /// A candidate fact for the next position of the match.
    pub(crate) last: Slot,
}

impl<'a> View<'a> {
    pub(crate) fn tuple(&'a self, slots: &'a [Slot]) -> Tuple<'a> {
        let last = Slot::MAX;
        Tuple {
            view: self,
            slots,
            last,
        }
    }

    /// Hashes join values. Returns `None` if any value is Null, because Null equals nothing.
    pub(crate) fn join_hash<'k>(
        &self,
        keys: impl Iterator<Item = &'k JoinKey>,
        slots: &[Slot],
    ) -> Option<u32> {
        let mut state = FixedState::with_seed(0).build_hasher();
        let tuple = self.tuple(slots);
        for key in keys {
            let mut is_null = false;
            tuple.read_key(key, |value| {
                is_null = value.is_null();
                hash_value(value, &mut state);
            });
            if is_null {
                return None;
            }
        }
        Some(state.finish() as u32)
    }
}

impl Tuple<'_> {
    /// Passes the value of an expression to `see`, without copying it if it is a field.
    pub(crate) fn read<T>(&self, expression: &Expression, see: impl FnOnce(&Value) -> T) -> T {
        match expression {
            Expression::Field(field) => see(self.field(*field)),
            _ => see(&expression.value(self)),
        }
    }

    pub(crate) fn read_key<T>(&self, key: &JoinKey, see: impl FnOnce(&Value) -> T) -> T {
        match key {
            JoinKey::Value(expression) => self.read(expression, see),
            JoinKey::Match(parts) => see(&parts.key(self, &mut Vec::new()).to_string().into()),
        }
    }

    pub(crate) fn passes(&self, tests: &[Expression]) -> bool {
        tests.iter().all(|test| test.is_true(self))
    }
}

impl Scope for Tuple<'_> {
    #[inline]
    fn field(&self, field: Field) -> &Value {
        let slot = self.slots.get(field.place as usize).unwrap_or(&self.last);
        self.view.tables[field.table as usize].value(*slot, field.index)
    }

    fn now(&self) -> Timestamp {
        self.view.now
    }

    fn functions(&self) -> &Functions {
        self.view.functions
    }

    fn reads_numeric_texts(&self) -> bool {
        true
    }

    fn fault(&self) {
        let nulls = &self.view.faults.nulls;
        nulls.set(nulls.get() + 1);
    }

    #[cold]
    fn type_mismatch(&self, source: &Expression, value: &Value, problem: MismatchKind) {
        let Expression::Field(field) = source else {
            return self.view.faults.note(None, "", value, problem);
        };
        let slot = self.slots.get(field.place as usize).unwrap_or(&self.last);
        let id = self.view.tables[field.table as usize].id(*slot);
        let field = Some((field.table, field.index));
        self.view.faults.note(field, id, value, problem);
    }
}
