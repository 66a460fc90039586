//! Converts ("plants") a document into the bag nodes that replace the stored ones.

mod list_items;

use std::borrow::Cow;
use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::document::Document;
use dhlrs_bag::marks::{self, Shape};
use dhlrs_bag::{Attributes, BagNode, Label, NodeId, Text, Value};
use dhlrs_blob::BlobId;

use crate::base::by_key;
use crate::changed_fields::{ChangedFields, compared_children};
use crate::digest::Digest;
use crate::error::{PlanError, PlanErrorKind, invalid};
use crate::labels::{UniqueLabels, key_label};
use crate::planted::{Planted, PlantedContent};
use crate::scalars::with_stored_type;
use crate::seen::{Seen, is_opaque, reads_as};
use crate::{Context, files, item_matcher};

/// The maximum number of stored bag nodes that a store compares with a document. The comparison occupies the store's
/// thread, so a caller plans a larger write on a copy.
pub const PAIRED_NODES_MAX: usize = 250_000;

/// The way in which a document replaces stored content.
#[derive(Clone, Copy)]
pub(crate) struct Style<'a> {
    pub(crate) context: &'a Context<'a>,
    pub(crate) labels: &'a UniqueLabels<'a>,
    pub(crate) is_typed: bool,
    /// Whether the write is a difference, which must not replace a resolver.
    pub(crate) is_update: bool,
    /// Whether the tree is a caller's copy.
    pub(crate) is_copy: bool,
    /// The view of a Rust type. `None`: the writer sees all content.
    pub(crate) seen: Option<&'a Seen<'a>>,
    /// The only fields that the document stands for. `None`: it stands for the whole bag node.
    pub(crate) changed: Option<&'a ChangedFields<'a>>,
}

impl<'a> Style<'a> {
    /// Converts a document, and reports whether bag nodes must be moved or opened before the rest is written.
    pub(crate) fn plant(
        self,
        document: &Document,
        old: Option<BagNode<'a>>,
    ) -> Result<(Planted<'a>, bool), PlanError> {
        let label = old.map_or_else(|| key_label("value"), |old| Ok(old.label().clone()))?;
        let mut planter = Planter::new(self, old, BTreeMap::new());
        let mut planted = planter.node(label.clone(), document, old)?;
        // Only a complete pass reveals which items have moved between lists.
        let moved = planter.moved_items(old);
        if !moved.is_empty() {
            planter = Planter::new(self, old, moved);
            planted = planter.node(label, document, old)?;
        }
        Ok((planted, planter.rearranges))
    }

    /// Refuses content that would take the store too long to compare.
    pub(crate) fn check_size(self, old: BagNode<'_>) -> Result<(), PlanError> {
        let fits = || match self.changed_in(Some(old)) {
            Some(changed) => {
                let mut below = changed.nodes.iter().flat_map(BagNode::stored_walk);
                below.nth(PAIRED_NODES_MAX).is_none()
            }
            None => old.stored_walk().nth(PAIRED_NODES_MAX).is_none(),
        };
        if self.is_copy || fits() {
            return Ok(());
        }
        Err(PlanErrorKind::TooLarge.because(format!(
            "`{}` has over {PAIRED_NODES_MAX} bag nodes, so a transaction cannot rewrite it: write it alone, or \
             write its parts",
            old.path()
        )))
    }

    fn changed_in(self, bag: Option<BagNode<'_>>) -> Option<&'a ChangedFields<'a>> {
        self.changed
            .filter(|changed| bag.is_some_and(|bag| changed.are_in(bag)))
    }

    /// Whether the bag node has a TTL, or attributes other than marks.
    fn has_own_metadata(self, node: BagNode<'_>) -> bool {
        let mut names = node.attributes().iter();
        names.any(|(name, _)| !marks::ALL.contains(&name.as_str()))
            || self
                .context
                .has_ttl
                .is_some_and(|has_ttl| has_ttl(node.id()))
    }
}

struct Planter<'a> {
    style: Style<'a>,
    /// The bag node that the document replaces.
    top: Option<BagNode<'a>>,
    /// The files at and below `top`.
    old_files: OnceCell<BTreeSet<BlobId>>,
    /// The old items that the document has moved to another list, by their identity.
    moved: BTreeMap<Digest, BagNode<'a>>,
    /// The old list items that are paired with a new one.
    claimed: BTreeSet<NodeId>,
    /// The old bags that stay unchanged.
    kept: BTreeSet<NodeId>,
    /// The number of items with each identity that match no old item.
    newcomers: BTreeMap<Digest, usize>,
    /// Whether an item changes its label or its list, or a list of scalars becomes a bag.
    rearranges: bool,
    /// Whether the written bag node may have old content, from which items can have moved.
    has_old: bool,
}

impl<'a> Planter<'a> {
    const fn new(
        style: Style<'a>,
        top: Option<BagNode<'a>>,
        moved: BTreeMap<Digest, BagNode<'a>>,
    ) -> Self {
        Self {
            style,
            top,
            old_files: OnceCell::new(),
            moved,
            claimed: BTreeSet::new(),
            kept: BTreeSet::new(),
            newcomers: BTreeMap::new(),
            rearranges: false,
            has_old: false,
        }
    }

    /// Returns the items whose identity has disappeared from one list, and appeared exactly once in another.
    fn moved_items(&self, top: Option<BagNode<'a>>) -> BTreeMap<Digest, BagNode<'a>> {
        let mut gone: BTreeMap<Digest, Vec<_>> = BTreeMap::new();
        let is_searched =
            |top: &BagNode<'_>| !self.newcomers.is_empty() && self.style.check_size(*top).is_ok();
        let mut bags = Vec::from_iter(top.filter(is_searched));
        while let Some(bag) = bags.pop() {
            let is_list = marks::items(bag).is_some();
            let children = compared_children(bag, self.style.changed).into_iter();
            for child in children.filter(|child| !child.is_overlay()) {
                if is_list
                    && !self.claimed.contains(&child.id())
                    && let Some(id) = self.view(child).as_deref().and_then(item_matcher::identity)
                {
                    gone.entry(id).or_default().push(child);
                }
                if child.is_bag() && !self.kept.contains(&child.id()) {
                    bags.push(child);
                }
            }
        }
        gone.retain(|id, nodes| nodes.len() == 1 && self.newcomers.get(id) == Some(&1));
        gone.into_iter().map(|(id, nodes)| (id, nodes[0])).collect()
    }

    fn node(
        &mut self,
        label: Label,
        document: &Document,
        old: Option<BagNode<'a>>,
    ) -> Result<Planted<'a>, PlanError> {
        self.has_old |= old.is_some_and(|old| old.is_bag());
        if let Some(old) = old.filter(|old| self.is_unchanged(*old, document)) {
            return Ok(self.keep(label, old));
        }
        if self.style.is_update && old.is_some_and(|old| old.resolver().is_some()) {
            return Err(PlanErrorKind::ResolverGuard.because(format!(
                "`{label}` has a resolver, which an update would replace: write the other fields with a patch"
            )));
        }
        let mut attributes = old.map_or_else(Attributes::new, files::other_attributes);
        let is_top = old.map(|old| old.id()) == self.top.map(|top| top.id());
        let is_whole = self.style.writes_whole(document, old, is_top);
        let (content, shape) = match document {
            _ if let Some(file) = self.file(document)? => {
                attributes.merge(&file);
                (PlantedContent::Value(Value::Null), None)
            }
            Document::Scalar(value) => {
                let stored = old.and_then(|old| old.stored_value());
                let value = with_stored_type(value, stored, self.style.is_typed);
                (PlantedContent::Value(value), None)
            }
            Document::List(items) => match self.flat(items, old) {
                Some(list) => (PlantedContent::Value(list), None),
                None => {
                    // A replacement does not first convert the old scalars into items.
                    let old = old.filter(|old| old.is_bag() || !is_whole);
                    (
                        PlantedContent::Bag(self.items(items, old)?),
                        Some(Shape::List),
                    )
                }
            },
            Document::Object(members) => {
                files::refuse_extended(members)?;
                // A later write or removal could leave the bag with the labels 0, 1, 2 …, which read as a list.
                let needs_mark = members.is_empty() && self.style.changed_in(old).is_none()
                    || members.iter().any(|(key, _)| key.as_str() == "0")
                    || old.is_some_and(|old| Shape::of(old.attributes()) == Some(Shape::Object));
                let children = self.members(members, old)?;
                (
                    PlantedContent::Bag(children),
                    needs_mark.then_some(Shape::Object),
                )
            }
        };
        let mut planted = Planted {
            label,
            attributes,
            content,
            origin: old,
            is_whole,
        };
        planted.mark(
            marks::SHAPE,
            shape.map_or(Value::Null, |shape| shape.name().into()),
        );
        planted.mark(marks::NUMBERS, Value::Null);
        Ok(planted)
    }

    /// Returns the attributes of the file that a document attaches. `None`: the document is ordinary data.
    fn file(&self, document: &Document) -> Result<Option<Attributes>, PlanError> {
        if !files::is_description(document) {
            return Ok(None);
        }
        let Some((blob, attributes)) = files::parse(document) else {
            if self.style.is_typed {
                return Ok(None);
            }
            return Err(invalid(
                "a `$file` must have `hash` and `size`, and may have `name` and `type`; write your own key as `$$file`",
            ));
        };
        let old_files = self.old_files.get_or_init(|| {
            let below = self.top.iter().flat_map(BagNode::stored_walk);
            let nodes = below.map(|visited| visited.node).chain(self.top);
            nodes
                .filter_map(|node| files::blob_of(node.attributes()))
                .collect()
        });
        if old_files.contains(&blob) || (self.style.context.has_file)(blob) {
            return Ok(Some(attributes));
        }
        Err(PlanErrorKind::NoBlob.because(format!(
            "this write cannot attach the file {}: upload it to this store, or leave it out",
            blob.hash
        )))
    }

    fn is_unchanged(&self, old: BagNode<'_>, document: &Document) -> bool {
        if matches!(document, Document::Scalar(value) if old.stored_value() == Some(value)) {
            return true;
        }
        match self.style.seen {
            Some(seen) => seen.get(&old.id()) == Some(&document),
            None => reads_as(old, document),
        }
    }

    fn keep(&mut self, label: Label, old: BagNode<'a>) -> Planted<'a> {
        if old.is_bag() {
            self.kept.insert(old.id());
        }
        Planted {
            label,
            attributes: old.attributes().clone(),
            content: PlantedContent::Kept(old),
            origin: Some(old),
            is_whole: false,
        }
    }

    fn members(
        &mut self,
        members: &[(Text, Document)],
        old: Option<BagNode<'a>>,
    ) -> Result<Vec<Planted<'a>>, PlanError> {
        // The items of a list are no members, whatever their labels are.
        let old = old.filter(|old| old.stored_value().is_none() && !marks::is_marked_list(*old));
        let seen = match self.seen_of(old) {
            Some(Document::Object(seen)) => Some(by_key(seen)),
            _ => None,
        };
        let mut children = Vec::with_capacity(members.len());
        for (key, member) in members {
            let label = key_label(key.as_str())?;
            let shown = old.and_then(|bag| bag.child(&label));
            // A default of the writer's type, or a derived value, is stored only if the writer has changed it.
            let is_implied = match shown {
                None => seen.as_ref().and_then(|seen| seen.get(key)) == Some(&member),
                Some(shown) => shown.is_overlay() && reads_as(shown, member),
            };
            if is_implied {
                continue;
            }
            let mut child = match shown.filter(|node| !node.is_overlay()) {
                Some(old) if seen.is_none() && is_opaque(old) => self.keep(label, old),
                old => self.node(label, member, old)?,
            };
            if key.as_str() != child.label.as_str() {
                child.mark(marks::KEY, key.clone());
            }
            children.push(child);
        }
        let Some(old) = old else {
            return Ok(children);
        };
        if seen.is_some() {
            let written = BTreeSet::from_iter(children.iter().map(|child| child.label.clone()));
            for undeclared in old.children().filter(|old| !written.contains(old.label())) {
                if self.seen_of(Some(undeclared)).is_none() {
                    children.push(self.keep(undeclared.label().clone(), undeclared));
                }
            }
        }
        if let Some(&ChangedFields { last_other, .. }) = self.style.changed_in(Some(old)) {
            let at = children.partition_point(|child| {
                child
                    .origin
                    .is_some_and(|own| own.index() < last_other.index())
            });
            children.insert(at, self.keep(last_other.label().clone(), last_other));
        }
        // A Rust type has its own field order, and JavaScript puts numeric keys first.
        let has_numbers = || children.iter().any(|child| marks::is_number(&child.label));
        if seen.is_some() || self.style.is_update && has_numbers() {
            children.sort_by_cached_key(|child| child.origin.map_or(u64::MAX, |old| old.index()));
        }
        Ok(children)
    }

    fn seen_of(&self, old: Option<BagNode<'_>>) -> Option<&'a Document> {
        self.style.seen?.get(&old?.id()).copied()
    }

    /// Returns a bag node as its writer has read it. `None`: the writer's type has no place for it.
    fn view(&self, old: BagNode<'_>) -> Option<Cow<'a, Document>> {
        match self.style.seen {
            Some(_) => self.seen_of(Some(old)).map(Cow::Borrowed),
            None => Some(Cow::Owned(Document::of(old))),
        }
    }
}
