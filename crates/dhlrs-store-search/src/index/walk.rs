//! Walks an index in sort order, for a sort whose first key is the indexed field.

use dhlrs_bag::marks::label_order;
use dhlrs_expr::{SortOrder, value_order};

use crate::cursor::Cursor;
use crate::index::entries::{Entries, Entry, Span};

/// Yields groups of entries with equal values, from the cursor on. Within a group, entries are ordered by label.
pub(crate) struct SortedWalk<'a> {
    entries: &'a Entries,
    /// The remaining entries.
    span: Span,
    /// Whether the span is traversed from its greatest value down.
    is_falling: bool,
    is_descending: bool,
    /// The label of the cursor, and the range of entries with the cursor's value. `None`: no label decides where the
    /// walk continues.
    resumed: Option<(String, Span)>,
}

impl<'a> SortedWalk<'a> {
    pub(crate) fn new(
        entries: &'a Entries,
        span: Span,
        order: &SortOrder,
        is_descending: bool,
        cursor: Option<&Cursor>,
    ) -> Self {
        let mut walk = Self {
            entries,
            span,
            is_falling: order.begins_downwards() != is_descending,
            is_descending,
            resumed: None,
        };
        if let Some(cursor) = cursor {
            walk.skip_to(order, cursor);
        }
        walk
    }

    fn skip_to(&mut self, order: &SortOrder, cursor: &Cursor) {
        let Some(last) = cursor.values.first() else {
            return;
        };
        let run = self
            .entries
            .narrow(&self.span, |value| value_order(value, last));
        if self.is_falling {
            self.span.end = run.end;
        } else {
            self.span.start = run.start;
        }
        if order.has_one_key() && !run.is_empty() && !(self.is_descending && cursor.is_included) {
            self.resumed = cursor.label().map(|label| (label, run));
        }
    }
}

impl<'a> Iterator for SortedWalk<'a> {
    type Item = Box<dyn Iterator<Item = &'a Entry> + 'a>;

    fn next(&mut self) -> Option<Self::Item> {
        let entries = self.entries;
        let span = Some(&mut self.span).filter(|span| !Span::is_empty(span))?;
        let mut run = span.clone();
        if self.is_falling {
            let last = &entries.iter(span).next_back()?.value;
            run.start = entries.partition(span, |entry| value_order(&entry.value, last).is_lt());
            span.end = run.start;
        } else {
            let first = &entries.iter(span).next()?.value;
            run.end = entries.partition(span, |entry| value_order(&entry.value, first).is_le());
            span.start = run.end;
        }
        if let Some((label, _)) = self.resumed.take_if(|(_, resumed)| *resumed == run) {
            let cut = entries.partition(&run, |entry| label_order(&entry.label, &label).is_lt());
            match self.is_descending {
                true => run.end = cut,
                false => run.start = cut,
            }
        }
        Some(match self.is_descending {
            true => Box::new(entries.iter(&run).rev()),
            false => Box::new(entries.iter(&run)),
        })
    }
}
