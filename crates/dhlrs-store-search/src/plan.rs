//! Chooses the records that a search visits. Each visited record is tested against the whole filter, so the plan
//! affects only the cost.

use std::ops::Range;
use std::slice;

use dhlrs_bag::{BagNode, Label, marks};
use dhlrs_expr::{Conditions, FieldTest, SortOrder};
use dhlrs_wire::Refusal;

use crate::criteria::Criteria;
use crate::cursor::Cursor;
use crate::index::Index;
use crate::index::entries::Span;
use crate::index::walk::SortedWalk;
use crate::order::{Leaders, Ranked};
use crate::records::Records;
use crate::union::{Lookups, Union};

/// Up to this many candidates are cheap in any order. A larger set is worthwhile only if it contains at most half of
/// the records.
const FEW_CANDIDATES_MAX: usize = 256;

/// Information that lets a search avoid scanning all records that match a pattern. It is valid for one tree only.
#[derive(Debug, Default)]
pub(crate) struct Shortcuts {
    pub(crate) indexes: Vec<Index>,
    /// Whether a label identifies a record.
    pub(crate) finds_labels: bool,
    /// The labels of all matches of a live query, and of some other records. `None`: the matches are not known.
    pub(crate) matches: Option<Vec<Label>>,
}

pub(crate) struct Plan<'a> {
    records: &'a Records<'a>,
    /// The smallest known superset of the matches, and its estimated size. `None`: all records are candidates.
    candidates: Option<(Candidates<'a>, usize)>,
    /// The index on the first key of the sort, and the span of that index that contains all matches.
    sorted: Option<(&'a Index, Span)>,
    /// The index whose range, not a union, would give the candidates.
    sampled: Option<&'a Index>,
    /// Whether the plan gives the notes of a scan: it is one, or uses a union in place of one.
    pub(crate) notes_as_scan: bool,
    is_descending: bool,
}

enum Candidates<'a> {
    Known(&'a [Label]),
    Indexed(&'a Index, Span),
    Union(Union<'a>),
}

impl<'a> Plan<'a> {
    pub(crate) fn new(
        records: &'a Records<'a>,
        shortcuts: &'a Shortcuts,
        conditions: &Conditions,
        sort_field: Option<&str>,
        is_descending: bool,
    ) -> Self {
        let known = shortcuts.matches.as_deref();
        let mut choices =
            Vec::from_iter(known.map(|labels| (Candidates::Known(labels), labels.len())));
        let mut sorted = None;
        for index in &shortcuts.indexes {
            debug_assert_eq!(index.entries.len(), records.len());
            let span = index.span_of(&conditions.tests);
            if sort_field == Some(&index.declared.field) {
                sorted = Some((index, span.clone().unwrap_or_else(|| index.entries.all())));
            }
            if let Some(span) = span {
                let size = index.entries.estimate(&span);
                choices.push((Candidates::Indexed(index, span), size));
            }
        }
        let fewest = choices.into_iter().min_by_key(|(_, size)| *size);
        let candidates =
            fewest.filter(|(_, size)| *size <= FEW_CANDIDATES_MAX.max(records.len() / 2));
        let sampled = match candidates {
            Some((Candidates::Indexed(index, _), _)) => Some(index),
            _ => None,
        };
        let mut plan = Self {
            records,
            notes_as_scan: candidates.is_none() && sorted.is_none(),
            candidates,
            sorted,
            sampled,
            is_descending,
        };
        plan.narrow(shortcuts, conditions);
        plan
    }

    /// Uses unions where they exclude further records.
    fn narrow(&mut self, shortcuts: &'a Shortcuts, conditions: &Conditions) {
        let nested = conditions.nested_tests();
        let tests = || conditions.tests.iter().chain(nested.iter().copied());
        let indexes = &shortcuts.indexes[..];
        let labels = || tests().filter(|test| test.is_label_lookup());
        if conditions.is_truncated || conditions.choices.is_empty() && labels().next().is_none() {
            return;
        }
        let takes_text = |test: &FieldTest| test.accepts_type_of(&"".into());
        // Only a scan tells which records have a type mismatch.
        if !labels().all(takes_text) || !indexes.iter().all(|index| index.fits(tests())) {
            return;
        }
        if let Some((index, span)) = &mut self.sorted {
            let lookups = Lookups {
                indexes: slice::from_ref(*index),
                records: None,
            };
            if let Some(union) = lookups.union(conditions) {
                *span = union.narrow(span);
            }
        }
        let records = shortcuts.finds_labels.then_some(self.records);
        if let Some(union) = (Lookups { indexes, records }).union(conditions)
            && union.size <= FEW_CANDIDATES_MAX.max(union.size_max(self.records.len()))
            && self
                .candidates
                .as_ref()
                .is_none_or(|(_, size)| union.size < *size)
        {
            let size = union.size;
            self.candidates = Some((Candidates::Union(union), size));
        }
    }

    pub(crate) const fn is_scan(&self) -> bool {
        self.candidates.is_none() && self.sorted.is_none()
    }

    /// Returns the first matches among the record positions `places`, in tree order.
    pub(crate) fn first(
        &self,
        criteria: &mut Criteria,
        places: Range<usize>,
        wanted: usize,
    ) -> Result<Vec<Ranked<'a>>, Refusal> {
        let visits_max = self.ordered_visits_max(places.len(), wanted);
        let walked = self.records.between(places.clone(), self.is_descending);
        let mut found = Vec::new();
        fill(&mut found, wanted, criteria, walked.take(visits_max))?;
        if found.len() == wanted || places.len() <= visits_max {
            return Ok(found);
        }
        if let Some((Candidates::Union(union), _)) = &self.candidates {
            let mut placed = self.records_of(union, criteria)?;
            let rest = if self.is_descending {
                placed.reverse();
                places.start..places.end - visits_max
            } else {
                places.start + visits_max..places.end
            };
            let placed = placed.into_iter().filter(|(place, _)| rest.contains(place));
            fill(&mut found, wanted, criteria, placed.map(|(_, own)| own))?;
            return Ok(found);
        }
        let mut matches = Vec::new();
        for record in self.candidates(criteria)? {
            matches.extend(criteria.admits(record)?.then_some(record));
        }
        let place = |record: &BagNode<'_>| marks::index_of(*record) as usize;
        if places.len() < self.records.len() {
            matches.retain(|record| places.contains(&place(record)));
        }
        matches.sort_by_cached_key(place);
        if self.is_descending {
            matches.reverse();
        }
        Ok(matches
            .into_iter()
            .take(wanted)
            .map(|record| (record, Vec::new()))
            .collect())
    }

    /// Returns the first matches after the cursor, in sort order.
    pub(crate) fn sorted(
        &self,
        criteria: &mut Criteria,
        order: &SortOrder,
        cursor: Option<&Cursor>,
        wanted: usize,
    ) -> Result<Vec<Ranked<'a>>, Refusal> {
        if let Some(found) = self.walk_index(criteria, order, cursor, wanted)? {
            return Ok(found);
        }
        let mut leaders = Leaders::new(wanted, order.clone(), self.is_descending, cursor.cloned());
        let mut values = Vec::new();
        for record in self.candidates(criteria)? {
            if criteria.admits(record)? {
                criteria.rank(record, &mut values)?;
                leaders.offer(record, &values);
            }
        }
        Ok(leaders.finish())
    }

    pub(crate) fn count(&self, criteria: &mut Criteria) -> Result<u64, Refusal> {
        match criteria.filter {
            None => Ok(self.records.len() as u64),
            Some(_) => self
                .candidates(criteria)?
                .map(|record| criteria.admits(record).map(u64::from))
                .sum(),
        }
    }

    /// Returns the records that reveal a type mismatch outside the range of an index.
    pub(crate) fn samples(&self) -> impl Iterator<Item = BagNode<'a>> {
        let ends = self.sampled.into_iter().flat_map(Index::ends);
        ends.filter_map(|entry| self.records.child(&entry.label))
    }

    /// Finds the first matches by walking the sort's index. `None`: the sort has no index, or visiting the candidates
    /// is cheaper.
    fn walk_index(
        &self,
        criteria: &mut Criteria,
        order: &SortOrder,
        cursor: Option<&Cursor>,
        wanted: usize,
    ) -> Result<Option<Vec<Ranked<'a>>>, Refusal> {
        let Some((Index { entries, .. }, span)) = &self.sorted else {
            return Ok(None);
        };
        let mut visits = 0..self.ordered_visits_max(entries.estimate(span), wanted);
        let mut leaders = Leaders::new(wanted, order.clone(), self.is_descending, cursor.cloned());
        let mut runs = SortedWalk::new(entries, span.clone(), order, self.is_descending, cursor);
        let mut values = Vec::new();
        while !leaders.is_full()
            && let Some(run) = runs.next()
        {
            for record in run.filter_map(|entry| self.records.child(&entry.label)) {
                if visits.next().is_none() {
                    return Ok(None);
                }
                if criteria.admits(record)? {
                    criteria.rank(record, &mut values)?;
                    leaders.offer(record, &values);
                }
                // Among records with an equal first sort key, a secondary key can put any record first.
                if order.has_one_key() && leaders.is_full() {
                    break;
                }
            }
        }
        Ok(Some(leaders.finish()))
    }

    /// Returns the number of visits after which an ordered walk over `records` falls back to the candidates. With
    /// evenly distributed matches, the walk needs `wanted * records / candidates` visits. Otherwise the search costs
    /// twice the number of candidates.
    fn ordered_visits_max(&self, records: usize, wanted: usize) -> usize {
        match self
            .candidates
            .as_ref()
            .map(|(_, size)| *size)
            .filter(|size| *size < records)
        {
            None => usize::MAX,
            Some(size) if size.saturating_mul(size) < wanted.saturating_mul(records) => 0,
            Some(size) => size,
        }
    }

    fn candidates<'s>(
        &'s self,
        criteria: &Criteria,
    ) -> Result<Box<dyn Iterator<Item = BagNode<'a>> + 's>, Refusal> {
        let record = |label: &Label| self.records.child(label);
        Ok(match &self.candidates {
            None => self.records.all(),
            Some((Candidates::Known(labels), _)) => Box::new(labels.iter().filter_map(record)),
            Some((Candidates::Indexed(index, span), _)) => Box::new(
                index
                    .entries
                    .iter(span)
                    .map(|entry| &entry.label)
                    .filter_map(record),
            ),
            Some((Candidates::Union(union), _)) => {
                let placed = self.records_of(union, criteria)?;
                Box::new(placed.into_iter().map(|(_, own)| own))
            }
        })
    }

    /// Ordering the records of a union is work that `criteria` does not count.
    fn records_of(
        &self,
        union: &Union<'a>,
        criteria: &Criteria,
    ) -> Result<Vec<(usize, BagNode<'a>)>, Refusal> {
        if union.size as u64 > criteria.steps_max {
            return Err(criteria.too_long());
        }
        Ok(union.records(self.records))
    }
}

/// Adds matches until there are `wanted` of them.
fn fill<'a>(
    found: &mut Vec<Ranked<'a>>,
    wanted: usize,
    criteria: &mut Criteria,
    mut records: impl Iterator<Item = BagNode<'a>>,
) -> Result<(), Refusal> {
    while found.len() < wanted
        && let Some(record) = records.next()
    {
        found.extend(criteria.admits(record)?.then(|| (record, Vec::new())));
    }
    Ok(())
}
