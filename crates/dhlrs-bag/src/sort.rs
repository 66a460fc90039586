//! Validation turns a sort into a permutation, so that applying it needs no comparisons.
//!
//! The log has the permutation, so a later change in the order of values cannot change the meaning of an old log.

use std::cmp::Ordering;

use crate::{SortField, SortKey, SortTerm, Tree, Value, arena::SlotRef, slot::View};

static NULL: Value = Value::Null;

impl Tree {
    /// Returns the indexes of `children`, sorted according to `by`. List items that compare equal keep their list
    /// order.
    pub(crate) fn sorted(&self, children: &[u32], by: &SortKey, is_list: bool) -> Vec<u32> {
        let mut order: Vec<u32> = (0..children.len() as u32).collect();
        let at = |place: &u32| children.get(*place as usize).copied().unwrap_or(0);
        if is_list {
            order.sort_by(|a, b| self.compare_items(at(a), at(b)));
        }
        order.sort_by(|a, b| {
            let [a, b] = [a, b].map(|place| self.slot(at(place)));
            let mut terms = by.terms.iter().map(|term| compare(term, a, b));
            terms.find(|order| order.is_ne()).unwrap_or(Ordering::Equal)
        });
        order
    }

    pub(crate) fn stored_list(&self, at: u32) -> Vec<u32> {
        let children = self.list(at, View::Stored);
        children
            .filter(|child| !self.slot(*child).is_overlay())
            .collect()
    }
}

fn compare(term: &SortTerm, a: SlotRef<'_>, b: SlotRef<'_>) -> Ordering {
    let order = match &term.field {
        SortField::Label => compare_text(term, a.label(), b.label()),
        SortField::Value => match (a.stored().scalar(), b.stored().scalar()) {
            (Some(a), Some(b)) => compare_value(term, a, b),
            (a, b) => b.is_some().cmp(&a.is_some()),
        },
        SortField::Attribute(name) => {
            let value = |slot: SlotRef<'_>| slot.attributes().get(name).unwrap_or(&NULL).clone();
            compare_value(term, &value(a), &value(b))
        }
    };
    match term.descending {
        true => order.reverse(),
        false => order,
    }
}

fn compare_value(term: &SortTerm, a: &Value, b: &Value) -> Ordering {
    match (a, b) {
        (Value::Text(a), Value::Text(b)) => compare_text(term, a, b),
        _ => a.sort_cmp(b),
    }
}

fn compare_text(term: &SortTerm, a: &str, b: &str) -> Ordering {
    match term.ignore_case {
        true => {
            let lower = |text: &str| {
                text.chars()
                    .flat_map(char::to_lowercase)
                    .collect::<String>()
            };
            lower(a).cmp(&lower(b))
        }
        false => a.cmp(b),
    }
}
