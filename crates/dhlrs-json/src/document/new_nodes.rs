//! Converts ("plants") a document into the bag nodes that should replace the old ones.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::marks::{self, Rank, Shape};
use dhlrs_bag::{
    Attributes, BagNode, Branch, Content, Label, List, NodeId, Row, Text, VALUE_BYTES_MAX, Value,
};
use dhlrs_path::Path;
use dhlrs_wire::{Note, NoteKind, Refusal, RefusalKind};
use uuid::Uuid;

use super::item_matcher::{self, Digest};
use super::old::{invalid, too_large};
use super::seen::Seen;
use super::{Document, WriteOptions, files, label_of, last_label};

/// Options that control how a document replaces old content.
#[derive(Clone, Copy)]
pub(super) struct Style<'a> {
    pub(super) options: WriteOptions,
    pub(super) is_replica: bool,
    /// Whether the document is an edit of the old content. If so, everything that the writer has not seen is preserved.
    pub(super) is_update: bool,
    pub(super) new_label: &'a dyn Fn() -> Uuid,
}

/// A bag node converted from the document.
pub(super) struct Planted {
    pub(super) row: Row,
    /// The old bag node that this bag node corresponds to.
    pub(super) origin: Option<NodeId>,
    pub(super) children: Vec<Self>,
}

impl Planted {
    /// Converts a document. At the root, a list of scalars becomes a bag too.
    pub(super) fn new<'a>(
        style: Style<'a>,
        path: &Path<'_>,
        document: &Document,
        old: Option<BagNode<'a>>,
        seen: &'a Seen<'a>,
    ) -> Result<(Self, Vec<Note>), Refusal> {
        let needs_bag = path.is_root() && path.query().is_none();
        let label = label_of(&last_label(path));
        let mut first = Planter::new(style, seen, BTreeMap::new());
        let planted = first.node(&label, document, old, needs_bag)?;
        // Only a complete pass reveals which items have moved between lists.
        let moved = first.moved_items();
        if moved.is_empty() {
            return first.finish(path, planted);
        }
        let mut second = Planter::new(style, seen, moved);
        let planted = second.node(&label, document, old, needs_bag)?;
        second.finish(path, planted)
    }

    pub(super) fn content(&self) -> Result<Content, Refusal> {
        if let Some(value) = &self.row.value {
            return Ok(value.clone().into());
        }
        let rows = self.descendants().map(|(depth, node)| Row {
            depth,
            ..node.row.clone()
        });
        Ok(Branch::from_rows(rows).map_err(too_large)?.into())
    }

    /// Iterates over the descendants in pre-order, each with its depth. Children have depth 0.
    pub(super) fn descendants(&self) -> impl Iterator<Item = (u16, &Self)> {
        let mut left = Vec::from_iter(self.children.iter().rev().map(|child| (0, child)));
        std::iter::from_fn(move || {
            let (depth, node) = left.pop()?;
            left.extend(node.children.iter().rev().map(|child| (depth + 1, child)));
            Some((depth, node))
        })
    }

    /// Sets the marker attribute `name`. A null value removes the attribute.
    fn mark(&mut self, name: &'static str, value: impl Into<Value>) {
        let value = value.into();
        if !value.is_null() || !self.row.attributes.is_empty() {
            self.row.attributes.merge(&marks::attribute(name, value));
        }
    }
}

struct Planter<'a> {
    style: Style<'a>,
    seen: &'a Seen<'a>,
    /// The old items that the document has moved to another list, keyed by their `id`.
    moved: BTreeMap<Digest, BagNode<'a>>,
    /// The old bag nodes that are matched to a new bag node.
    claimed: BTreeSet<NodeId>,
    /// The number of items with each `id` that match no old item.
    newcomers: BTreeMap<Digest, usize>,
    /// The error for a described file that is not stored at its path.
    refusal: Option<Refusal>,
    /// Whether a list of records in a replica has got numbers as its labels.
    has_numbered: bool,
    /// Whether a row with a file was matched by a guess.
    has_guessed: bool,
}

impl<'a> Planter<'a> {
    fn new(style: Style<'a>, seen: &'a Seen<'a>, moved: BTreeMap<Digest, BagNode<'a>>) -> Self {
        Self {
            style,
            seen,
            moved,
            claimed: BTreeSet::new(),
            newcomers: BTreeMap::new(),
            refusal: None,
            has_numbered: false,
            has_guessed: false,
        }
    }

    fn finish(self, path: &Path<'_>, planted: Planted) -> Result<(Planted, Vec<Note>), Refusal> {
        let mut notes = Vec::new();
        if self.has_numbered {
            let message = format!(
                "the records of a list in `{path}` are numbered; if another replica writes records with the same \
                 numbers there, the records are merged"
            );
            notes.push(Note::new(NoteKind::NumberedRecords, path, message));
        }
        if self.has_guessed {
            let message = format!(
                "rows with files in `{path}` cannot be told apart, so a file may be lost or attached to the wrong row"
            );
            notes.push(Note::new(NoteKind::FileOwnerUnclear, path, message));
        }
        self.refusal.map_or(Ok((planted, notes)), Err)
    }

    /// Returns the items that the new document has moved. An item has moved if its `id` has disappeared from one
    /// position and appeared at exactly one other position.
    fn moved_items(&self) -> BTreeMap<Digest, BagNode<'a>> {
        let mut gone: BTreeMap<Digest, Vec<_>> = BTreeMap::new();
        for (node, document) in self.seen.values() {
            if !self.claimed.contains(&node.id())
                && let Some(Document::List(_)) = self.seen_of(node.parent())
                && let Some(id) = item_matcher::identity(document)
            {
                gone.entry(id).or_default().push(*node);
            }
        }
        gone.retain(|id, nodes| nodes.len() == 1 && self.newcomers.get(id) == Some(&1));
        gone.into_iter().map(|(id, nodes)| (id, nodes[0])).collect()
    }

    fn node(
        &mut self,
        label: &str,
        document: &Document,
        old: Option<BagNode<'a>>,
        needs_bag: bool,
    ) -> Result<Planted, Refusal> {
        let label = Label::new(label).map_err(invalid)?;
        let edited = old.filter(|_| self.style.is_update);
        let unchanged = edited.filter(|_| self.seen_of(old) == Some(document));
        if let Some(old) = unchanged.or_else(|| self.kept_file(&label, document, old)) {
            return Ok(self.copy(label, old));
        }
        if edited.is_some_and(|old| old.resolver().is_some()) {
            let message = format!(
                "`{label}` has a resolver, which an update would replace: write the other fields with a patch"
            );
            return Err(Refusal::new(RefusalKind::ResolverGuard, message));
        }
        let mut planted = Planted {
            row: Row {
                attributes: edited.map_or_else(Attributes::new, |old| old.attributes().clone()),
                ..Row::bag(0, label)
            },
            origin: old.and_then(|old| self.claim(old)),
            children: Vec::new(),
        };
        let mut shape = None;
        match document {
            Document::Scalar(value) => {
                planted.row.value = Some(self.scalar(value, edited.and_then(|old| old.value())))
            }
            Document::List(items) if !needs_bag && let Some(list) = self.flat(items, old) => {
                planted.row.value = Some(list)
            }
            Document::List(items) => {
                planted.children = self.items(items, old)?;
                shape = Some(Shape::List);
            }
            Document::Object(members) => {
                planted.children = self.members(members, old)?;
                let was_object =
                    edited.filter(|_| matches!(self.seen_of(old), Some(Document::Object(_))));
                // Mark the bag as an object: a later write or removal could leave it with the labels 0, 1, 2 …, which
                // read as a list.
                let needs_mark =
                    members.is_empty() || members.iter().any(|(key, _)| key.as_str() == "0");
                shape = was_object
                    .and_then(|old| Shape::of(old.attributes()))
                    .or(needs_mark.then_some(Shape::Object));
            }
        }
        planted.mark(
            marks::SHAPE,
            shape.map_or(Value::Null, |shape| shape.name().into()),
        );
        let numbers = (shape == Some(Shape::List)).then(|| self.numbers(&planted.children, old));
        planted.mark(marks::NUMBERS, numbers.flatten().unwrap_or_default());
        Ok(planted)
    }

    /// Returns the old bag node if its attached file must be kept. The file is kept if the document has a null or a
    /// `$file` description at this position.
    fn kept_file(
        &mut self,
        label: &Label,
        document: &Document,
        old: Option<BagNode<'a>>,
    ) -> Option<BagNode<'a>> {
        let file = old.filter(|old| files::is_file(*old));
        if self.style.options.files && files::is_description(document) {
            self.refusal = self
                .refusal
                .take()
                .or(files::check(label, document, file).err());
            return file;
        }
        file.filter(|_| *document == Document::Scalar(Value::Null))
    }

    fn copy(&mut self, label: Label, old: BagNode<'a>) -> Planted {
        Planted {
            row: Row {
                value: old.value().cloned(),
                attributes: old.attributes().clone(),
                resolver: old.resolver().cloned(),
                ..Row::bag(0, label)
            },
            origin: self.claim(old),
            children: old
                .children()
                .map(|child| self.copy(child.label().clone(), child))
                .collect(),
        }
    }

    /// Converts a scalar, taking the stored type into account, because JavaScript writes 21.0 as 21.
    fn scalar(&self, value: &Value, stored: Option<&Value>) -> Value {
        match (value, stored) {
            (Value::Int(number), Some(Value::Float(_)))
                if !self.style.options.is_typed
                    && number.unsigned_abs() < 1 << f64::MANTISSA_DIGITS =>
            {
                Value::Float(*number as f64)
            }
            _ => value.clone(),
        }
    }

    /// Converts the list to a single value. `None`: the list must be stored as a bag.
    fn flat(&self, items: &[Document], old: Option<BagNode<'a>>) -> Option<Value> {
        let seen = self.seen_items(old);
        // Keep the list as a bag. A single List value would conflict with items that other replicas add concurrently,
        // and cannot hold an attached file.
        if let Some(bag) = old.filter(|old| old.is_bag() && seen.is_some())
            && (!self.numbers_items(old) || bag.children().any(files::is_file))
        {
            return None;
        }
        let stored = old
            .filter(|_| self.style.is_update)
            .and_then(|old| old.value()?.as_list());
        let scalars = items.iter().enumerate().map(|(at, item)| {
            match (item, stored.and_then(|stored| stored.get(at))) {
                // A Rust type may have seen a decimal or a time as text.
                (Document::Scalar(Value::Text(text)), Some(stored))
                    if seen.and_then(|seen| seen.get(at)) == Some(item)
                        && stored.to_string() == text.as_str() =>
                {
                    Some(stored.clone())
                }
                (Document::Scalar(value), stored) => Some(self.scalar(value, stored)),
                _ => None,
            }
        });
        let list = Value::List(List::new(scalars.collect::<Option<_>>()?).ok()?);
        (list.encoded_bytes() <= VALUE_BYTES_MAX).then_some(list)
    }

    fn members(
        &mut self,
        members: &[(Text, Document)],
        old: Option<BagNode<'a>>,
    ) -> Result<Vec<Planted>, Refusal> {
        let seen = match self.seen_of(old) {
            Some(Document::Object(seen))
                if self.style.is_update && old.is_some_and(|old| old.is_bag()) =>
            {
                Some(BTreeMap::from_iter(
                    seen.iter().map(|(key, member)| (key, member)),
                ))
            }
            _ => None,
        };
        let mut children = Vec::new();
        for (key, member) in members {
            let label = label_of(key);
            let stored = old.and_then(|bag| bag.child(&label));
            let is_default =
                stored.is_none() && seen.as_ref().and_then(|seen| seen.get(key)) == Some(&member);
            if is_default {
                continue;
            }
            let mut child = self.node(&label, member, stored, false)?;
            if key.as_str() != label {
                child.mark(marks::KEY, key.clone());
            }
            children.push(child);
        }
        let Some(old) = old.filter(|_| seen.is_some()) else {
            return Ok(children);
        };
        for unknown in old.children() {
            if !self.seen.contains_key(&unknown.id()) && !self.claimed.contains(&unknown.id()) {
                children.push(self.copy(unknown.label().clone(), unknown));
            }
        }
        // A Rust type has its own field order, and JavaScript puts numeric keys first.
        if self.style.options.is_typed
            || children
                .iter()
                .any(|child| marks::is_number(&child.row.label))
        {
            children.sort_by_cached_key(|child| {
                old.child(&child.row.label)
                    .map_or(u64::MAX, |old| old.index())
            });
        }
        Ok(children)
    }

    fn items(
        &mut self,
        items: &[Document],
        old: Option<BagNode<'a>>,
    ) -> Result<Vec<Planted>, Refusal> {
        let (nodes, documents): (Vec<BagNode<'a>>, Vec<&Document>) =
            match old.zip(self.seen_items(old)) {
                Some((bag, _)) if bag.is_bag() => marks::children(bag)
                    .filter_map(|node| self.seen.get(&node.id()).copied())
                    .unzip(),
                flat => (
                    Vec::new(),
                    flat.into_iter().flat_map(|(_, items)| items).collect(),
                ),
            };
        let is_numbered = self.numbers_items(old);
        let mut children = Vec::new();
        let mut ranks = Vec::new();
        let mut taken = BTreeSet::new();
        let (sources, guessed) = item_matcher::sources_and_guesses(&documents, items);
        // A Rust type may lack the field of the file.
        let may_keep_files = self.style.options.is_typed
            || items
                .iter()
                .any(|item| item.has(|part| *part == Document::Scalar(Value::Null)));
        self.has_guessed |= may_keep_files
            && guessed
                .iter()
                .filter_map(|from| nodes.get(*from))
                .any(|row| files::has_file(*row));
        self.has_numbered |= is_numbered
            && self.style.is_replica
            && items.iter().any(|item| matches!(item, Document::Object(_)));
        for (item, source) in items.iter().zip(sources) {
            let node = source.map_or_else(|| self.newcomer(item), |from| nodes.get(from).copied());
            let kept = match (source, node) {
                _ if is_numbered => Some(children.len().to_string()),
                // Each replica that turns a flat list into a bag gives the old items the same labels.
                (Some(from), None) => Some(from.to_string()),
                (Some(_), Some(node)) => {
                    Some(node.label().to_string()).filter(|label| marks::is_item(label))
                }
                (None, node) => node.map(|node| node.label().to_string()).filter(|label| {
                    is_unique(label)
                        && old.and_then(|old| old.child(label)).is_none()
                        && taken.insert(label.clone())
                }),
            };
            let attributes = node.filter(|_| !is_numbered).map(|node| node.attributes());
            let placed = kept.as_ref().filter(|_| source.is_some());
            ranks.push(
                placed.map(|label| Rank::of(label, attributes.unwrap_or(&Attributes::new()))),
            );
            let label = kept.unwrap_or_else(|| (self.style.new_label)().to_string());
            children.push(self.node(&label, item, node, false)?);
        }
        let labels = Vec::from_iter(children.iter().map(|child| child.row.label.as_str()));
        let ranks = Rank::ascending(&labels, ranks);
        for (child, rank) in children.iter_mut().zip(ranks) {
            if rank != Rank::of(&child.row.label, &child.row.attributes) {
                child.mark(marks::POSITION, rank.to_value(&child.row.label));
            }
        }
        Ok(children)
    }

    /// Records an item that is new in its list. Returns the item's old bag node if the item moved from another list.
    fn newcomer(&mut self, item: &Document) -> Option<BagNode<'a>> {
        let id = item_matcher::identity(item).filter(|_| !self.seen.is_empty())?;
        *self.newcomers.entry(id).or_default() += 1;
        self.moved.remove(&id)
    }

    /// Returns whether the items of a list get the labels 0, 1, 2 …. A path such as `list.1` then names an item.
    fn numbers_items(&self, old: Option<BagNode<'a>>) -> bool {
        let Style {
            is_replica,
            is_update,
            options,
            ..
        } = self.style;
        match old.filter(|old| old.is_bag()) {
            // With numeric labels, identical first writes on two replicas merge into one list without duplicates.
            _ if is_replica => {
                options.is_typed && !is_update && !options.unique_labels && old.is_none()
            }
            Some(bag) if is_update => {
                let labels = || marks::children(bag).map(|item| item.label());
                options.is_typed
                    && (are_places(labels()) || !labels().any(|label| marks::is_item(label)))
            }
            _ => true,
        }
    }

    /// Returns the attribute [`marks::NUMBERS`] of a list. A writer of Rust types renumbers all items. Other writers
    /// only number appended items.
    fn numbers(&self, items: &[Planted], old: Option<BagNode<'_>>) -> Option<Value> {
        let labels = Vec::from_iter(items.iter().map(|item| &item.row.label));
        let old_labels = Vec::from_iter(
            old.into_iter()
                .flat_map(marks::children)
                .map(|item| item.label()),
        );
        let old_numbers = old.and_then(|old| old.attribute(marks::NUMBERS));
        if are_places(labels.iter().copied()) {
            return None;
        }
        match self.style.options.is_typed {
            true => (labels != old_labels || old_numbers.is_some()).then(|| true.into()),
            false => old_numbers
                .filter(|_| labels.starts_with(&old_labels))
                .cloned(),
        }
    }

    fn claim(&mut self, old: BagNode<'_>) -> Option<NodeId> {
        self.claimed.insert(old.id()).then(|| old.id())
    }

    fn seen_of(&self, old: Option<BagNode<'_>>) -> Option<&'a Document> {
        self.seen.get(&old?.id()).map(|(_, document)| *document)
    }

    fn seen_items(&self, old: Option<BagNode<'_>>) -> Option<&'a [Document]> {
        match self.seen_of(old)? {
            Document::List(items) => Some(items),
            _ => None,
        }
    }
}

/// Returns whether an item can keep this label in another list.
pub(super) fn is_unique(label: &str) -> bool {
    marks::is_item(label) && !marks::is_number(label)
}

fn are_places<'a>(labels: impl Iterator<Item = &'a Label>) -> bool {
    labels
        .enumerate()
        .all(|(place, label)| label.parse() == Ok(place))
}
