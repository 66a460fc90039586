//! Sort order. A leading `-` makes a key descending.

use std::cmp::Ordering;
use std::slice;

use dhlrs_bag::Value;

use crate::FieldKind;
use crate::syntax::{Node, Tree};
use crate::value::{negative, ranks_order};

/// A total order of the results of a formula. Null sorts first in both directions, and 1 equals 1.0.
#[doc(hidden)]
#[derive(Clone, Debug, Default)]
pub struct SortOrder {
    /// For each key, whether it is descending.
    downwards: Vec<bool>,
}

impl SortOrder {
    /// Takes the leading `-` off each key.
    pub(super) fn split(keys: Vec<Node>) -> (Self, Vec<Node>) {
        let split = |key: Node| match key.tree {
            Tree::Negative(inner) => (true, *inner),
            _ => (false, key),
        };
        let (downwards, keys) = keys.into_iter().map(split).unzip();
        (Self { downwards }, keys)
    }

    #[must_use]
    pub const fn has_one_key(&self) -> bool {
        self.downwards.len() == 1
    }

    #[must_use]
    pub fn begins_downwards(&self) -> bool {
        self.downwards.first() == Some(&true)
    }

    /// Negates the numbers of descending keys, because the cursors of all releases store them
    /// negated.
    pub fn negate_numbers(&self, values: &mut [Value]) {
        for (value, is_downwards) in values.iter_mut().zip(&self.downwards) {
            if *is_downwards && FieldKind::Number.has(value) {
                // `i64::MIN` is the only number whose negation does not fit its type.
                *value = negative(value).unwrap_or(Value::Float(-(i64::MIN as f64)));
            }
        }
    }

    /// Compares two results of [`Formula::evaluate`](super::Formula::evaluate).
    #[must_use]
    pub fn compare(&self, a: &[Value], b: &[Value]) -> Ordering {
        let keys = a.iter().zip(b).zip(&self.downwards);
        let mut orders = keys.map(|((a, b), is_downwards)| {
            let order = ranks_order(slice::from_ref(a), slice::from_ref(b));
            let are_negated = FieldKind::Number.has(a) && FieldKind::Number.has(b);
            match *is_downwards && !are_negated && !a.is_null() && !b.is_null() {
                true => order.reverse(),
                false => order,
            }
        });
        orders
            .find(|order| order.is_ne())
            .unwrap_or(Ordering::Equal)
    }
}
