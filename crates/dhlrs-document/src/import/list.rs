//! Replaces the items of a stored list with those of a file.
//!
//! After each part of a long list, the stored list begins with the file's items so far. The remaining stored items
//! follow them, until a later part pairs or removes them.

use std::collections::BTreeSet;

use dhlrs_bag::document::{Document, ImportForm, ImportMode};
use dhlrs_bag::marks::{self, Rank};
use dhlrs_bag::{Attributes, BagNode, Edit, LIST_ITEMS_MAX, Label, Position, Row, Value};

use super::node::FileNode;
use super::{Importer, overwrites, stored_child};
use crate::digest::digest;
use crate::error::{PlanError, PlanErrorKind, invalid};
use crate::labels::first_label;
use crate::scalars::{Item, stored_item, typed_items, with_stored_type};
use crate::{files, item_matcher};

/// The number of stored bag nodes that are searched for the items of a part, beyond twice the part's own number.
const SEARCHED_NODES_MAX: u64 = 65_536;

/// The stored item that an item of the file continues, with its index. `None`: the item is new.
pub(super) type Source<'a> = Option<(u64, BagNode<'a>)>;

impl Importer<'_> {
    /// Plans a list, or a part of it. Returns whether the stored list changes its items or their order.
    pub(super) fn list(
        &mut self,
        new: FileNode<'_>,
        old: Option<BagNode<'_>>,
    ) -> Result<bool, PlanError> {
        let items = Vec::from_iter(new.children());
        let sources = match old {
            Some(old) => self.pair(new, &items, old)?,
            None => vec![None; items.len()],
        };
        self.items(new, &items, sources, old)
    }

    /// Returns the descendants of a list, whose scalars have taken the types of the stored items. `None`: they stay as
    /// they are.
    pub(super) fn with_item_types(&self, new: FileNode<'_>, old: BagNode<'_>) -> Option<Vec<Row>> {
        let is_table = matches!(self.rules.form, ImportForm::Table { .. });
        if is_table || !new.is_list() || new.children().all(|item| scalar(item).is_none()) {
            return None;
        }
        let stored = match old.stored_value() {
            Some(value) => Vec::from_iter(value.as_list()?.iter().map(Some)),
            // The items of a longer list keep their types through their pairs.
            None if new.is_divided() || old.len() > LIST_ITEMS_MAX as u64 => return None,
            None => Vec::from_iter(marks::items(old)?.into_iter().map(stored_item)),
        };
        let items = Vec::from_iter(new.children().map(scalar));
        let mut rows = Vec::with_capacity(new.below.len());
        for (item, typed) in new.children().zip(typed_items(&items, &stored, false)) {
            let mut row = item.row.clone();
            row.value = typed.or(row.value);
            rows.push(row);
            rows.extend_from_slice(item.below);
        }
        Some(rows)
    }

    fn pair<'a>(
        &self,
        new: FileNode<'_>,
        items: &[FileNode<'_>],
        list: BagNode<'a>,
    ) -> Result<Vec<Source<'a>>, PlanError> {
        let view = self.view(new);
        let mut stored = stored_from(list, new.start()).peekable();
        let mut paired = Vec::with_capacity(items.len());
        for item in items {
            let is_same = |(_, old): &(u64, BagNode<'_>)| {
                if item.is_divided() {
                    return item.is_continued() || agrees(*item, *old);
                }
                old.nodes() <= 2 * item.below.len() as u64 + SEARCHED_NODES_MAX
                    && are_equal(&view.stored(*old), &view.file(*item))
            };
            match stored.next_if(is_same) {
                Some(source) => paired.push(Some(source)),
                None => break,
            }
        }
        let rest = &items[paired.len()..];
        // Rows without a key may be meant to be added, or to replace the stored rows.
        if self.rules.form != ImportForm::Document
            && self.rules.mode == ImportMode::Merge
            && self.above.len() == 1
            && (!rest.is_empty() || new.unfinished == 0)
            && stored.peek().is_some()
        {
            return Err(overwrites(
                PlanErrorKind::Exists,
                list,
                "already has other rows",
            ));
        }
        if !rest.is_empty() && stored.peek().is_some() {
            let mut room = match self.rules.mode {
                ImportMode::Replace => u64::MAX,
                _ => 2 * new.below.len() as u64 + SEARCHED_NODES_MAX,
            };
            let window = Vec::from_iter(stored.map_while(|(index, old)| {
                room = room.checked_sub(1 + old.nodes())?;
                Some((index, old))
            }));
            let old = Vec::from_iter(window.iter().map(|(_, old)| view.stored(*old)));
            let whole = rest.iter().take_while(|item| !item.is_divided());
            let whole = Vec::from_iter(whole.map(|item| view.file(*item)));
            let found = item_matcher::pair(&Vec::from_iter(&old), &whole);
            // A null or an empty cell keeps the file of whichever item it is paired with.
            let mut doubtful = found.guessed.iter().map(|from| window[*from].1);
            let is_ambiguous = if self.is_table() {
                doubtful.any(files::has_file)
            } else {
                files::may_keep(doubtful, &whole, false)
            };
            if is_ambiguous {
                let why = "has items with files that cannot be told apart without an `id` or a key";
                return Err(overwrites(PlanErrorKind::Exists, list, why));
            }
            paired.extend(found.sources.into_iter().map(|from| Some(window[from?])));
        }
        if let Some(last) = items.get(paired.len()).filter(|item| item.is_divided()) {
            let next = stored_from(list, end_of(new.start(), &paired)).next();
            paired.push(next.filter(|(_, old)| agrees(*last, *old)));
        }
        paired.resize(items.len(), None);
        Ok(paired)
    }

    /// Writes the items in their order, and removes the stored items that they have passed. Returns whether the list
    /// changes its items or their order.
    pub(super) fn items(
        &mut self,
        new: FileNode<'_>,
        items: &[FileNode<'_>],
        sources: Vec<Source<'_>>,
        list: Option<BagNode<'_>>,
    ) -> Result<bool, PlanError> {
        let start = new.start();
        let mut is_changed = !are_in_place(start, &sources);
        let mut bounds = [None, None];
        if let Some(list) = list {
            let end = match new.unfinished {
                0 => u64::MAX,
                _ => end_of(start, &sources),
            };
            let kept = BTreeSet::from_iter(sources.iter().flatten().map(|(index, _)| *index));
            for (index, old) in stored_from(list, start).take_while(|(index, _)| *index < end) {
                if !kept.contains(&index) {
                    is_changed = true;
                    self.remove(old);
                }
                if self.plan.has_more {
                    break;
                }
            }
            bounds[1] = stored_from(list, end).next().map(|(_, old)| old);
            let previous = start.min(list.len()).checked_sub(1);
            bounds[0] = previous.and_then(|index| Some(stored_from(list, index).next()?.1));
        }
        // The numeric labels of an earlier release stay only as long as the list keeps its items.
        let relabels = is_changed;
        let mut labels = Vec::with_capacity(items.len());
        let mut present = Vec::with_capacity(items.len());
        let mut taken = BTreeSet::new();
        for ((index, item), source) in (start..).zip(items).zip(&sources) {
            let old = source.map(|(_, old)| old);
            let kept = old.filter(|old| !relabels || !marks::is_number(old.label()));
            present.push(kept.map(marks::rank));
            labels.push(match kept {
                Some(old) => old.label().clone(),
                None => free_label(index, *item, list, &mut taken)?,
            });
        }
        let ranks = ranks_between(bounds, &labels, present);
        for (((item, source), label), rank) in items.iter().zip(sources).zip(labels).zip(ranks) {
            let old = source.map(|(_, old)| old);
            self.child(ranked(&label, &rank, old), *item, old, true)?;
            // The edits inside the item have used its old label.
            if let Some(old) = old.filter(|old| *old.label() != label) {
                let path = old.path();
                self.plan.edits.push(Edit::Rename { path, label });
            }
        }
        Ok(is_changed)
    }

    /// Makes a list an object whose labels are the keys of the records.
    pub(super) fn rekey(
        &mut self,
        records: &[FileNode<'_>],
        sources: &[Source<'_>],
        list: BagNode<'_>,
    ) -> Result<(), PlanError> {
        let kept = BTreeSet::from_iter(sources.iter().flatten().map(|(index, _)| *index));
        for (_, old) in stored_from(list, 0).filter(|(index, _)| !kept.contains(index)) {
            self.remove(old);
        }
        self.unmark(list, &[marks::SHAPE]);
        let mut renames = Vec::new();
        for (record, source) in records.iter().zip(sources) {
            let label = record.row.label.clone();
            let path = self.path(&label)?;
            self.moves.push(Edit::Move {
                to: path.clone(),
                path,
                position: Some(Position::Last),
            });
            let old = source.map(|(_, old)| old);
            self.child(record.row.clone(), *record, old, true)?;
            let Some(old) = old else { continue };
            self.unmark(old, &[marks::POSITION]);
            // The key may still be the numeric label of another item.
            let aside = Label::new(&format!("{}-aside", old.label())).map_err(invalid)?;
            let path = self.path(&aside)?;
            renames.push(Edit::Rename { path, label });
            let (path, label) = (old.path(), aside);
            self.plan.edits.push(Edit::Rename { path, label });
        }
        self.plan.edits.append(&mut renames);
        Ok(())
    }

    /// Merges records into their stored items, and appends the new ones. Returns whether there is a new one.
    pub(super) fn append(
        &mut self,
        records: &[FileNode<'_>],
        sources: &[Source<'_>],
        list: BagNode<'_>,
    ) -> Result<bool, PlanError> {
        let (mut added, mut labels, mut taken) = (Vec::new(), Vec::new(), BTreeSet::new());
        for (record, source) in records.iter().zip(sources) {
            if let Some((_, old)) = source {
                self.child(Row::bag(0, old.label().clone()), *record, Some(*old), false)?;
            } else {
                let index = list.len() + added.len() as u64;
                labels.push(free_label(index, *record, Some(list), &mut taken)?);
                added.push(*record);
            }
        }
        let bounds = [marks::child_at(list, -1), None];
        let ranks = ranks_between(bounds, &labels, vec![None; labels.len()]);
        for ((record, label), rank) in added.into_iter().zip(&labels).zip(ranks) {
            self.child(ranked(label, &rank, None), record, None, false)?;
        }
        Ok(!labels.is_empty())
    }
}

fn scalar(item: FileNode<'_>) -> Item<'_> {
    let value = item.row.value.as_ref();
    value.filter(|value| value.as_list().is_none())
}

/// Returns the items of a stored list from an index on, each with its index.
fn stored_from(list: BagNode<'_>, start: u64) -> impl Iterator<Item = (u64, BagNode<'_>)> {
    let item = move |index: u64| Some((index, marks::child_at(list, index.try_into().ok()?)?));
    (start..u64::MAX).map_while(item)
}

/// Returns the index after the last paired item.
fn end_of(start: u64, sources: &[Source<'_>]) -> u64 {
    let ends = sources.iter().flatten().map(|(index, _)| index + 1);
    ends.max().unwrap_or(start)
}

pub(super) fn are_in_place(start: u64, sources: &[Source<'_>]) -> bool {
    let indexes = sources.iter().map(|source| source.map(|(index, _)| index));
    indexes.eq((start..u64::MAX).map(Some).take(sources.len()))
}

pub(super) fn are_equal(a: &Document, b: &Document) -> bool {
    a == b || digest(a) == digest(b)
}

/// Whether the beginning of an item, which is too large for one part, has the values of a stored item.
fn agrees(item: FileNode<'_>, old: BagNode<'_>) -> bool {
    let agrees = |member: FileNode<'_>| {
        let stored = stored_child(old, &member.row.label).and_then(|old| old.stored_value());
        (member.row.value.as_ref())
            .is_none_or(|value| stored == Some(&with_stored_type(value, stored, false)))
    };
    old.is_bag() && (item.is_list() || item.children().all(agrees))
}

/// Returns the label of a new item. If another item has that label, a later index is used.
fn free_label(
    index: u64,
    item: FileNode<'_>,
    list: Option<BagNode<'_>>,
    taken: &mut BTreeSet<Label>,
) -> Result<Label, PlanError> {
    let document = item.document();
    for index in index..u64::MAX {
        let label = first_label(index as usize, &document);
        if list.is_none_or(|list| list.child(&label).is_none() && taken.insert(label.clone())) {
            return Ok(label);
        }
    }
    Err(invalid("the list has no free label"))
}

/// Returns ascending ranks between those of two stored items. As many items as possible keep their `present` rank.
fn ranks_between(
    bounds: [Option<BagNode<'_>>; 2],
    labels: &[Label],
    present: Vec<Option<Rank>>,
) -> Vec<Rank> {
    let [low, high] = bounds.map(|bound| bound.map(marks::rank));
    let fits =
        |rank: &Rank| low.as_ref() < Some(rank) && high.as_ref().is_none_or(|high| rank < high);
    let present = Vec::from_iter(present.into_iter().map(|rank| rank.filter(fits)));
    let skipped = usize::from(low.is_some());
    let [before, after] = [&low, &high].map(|bound| bound.as_ref().map(|_| ""));
    let all = before.into_iter().chain(labels.iter().map(Label::as_str));
    let present = low
        .map(Some)
        .into_iter()
        .chain(present)
        .chain(high.map(Some));
    let mut ranks = Rank::ascending(&Vec::from_iter(all.chain(after)), present.collect());
    ranks.split_off(skipped)
}

/// Returns the row of an item, with its rank unless the item has that rank anyway.
fn ranked(label: &Label, rank: &Rank, old: Option<BagNode<'_>>) -> Row {
    let mut row = Row::bag(0, label.clone());
    let none = Attributes::new();
    if *rank != Rank::of(label, old.map_or(&none, |old| old.attributes())) {
        row.attributes = marks::attribute(marks::POSITION, rank.to_value(label));
    }
    row
}

/// Returns a document with text in place of bytes and of floats that are not finite, as an export writes it.
pub(super) fn as_exported(mut document: Document) -> Document {
    let mut open = vec![&mut document];
    while let Some(part) = open.pop() {
        match part {
            Document::Scalar(Value::Float(number)) if number.is_finite() => {}
            Document::Scalar(value @ (Value::Float(_) | Value::Bytes(_))) => {
                *value = value.to_string().into();
            }
            Document::Scalar(_) => {}
            Document::List(items) => open.extend(items.iter_mut()),
            Document::Object(members) => open.extend(members.iter_mut().map(|(_, member)| member)),
        }
    }
    document
}
