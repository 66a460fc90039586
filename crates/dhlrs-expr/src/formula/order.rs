//! Sort order. A leading `-` makes a key descending.

use std::cmp::Ordering;
use std::slice;

use dhlrs_bag::Value;

use crate::syntax::{SyntaxNode, SyntaxTree};
use crate::value::ranks_order;

/// A total order of the results of a formula. Null is the least value, and 1 equals 1.0.
#[doc(hidden)]
#[derive(Clone, Debug, Default)]
pub struct SortOrder {
    /// For each key, whether it is descending.
    downwards: Vec<bool>,
}

impl SortOrder {
    /// Takes the leading `-` off each key.
    pub(super) fn split(keys: Vec<SyntaxNode>) -> (Self, Vec<SyntaxNode>) {
        let split = |key: SyntaxNode| match key.tree {
            SyntaxTree::Negative(inner) => (true, *inner),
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

    /// Compares two results of [`Formula::evaluate`](super::Formula::evaluate).
    #[must_use]
    pub fn compare(&self, a: &[Value], b: &[Value]) -> Ordering {
        let keys = a.iter().zip(b).zip(&self.downwards);
        let mut orders = keys.map(|((a, b), is_downwards)| {
            let order = ranks_order(slice::from_ref(a), slice::from_ref(b));
            if *is_downwards {
                order.reverse()
            } else {
                order
            }
        });
        orders
            .find(|order| order.is_ne())
            .unwrap_or(Ordering::Equal)
    }
}
