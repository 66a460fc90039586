//! The candidates of `in`, `or`, `starts_with` and `$label ==`: several ranges of indexes, and single records.
//!
//! A union stands in for a scan, and must give the notes on its own tests. So it is used only if the indexes prove that they have
//! no type mismatch, and it yields its records in the order of a scan.
//!
//! Testing only the two ends of each index would miss a mismatch behind an `or`. In index order, a search would have to test
//! every candidate before it knew its first page.

use dhlrs_bag::{BagNode, marks};
use dhlrs_expr::{Conditions, FieldTest};

use crate::index::Index;
use crate::index::entries::Span;
use crate::records::Records;

/// The cost of finding a candidate and its position, as the number of alternatives that a scan tests in that time.
const ORDERING_ALTERNATIVES: usize = 32;

/// A superset of the records that satisfy some conditions. Its parts may overlap.
#[derive(Default)]
pub(crate) struct Union<'a> {
    spans: Vec<(&'a Index, Span)>,
    labelled: Vec<BagNode<'a>>,
    /// The estimated number of candidates.
    pub(crate) size: usize,
    /// The number of alternatives, including those without candidates.
    alternatives: usize,
}

/// The ways to find candidates.
pub(crate) struct Lookups<'a> {
    pub(crate) indexes: &'a [Index],
    /// `None`: a label does not identify a record.
    pub(crate) records: Option<&'a Records<'a>>,
}

impl<'a> Lookups<'a> {
    /// Returns the smallest union that contains all matches. `None`: any record may match.
    pub(crate) fn union(&self, conditions: &Conditions) -> Option<Union<'a>> {
        let labelled = conditions
            .tests
            .iter()
            .filter_map(|test| self.by_label(test));
        let indexed = self.indexes.iter().filter_map(|index| {
            let span = index.span_of(&conditions.tests)?;
            Some(Union {
                size: index.entries.estimate(&span),
                spans: Vec::from_iter((!span.is_empty()).then_some((index, span))),
                alternatives: 1,
                ..Union::default()
            })
        });
        let chosen = conditions.choices.iter().filter_map(|own| self.any_of(own));
        labelled
            .chain(indexed)
            .chain(chosen)
            .min_by_key(|union| union.size)
    }

    fn by_label(&self, test: &FieldTest) -> Option<Union<'a>> {
        let records = self.records.filter(|_| test.is_label_lookup())?;
        let record = test.constant[0]
            .as_text()
            .and_then(|label| records.child(label));
        Some(Union {
            size: record.iter().len(),
            labelled: Vec::from_iter(record),
            alternatives: 1,
            ..Union::default()
        })
    }

    fn any_of(&self, alternatives: &[Conditions]) -> Option<Union<'a>> {
        let mut all = Union::default();
        for alternative in alternatives {
            let own = self.union(alternative)?;
            all.spans.extend(own.spans);
            all.labelled.extend(own.labelled);
            all.size = all.size.saturating_add(own.size);
            all.alternatives += own.alternatives;
        }
        Some(all)
    }
}

impl<'a> Union<'a> {
    /// Returns the size up to which the union is cheaper than a scan. Both test each alternative on each visit.
    pub(crate) const fn size_max(&self, records: usize) -> usize {
        records - records * ORDERING_ALTERNATIVES / (ORDERING_ALTERNATIVES + 1 + self.alternatives)
    }

    /// Returns the part of a span that the union covers. All its spans must belong to the index of that span.
    pub(crate) fn narrow(&self, span: &Span) -> Span {
        let spans = || self.spans.iter().map(|(_, own)| own);
        let start = spans().map(|own| own.start).min().unwrap_or(span.end);
        let start = start.clamp(span.start, span.end);
        let end = spans().map(|own| own.end).max().unwrap_or(start);
        start..end.clamp(start, span.end)
    }

    /// Returns each candidate once, with its position, in tree order.
    pub(crate) fn records(&self, records: &Records<'a>) -> Vec<(usize, BagNode<'a>)> {
        let spans = self.spans.iter();
        let entries = spans.flat_map(|(index, span)| index.entries.iter(span));
        let indexed = entries.filter_map(|entry| records.child(&entry.label));
        let all = indexed.chain(self.labelled.iter().copied());
        let mut placed = Vec::from_iter(all.map(|own| (marks::index_of(own) as usize, own)));
        placed.sort_unstable_by_key(|(place, _)| *place);
        placed.dedup_by_key(|(place, _)| *place);
        placed
    }
}
