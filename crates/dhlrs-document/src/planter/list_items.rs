//! Plants a list: pairs its items with the stored ones, and gives them labels and ranks.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::document::Document;
use dhlrs_bag::marks::{self, Rank};
use dhlrs_bag::{Attributes, BagNode, LIST_ITEMS_MAX, Label, Value};

use super::Planter;
use crate::digest::digest;
use crate::error::{PlanError, PlanErrorKind, invalid};
use crate::files;
use crate::item_matcher::{self, Pairing};
use crate::labels::first_label;
use crate::planted::{Planted, PlantedContent};
use crate::scalars::{flat_list, item_of, stored_item, typed_items};

/// The maximum length of a list of scalars whose saves a replica merges item by item. Each item becomes a bag node in one
/// transaction.
const MERGED_SCALARS_MAX: usize = 1_000;

/// An item of the stored list.
struct OldItem<'a> {
    label: Label,
    /// `None`: the list is stored as one value.
    node: Option<BagNode<'a>>,
    view: Cow<'a, Document>,
}

impl<'a> Planter<'a> {
    /// Converts the list to a single value. `None`: the list must be stored as a bag.
    pub(super) fn flat(&self, items: &[Document], old: Option<BagNode<'a>>) -> Option<Value> {
        let style = self.style;
        let stored = old.and_then(|old| old.stored_value()?.as_list());
        if !items.iter().all(|item| matches!(item, Document::Scalar(_))) {
            return None;
        }
        let needs_bag = match (old, stored) {
            (Some(old), _) if old.parent().is_none() => true,
            (Some(old), Some(stored)) => {
                style.context.is_replica
                    && only_adds_or_removes(stored, items)
                    && !(style.context.has_policy)(&old.path())
            }
            // A single value would conflict with the items that other replicas add, and cannot hold metadata.
            (Some(old), None) if marks::items(old).is_some() => {
                style.context.is_replica
                    || style.is_update
                    || !items.is_empty() && old.children().any(|item| style.has_own_metadata(item))
            }
            _ => false,
        };
        if needs_bag {
            return None;
        }
        let values = match old.and_then(marks::items) {
            Some(nodes) => Vec::from_iter(nodes.into_iter().take(LIST_ITEMS_MAX).map(stored_item)),
            None => Vec::from_iter(stored.unwrap_or_default().iter().map(Some)),
        };
        let items = Vec::from_iter(items.iter().map(item_of));
        flat_list(&items, &values, style.is_typed)
    }

    pub(super) fn items(
        &mut self,
        items: &[Document],
        list: Option<BagNode<'a>>,
    ) -> Result<Vec<Planted<'a>>, PlanError> {
        let old = self.old_items(list.filter(|list| !items.is_empty() || !list.is_bag()))?;
        let sources = self.pair(&old, items, list)?;
        let is_bag = list.is_some_and(|list| marks::items(list).is_some());
        self.rearranges |= !is_bag && !old.is_empty();
        // The numeric labels of an earlier release stay if they are the positions, or if no item comes, goes or moves.
        let keeps_numbers = sources.iter().enumerate().all(|(index, source)| {
            source.is_some_and(|from| {
                from == index && (old.len() == items.len() || old[from].label.parse() == Ok(index))
            })
        });
        let mut values = self.scalars(&old, items).into_iter();
        let mut taken = BTreeSet::from_iter(old.iter().map(|item| item.label.clone()));
        let mut children = Vec::with_capacity(items.len());
        let mut ranks = Vec::with_capacity(items.len());
        for (index, (item, source)) in items.iter().zip(sources).enumerate() {
            let source = source.map(|from| &old[from]);
            let node = source.map_or_else(|| self.newcomer(item), |source| source.node);
            let kept = source.map(|source| &source.label);
            let label = match kept {
                Some(label) if keeps_numbers && marks::is_item(label) || is_opaque(label) => {
                    label.clone()
                }
                _ => {
                    let wanted = match node.map(|node| node.label()) {
                        Some(label) if is_opaque(label) => Some(label.clone()),
                        // All replicas replace a number by the same label.
                        Some(label) => label.parse().ok().map(|at| marks::short_label(at, 0)),
                        None if is_bag && !matches!(item, Document::Scalar(_)) => None,
                        None => Some(first_label(index, item)),
                    };
                    self.rearranges |= node.is_some();
                    // The labels of a first list differ in their indexes.
                    match wanted.filter(|label| list.is_none() || taken.insert(label.clone())) {
                        Some(label) => label,
                        None => self.style.labels.next()?,
                    }
                }
            };
            let none = Attributes::new();
            let attributes = node.map_or(&none, |node| node.attributes());
            ranks.push(source.map(|_| Rank::of(&label, attributes)));
            self.claimed.extend(node.map(|node| node.id()));
            let typed = source.and_then(|source| self.flat_scalar(source, item));
            let mut child = self.node(label, typed.unwrap_or(item), node)?;
            // The list decides the type of a scalar, not the bag node whose label it takes over.
            if let Some(value) = values.next().flatten().filter(|_| typed.is_none())
                && let PlantedContent::Value(planted) = &mut child.content
            {
                *planted = value;
            }
            children.push(child);
        }
        let labels = Vec::from_iter(children.iter().map(|child| child.label.as_str()));
        if old.is_empty() && self.moved.is_empty() && !self.rearranges && labels.is_sorted() {
            return Ok(children);
        }
        let ranks = Rank::ascending(&labels, ranks);
        for (child, rank) in children.iter_mut().zip(ranks) {
            if rank != Rank::of(&child.label, &child.attributes) {
                child.mark(marks::POSITION, rank.to_value(&child.label));
            }
        }
        Ok(children)
    }

    fn old_items(&self, list: Option<BagNode<'a>>) -> Result<Vec<OldItem<'a>>, PlanError> {
        let Some(list) = list else {
            return Ok(Vec::new());
        };
        if let Some(value) = list.stored_value() {
            let values = value.as_list().unwrap_or_default().iter();
            let items = values.map(Document::of_value).enumerate();
            return Ok(Vec::from_iter(items.map(|(index, item)| OldItem {
                label: first_label(index, &item),
                node: None,
                view: Cow::Owned(item),
            })));
        }
        self.style.check_size(list)?;
        // A Rust type reads any bag as a sequence.
        let nodes = match self.seen_of(Some(list)) {
            Some(Document::List(_)) => marks::children(list).collect(),
            _ => marks::items(list).unwrap_or_default(),
        };
        let stored = nodes.into_iter().filter(|node| !node.is_overlay());
        Ok(Vec::from_iter(stored.filter_map(|node| {
            Some(OldItem {
                label: node.label().clone(),
                node: Some(node),
                view: self.view(node)?,
            })
        })))
    }

    /// Returns the value of each scalar item, with its type. Empty: no stored item has a type to pass on.
    fn scalars(&self, old: &[OldItem<'a>], items: &[Document]) -> Vec<Option<Value>> {
        let stored = Vec::from_iter(old.iter().map(|item| match item.node {
            Some(node) => stored_item(node),
            None => item_of(&item.view),
        }));
        if stored.iter().all(Option::is_none) {
            return Vec::new();
        }
        let items = Vec::from_iter(items.iter().map(item_of));
        typed_items(&items, &stored, self.style.is_typed)
    }

    /// Returns the stored item of a list of scalars, if the new item is only another spelling of it.
    fn flat_scalar<'d>(&self, old: &'d OldItem<'a>, item: &Document) -> Option<&'d Document> {
        (old.node.is_none() && digest(&old.view) == digest(item)).then_some(&old.view)
    }

    /// Returns the index of the old item that each new item continues. Refuses a guess that would decide about a file, or
    /// about fields that the writer cannot see.
    fn pair(
        &self,
        old: &[OldItem<'a>],
        items: &[Document],
        list: Option<BagNode<'a>>,
    ) -> Result<Vec<Option<usize>>, PlanError> {
        let views = Vec::from_iter(old.iter().map(|item| &*item.view));
        let Pairing {
            mut sources,
            guessed,
            in_place,
        } = item_matcher::pair(&views, items);
        let name = || {
            list.map(|list| list.label().to_string())
                .unwrap_or_default()
        };
        let doubtful = guessed.iter().filter_map(|from| old[*from].node);
        if !guessed.is_empty() && files::may_keep(doubtful, items, self.style.is_typed) {
            return Err(invalid(format!(
                "the items with files in `{}` cannot be told apart: give each item an `id`, or change one item at a \
                 time",
                name()
            )));
        }
        for (from, to) in in_place {
            let node = old[from].node;
            // A coordinate keeps its label, so that concurrent changes of it do not lengthen the list. The items of an
            // inner list are paired by their own content.
            let is_value = |item: &Document| !matches!(item, Document::Object(_));
            if is_value(views[from]) && is_value(&items[to]) {
                if node.is_none_or(|node| !self.style.has_own_metadata(node)) {
                    sources[to] = Some(from);
                }
            } else if node.is_some_and(|node| self.has_undeclared(node)) {
                return Err(PlanErrorKind::WrongType.because(format!(
                    "item #{to} of `{}` has changed so much that it may be a new item. The stored one has fields \
                     that the type does not declare: give each item an `id`, or remove the item first",
                    name()
                )));
            } else if item_matcher::share_a_flag(views[from], &items[to])
                && node.is_some_and(|node| !self.has_metadata(node))
            {
                // The item was probably edited, and it has nothing to pass on but its label.
                sources[to] = Some(from);
            }
        }
        Ok(sources)
    }

    fn has_metadata(&self, item: BagNode<'_>) -> bool {
        let below = item.stored_walk().map(|below| below.node);
        below
            .chain([item])
            .any(|node| self.style.has_own_metadata(node))
    }

    fn has_undeclared(&self, item: BagNode<'_>) -> bool {
        let mut below = item.stored_walk();
        self.style.seen.is_some() && below.any(|below| self.seen_of(Some(below.node)).is_none())
    }

    /// Records an item that is new in its list. Returns the item's old bag node if the item moved from another list.
    fn newcomer(&mut self, item: &Document) -> Option<BagNode<'a>> {
        let id = self.has_old.then(|| item_matcher::identity(item))??;
        *self.newcomers.entry(id).or_default() += 1;
        let node = self.moved.remove(&id);
        self.rearranges |= node.is_some();
        node
    }
}

fn is_opaque(label: &str) -> bool {
    marks::is_item(label) && !marks::is_number(label)
}

/// Whether one of two lists has all items of the other, and more. The order does not count, because a set has none.
fn only_adds_or_removes(stored: &[Value], items: &[Document]) -> bool {
    if stored.len() == items.len() || stored.len().max(items.len()) > MERGED_SCALARS_MAX {
        return false;
    }
    let mut added: BTreeMap<_, isize> = BTreeMap::new();
    for item in items {
        *added.entry(digest(item)).or_default() += 1;
    }
    for value in stored {
        *added.entry(digest(&Document::of_value(value))).or_default() -= 1;
    }
    added.values().all(|count| *count >= 0) || added.values().all(|count| *count <= 0)
}
