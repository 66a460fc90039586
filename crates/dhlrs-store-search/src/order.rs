//! Selects the first records in sort order. Ties are ordered by path, so that a cursor works even if its record is
//! gone.

use std::cmp::Ordering;

use dhlrs_bag::marks::label_order;
use dhlrs_bag::{BagNode, Value};
use dhlrs_expr::SortOrder;
use dhlrs_path::{Path, Step};

use crate::cursor::Cursor;

/// The number of leading bytes of a string that a sort compares. The limit keeps one long string from failing a query.
const SORT_TEXT_BYTES_MAX: usize = 500;

/// A record and its sort values.
pub(crate) type Ranked<'a> = (BagNode<'a>, Vec<Value>);

/// Keeps the first `wanted` records in sort order, using `O(wanted)` memory.
pub(crate) struct Leaders<'a> {
    wanted: usize,
    keys: SortOrder,
    is_descending: bool,
    cursor: Option<Cursor>,
    kept: Vec<Ranked<'a>>,
    /// Whether the first `wanted` records of `kept` are sorted.
    is_trimmed: bool,
}

impl<'a> Leaders<'a> {
    pub(crate) const fn new(
        wanted: usize,
        keys: SortOrder,
        is_descending: bool,
        cursor: Option<Cursor>,
    ) -> Self {
        Self {
            wanted,
            keys,
            is_descending,
            cursor,
            kept: Vec::new(),
            is_trimmed: false,
        }
    }

    pub(crate) fn offer(&mut self, record: BagNode<'a>, values: &[Value]) {
        let later = if self.is_descending {
            Ordering::Less
        } else {
            Ordering::Greater
        };
        if self.is_trimmed
            && order(&self.keys, record, values, &self.kept[self.wanted - 1]) == later
        {
            return;
        }
        let is_new = |cursor: &Cursor| {
            let order = self
                .keys
                .compare(values, &cursor.values)
                .then_with(|| path_order(&record.path(), &cursor.path()));
            order == later || order.is_eq() && cursor.is_included
        };
        if self.cursor.as_ref().is_none_or(is_new) {
            self.kept.push((record, values.to_vec()));
        }
        if self.kept.len() >= 2 * self.wanted {
            self.trim();
        }
    }

    pub(crate) const fn is_full(&self) -> bool {
        self.kept.len() >= self.wanted
    }

    pub(crate) fn finish(mut self) -> Vec<Ranked<'a>> {
        self.trim();
        self.kept
    }

    fn trim(&mut self) {
        self.kept.sort_by(|a, b| {
            if self.is_descending {
                order(&self.keys, b.0, &b.1, a)
            } else {
                order(&self.keys, a.0, &a.1, b)
            }
        });
        self.kept.truncate(self.wanted);
        self.is_trimmed = true;
    }
}

fn order<'a>(
    keys: &SortOrder,
    record: BagNode<'a>,
    values: &[Value],
    (other, other_values): &Ranked<'a>,
) -> Ordering {
    keys.compare(values, other_values)
        .then_with(|| match record.parent() == other.parent() {
            true => label_order(record.label(), other.label()),
            false => path_order(&record.path(), &other.path()),
        })
}

pub(crate) fn path_order(a: &Path<'_>, b: &Path<'_>) -> Ordering {
    let mut orders = a.steps().zip(b.steps()).map(|steps| {
        let [a, b] = [&steps.0, &steps.1].map(label_of);
        label_order(&a, &b)
    });
    orders
        .find(|order| order.is_ne())
        .unwrap_or_else(|| a.depth().cmp(&b.depth()))
}

pub(crate) fn label_of(step: &Step<'_>) -> String {
    match step {
        Step::Label(label) => label.to_string(),
        Step::Displaced { label, hex } => format!("{label}~{hex}"),
        other => other.to_string(),
    }
}

/// Shortens a string to the part that a sort compares. A character on the limit stays, or its string would sort too early.
pub(crate) fn cut_text(value: &mut Value) {
    if let Some(text) = value
        .as_text()
        .filter(|text| text.len() > SORT_TEXT_BYTES_MAX)
    {
        *value = text[..text.ceil_char_boundary(SORT_TEXT_BYTES_MAX)].into();
    }
}

/// Whether the value is a string that is long enough to be the result of truncation.
pub(crate) fn is_near_cut(value: &Value) -> bool {
    value
        .as_text()
        .is_some_and(|text| text.len() + size_of::<char>() > SORT_TEXT_BYTES_MAX)
}
