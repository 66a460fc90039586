//! A bag node of a file, as far as one part contains it.

use dhlrs_bag::document::Document;
use dhlrs_bag::marks::{self, Shape};
use dhlrs_bag::{Label, Row, Text, Value};

#[derive(Clone, Copy)]
pub(super) struct FileNode<'a> {
    pub(super) row: &'a Row,
    /// The descendants in pre-order.
    pub(super) below: &'a [Row],
    /// The part's `starts`, from this bag down. Empty: the bag node begins in this part.
    pub(super) starts: &'a [u64],
    /// The part's `unfinished`, from this bag down. 0: the bag node ends in this part.
    pub(super) unfinished: u16,
}

impl<'a> FileNode<'a> {
    pub(super) const fn whole(row: &'a Row, below: &'a [Row]) -> Self {
        Self {
            row,
            below,
            starts: &[],
            unfinished: 0,
        }
    }

    pub(super) fn children(self) -> impl Iterator<Item = Self> {
        let mut rest = self.below;
        std::iter::from_fn(move || {
            let is_first = rest.len() == self.below.len();
            let (row, later) = rest.split_first()?;
            let inside = later.iter().take_while(|next| next.depth > row.depth);
            let below;
            (below, rest) = later.split_at(inside.count());
            let mut child = Self::whole(row, below);
            if is_first {
                child.starts = self.starts.get(1..).unwrap_or_default();
            }
            if rest.is_empty() && row.value.is_none() {
                child.unfinished = self.unfinished.saturating_sub(1);
            }
            Some(child)
        })
    }

    /// The index of the first child in this part.
    pub(super) fn start(self) -> u64 {
        self.starts.first().copied().unwrap_or(0)
    }

    pub(super) const fn is_continued(self) -> bool {
        !self.starts.is_empty()
    }

    pub(super) const fn is_divided(self) -> bool {
        self.is_continued() || self.unfinished > 0
    }

    /// Whether the bag node is a list that is not one value.
    pub(super) fn is_list(self) -> bool {
        Shape::of(&self.row.attributes) == Some(Shape::List)
    }

    /// Whether the bag node is a `$file` description.
    pub(super) fn is_file(self) -> bool {
        let is_named = |row: &Row| row.label.as_str() == marks::FILE && row.value.is_none();
        self.below.first().is_some_and(is_named)
            && !self.is_continued()
            && self.children().count() == 1
    }

    /// The depth limit of a branch bounds the recursion.
    pub(super) fn document(self) -> Document {
        if let Some(value) = &self.row.value {
            return Document::of_value(value);
        }
        if self.is_list() {
            return Document::List(self.children().map(Self::document).collect());
        }
        let key = |row: &Row| Text::new(marks::key_of(&row.label, &row.attributes));
        let member = |member: Self| (key(member.row), member.document());
        Document::Object(self.children().map(member).collect())
    }
}

/// Returns the label that the field or dotted path `key` gives to a record. `rows` begin with the record's descendants.
#[must_use]
pub fn label_by_key(rows: &[Row], key: &str) -> Option<Label> {
    let top = rows.first()?.depth;
    let mut field = Vec::new();
    let row = rows.iter().take_while(|row| row.depth >= top).find(|row| {
        field.truncate(usize::from(row.depth - top));
        field.push(row.label.as_str());
        field.join(".") == key
    })?;
    label_of_key(row.value.as_ref()?)
}

pub(super) fn label_of_key(value: &Value) -> Option<Label> {
    match value {
        Value::Text(_) | Value::Int(_) => Label::new(&value.to_string()).ok(),
        _ => None,
    }
}
