//! Conflicts: results of concurrent events at one bag node that need human review.

use dhlrs_bag::{Attributes, Name, NodeId, Value, marks};
use dhlrs_clock::Stamp;
use dhlrs_feed::Cell;
use dhlrs_identity::PublicKey;
use dhlrs_policy::Sibling;

use crate::log::rank::Rank;
use crate::tree::cells::is_original;
use crate::tree::contested::is_lost_text;
use crate::tree::node::Node;
use crate::tree::rivals::OPENED;
use crate::tree::shares::sibling;
use crate::tree::world::World;
use crate::tree::{Covering, last_stamp};
use crate::view::lost_texts::LostTexts;
use crate::{RemovedRecord, TreeView};

/// The kind of a conflict.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ConflictKind {
    /// Different values were written concurrently, and no policy has merged them.
    Concurrent,
    /// Children hide a value.
    Hidden,
    /// A sibling has won the label, so this bag node appears as `label~ID`.
    Label,
    /// The bag was removed during a concurrent write. Either the conflict has its whole record, or the written part survives.
    Removed,
    /// Another replica has given the `id` of this item to an earlier item of the list.
    Duplicate,
    /// A value was replaced whole, beside another write of it or an edit inside it. The conflict has the losing value as its
    /// record.
    Replaced,
}

impl ConflictKind {
    /// The name of the kind: `concurrent`, `hidden`, `label`, `removed`, `duplicate` or `replaced`.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Concurrent => "concurrent",
            Self::Hidden => "hidden",
            Self::Label => "label",
            Self::Removed => "removed",
            Self::Duplicate => "duplicate",
            Self::Replaced => "replaced",
        }
    }

    /// The kind with this [name](Self::name).
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        let all = [
            Self::Concurrent,
            Self::Hidden,
            Self::Label,
            Self::Removed,
            Self::Duplicate,
            Self::Replaced,
        ];
        all.into_iter().find(|kind| kind.name() == name)
    }
}

/// One conflict of a bag node.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct NodeConflict {
    /// The kind.
    pub kind: ConflictKind,
    /// The attribute whose values conflict. `None`: the conflict concerns the bag node itself.
    pub attribute: Option<Name>,
    /// The conflicting values, oldest first. For a label conflict, these are the claims of this child and of the
    /// winning sibling. For a removed bag, they are a null that represents the removal, and the latest value in the
    /// bag.
    pub values: Vec<Sibling>,
    /// For a conflict on the attribute `blob`, the attributes `blob`, `size`, `mime` and `file` of each conflicting
    /// attachment. Empty for other conflicts.
    pub files: Vec<Attributes>,
    /// The record that was removed whole, or the value that has lost to a replacement. `None`: the conflict is in the tree.
    pub record: Option<RemovedRecord>,
}

impl NodeConflict {
    pub(crate) const fn new(kind: ConflictKind, values: Vec<Sibling>) -> Self {
        Self {
            kind,
            attribute: None,
            values,
            files: Vec::new(),
            record: None,
        }
    }
}

/// The conflicts in the current tree of a replica.
#[derive(Clone, Copy, Debug)]
pub struct ConflictReader<'a> {
    pub(crate) view: TreeView<'a>,
}

impl ConflictReader<'_> {
    /// Returns the conflicts of a visible bag node. Conflicts survive compaction, but some may be missing up to the
    /// timestamp [`Reducer::lacks_conflicts_upto`](crate::Reducer::lacks_conflicts_upto).
    #[must_use]
    pub fn conflicts_of(self, id: NodeId) -> Vec<NodeConflict> {
        let head = self.view.head;
        let Some(node) = head.node(id) else {
            return Vec::new();
        };
        let mut conflicts = Vec::new();
        let mut note = |kind, attribute: Option<Name>, values: Vec<Sibling>| {
            if !values.is_empty() {
                let is_file = attribute.as_deref() == Some(marks::BLOB);
                let hashes = values.iter().filter(|_| is_file);
                conflicts.push(NodeConflict {
                    files: hashes.map(|hash| self.file_of(node, hash)).collect(),
                    attribute,
                    ..NodeConflict::new(kind, values)
                });
            }
        };
        let kind = match node.has_children() {
            true => ConflictKind::Hidden,
            false => ConflictKind::Concurrent,
        };
        let values = match self.view.merged.get(id) {
            Some(merged) if merged.is_in_conflict() => {
                head.tree.live_shares(&head.causality, node).values()
            }
            None if kind == ConflictKind::Concurrent => head.differing(node, &Cell::Scalar),
            None if node.inside().is_some_and(|inside| inside.hidden.is_some()) => {
                head.live_siblings(node, &Cell::Scalar)
            }
            Some(_) | None => Vec::new(),
        };
        let texts = LostTexts { view: self.view };
        note(kind, None, texts.with_marked_texts(node, values));
        for (cell, _) in node.cells.attributes() {
            if let Cell::Attribute(name) = cell
                && is_data(cell)
            {
                let values = head.differing(node, cell);
                note(ConflictKind::Concurrent, Some(name.clone()), values);
            }
        }
        if node.shows.is_displaced {
            note(ConflictKind::Label, None, self.claims(node));
        }
        note(
            ConflictKind::Removed,
            None,
            self.remains(node).unwrap_or_default(),
        );
        conflicts
    }

    /// The hashes in all conflicts of attachments, each with its bag node. O(bag nodes).
    #[doc(hidden)]
    #[must_use]
    pub fn concurrent_hashes(self) -> Vec<(NodeId, Value)> {
        let Ok(cell) = Name::new(marks::BLOB).map(Cell::Attribute) else {
            return Vec::new();
        };
        let nodes = self.view.head.tree.nodes.pages.with_attributes();
        let attached = nodes.filter(|node| !node.cells.get(&cell).is_empty());
        let hashes = attached.flat_map(|node| {
            let id = node.home.id();
            let hashes = self.view.head.differing(&node, &cell);
            hashes.into_iter().map(move |hash| (id, hash.value))
        });
        hashes.collect()
    }

    /// The attributes of the files that an author has attached after a timestamp, also if they have lost a conflict.
    /// O(bag nodes).
    #[doc(hidden)]
    #[must_use]
    pub fn files_of(self, author: PublicKey, after: Stamp) -> Vec<(Stamp, Attributes)> {
        let Ok(cell) = Name::new(marks::BLOB).map(Cell::Attribute) else {
            return Vec::new();
        };
        let is_new =
            |(rank, _): &(Rank, Value)| rank.stamp > after && rank.dot().feed.author == author;
        let mut files = Vec::new();
        let nodes = self.view.head.tree.nodes.pages.with_attributes();
        for node in nodes.filter(|node| node.cells.get(&cell).iter().any(is_new)) {
            let hashes = self.view.head.live_siblings(&node, &cell);
            let own = hashes.iter().filter(|hash| hash.author == author);
            files.extend(own.map(|hash| (hash.stamp, self.file_of(&node, hash))));
        }
        files
    }

    /// The attributes that were written together with the hash of an attachment.
    fn file_of(self, node: &Node, hash: &Sibling) -> Attributes {
        // Compaction keeps only one of several equal values, possibly from a different author.
        let distance = |other: &Sibling| {
            (
                other.author != hash.author,
                other.stamp.to_bits().abs_diff(hash.stamp.to_bits()),
            )
        };
        let attributes = marks::FILE_ATTRIBUTES.into_iter().filter_map(|name| {
            let name = Name::new(name).ok()?;
            let cell = Cell::Attribute(name.clone());
            let values = self.view.head.live_siblings(node, &cell);
            Some((name, values.into_iter().min_by_key(distance)?.value))
        });
        attributes.filter(|(_, value)| !value.is_null()).collect()
    }

    /// For a bag that was removed but is still visible, returns the removal and the bag's latest value. Returns `None`
    /// if the bag was not removed, or if an author added a bag node to it after seeing the removal. Saving the whole
    /// record adds such bag nodes, without writing an event for the bag itself.
    pub(crate) fn remains(self, bag: &Node) -> Option<Vec<Sibling>> {
        let head = self.view.head;
        let removal = self.removal_of(bag).or_else(|| head.nulling(bag))?;
        let written = head
            .subtree(bag)
            .flat_map(|node| head.live_siblings(node, &Cell::Scalar));
        let latest = written.max_by_key(|value| value.stamp);
        let mut values = vec![sibling(&removal, &Value::Null)];
        values.extend(latest);
        values.sort_by_key(|value| value.stamp);
        Some(values)
    }

    fn removal_of(self, bag: &Node) -> Option<Rank> {
        let head = self.view.head;
        let has_removals = !head.tree.removes.is_empty() || !head.kept.removals.is_empty();
        if !has_removals || !bag.shows.is_shown || self.view.value_of(bag).is_some() {
            return None;
        }
        let in_tree = head.removal(bag);
        let removal = in_tree.or_else(|| head.kept.removals.get(&bag.home.id()).copied())?;
        let follows_removal = |rank: &Rank| match in_tree {
            Some(_) => *rank > removal && head.causality.follows(&rank.dot(), &removal.dot()),
            None => !head.kept.marked.contains(&rank.dot()),
        };
        (!head.has_assertion(bag, follows_removal)).then_some(removal)
    }

    /// Returns the two sides of a label conflict: the latest event that gave the label to this bag node, and the latest
    /// that gave it to the winning sibling.
    fn claims(self, node: &Node) -> Vec<Sibling> {
        let (tree, causality) = (&self.view.head.tree, &self.view.head.causality);
        let Some((bag, label)) = node.parent().zip(node.label()) else {
            return Vec::new();
        };
        let keeper = tree.keeper(bag, &label).and_then(|id| tree.nodes.get(&id));
        let claims = keeper.into_iter().chain([node]).filter_map(|claimant| {
            let covering = Covering::of(tree, causality, claimant.home.id());
            let claims = claimant.origin.assertions().iter();
            let claims = claims.chain(&claimant.rare().renames);
            claims.max_by_key(|rank| (!covering.kills(&rank.dot()), **rank))
        });
        let mut claims: Vec<_> = claims.collect();
        claims.sort_unstable();
        let label = Value::from(label.as_str());
        Vec::from_iter(claims.into_iter().map(|rank| sibling(rank, &label)))
    }

    pub(crate) fn files_version(self) -> u64 {
        let tree = &self.view.head.tree;
        let edits = tree.overruled.values().flat_map(|editors| editors.values());
        let edits = edits.map(|stamp| stamp.to_bits());
        let kept = self.view.head.kept.records.iter().count() as u64;
        let hidden = tree.rivals.lost.keys().chain(&tree.rivals.shadowing);
        let hidden = hidden.map(|id| u128::from_le_bytes(*id.as_bytes()) as u64);
        let terms = edits.chain(hidden).chain([kept]);
        terms.fold(tree.contested.files, u64::wrapping_add)
    }
}

impl World {
    /// Returns the live writes of a cell, including those that compaction has taken out of the tree. The winner comes
    /// last.
    pub(crate) fn concurrent_writes(&self, id: NodeId, cell: &Cell) -> Vec<(Rank, Value)> {
        let mut writes = self.tree.live_writes(&self.causality, id, cell);
        if let Some(losers) = self.kept.cells.get(&(id, cell.clone()))
            && writes.iter().any(|(rank, _)| *rank == losers.winner)
        {
            writes.extend(losers.writes.iter().cloned());
            writes.sort_by_key(|(rank, _)| *rank);
        }
        if writes.len() > 1
            && let Some(item) = self.tree.nodes.get(&id)
        {
            let is_edit = |value: &Value| !is_original(&item.home, cell, value);
            writes.sort_by_key(|(_, value)| is_edit(value));
            // The conversion of a list of scalars is no rival of an edit, but a return to the original value is.
            if writes.iter().any(|(_, value)| is_edit(value)) {
                writes.retain(|(rank, value)| is_edit(value) || !item.is_created_with(rank));
            }
        }
        writes
    }

    pub(crate) fn live_siblings(&self, node: &Node, cell: &Cell) -> Vec<Sibling> {
        let writes = self.concurrent_writes(node.home.id(), cell);
        Vec::from_iter(writes.iter().map(|(rank, value)| sibling(rank, value)))
    }

    /// Returns the live writes of a cell, or nothing if their values are all equal.
    fn differing(&self, node: &Node, cell: &Cell) -> Vec<Sibling> {
        let id = node.home.id();
        match self.has_several_writes(node, cell) && differ(&self.concurrent_writes(id, cell)) {
            true => self.live_siblings(node, cell),
            false => Vec::new(),
        }
    }

    pub(crate) fn has_several_writes(&self, node: &Node, cell: &Cell) -> bool {
        let kept = &self.kept.cells;
        node.cells.get(cell).len() > 1 || kept.contains_key(&(node.home.id(), cell.clone()))
    }

    /// Returns the latest Remove or Clear that deleted a bag node. Returns `None` if a Create or Move of the node is
    /// still effective, or if no removal is known.
    pub(crate) fn removal(&self, node: &Node) -> Option<Rank> {
        let tree = &self.tree;
        let covering = Covering::of(tree, &self.causality, node.home.id());
        let mut latest = None;
        // Consider only the winning Move. A losing Move keeps the bag node alive, but preserves none of the node's
        // content.
        let last_move = node.rare().edge.as_ref().map(|edge| &edge.rank);
        let creates = node.origin.assertions().iter();
        let creates = creates.filter(|_| last_move.is_none());
        for assertion in creates.chain(last_move) {
            let dot = assertion.dot();
            let killers = covering.killers(None, &dot).map(|killer| {
                // A checkpoint has no timestamps of Removes.
                let stamp = tree.removes.get(killer).map(|remove| remove.stamp);
                let known = stamp.filter(|stamp| *stamp != last_stamp());
                Rank::new(known.unwrap_or(assertion.stamp), *killer)
            });
            latest = latest.max(Some(killers.max()?));
        }
        latest
    }

    /// Returns the Write of a null that has replaced a bag, if a concurrent write has kept a field. A later Create of the bag
    /// or of a field settles this conflict.
    fn nulling(&self, bag: &Node) -> Option<Rank> {
        if !bag.has_children() || bag.cells.get(&Cell::Scalar).is_empty() {
            return None;
        }
        let id = bag.home.id();
        let winner = self.concurrent_writes(id, &Cell::Scalar).pop();
        let (null, _) = winner.filter(|(_, value)| value.is_null())?;
        let nodes = self.tree.children(id).chain([id]);
        let nodes = nodes.filter_map(|id| self.tree.nodes.get(&id));
        let is_refilled = nodes
            .flat_map(|node| node.origin.assertions())
            .any(|rank| *rank > null);
        let mut fields = self.tree.children(id);
        let has_remnant = fields.any(|field| !self.tree.is_asserted(&self.causality, field));
        (has_remnant && !is_refilled).then_some(null)
    }

    /// Whether a bag or one of its visible descendants has a Create or Move that satisfies `is_wanted`.
    pub(crate) fn has_assertion(&self, bag: &Node, is_wanted: impl Fn(&Rank) -> bool) -> bool {
        self.subtree(bag)
            .any(|node| node.origin.assertions().iter().any(&is_wanted))
    }

    /// A bag and its visible descendants.
    fn subtree<'a>(&'a self, bag: &'a Node) -> impl Iterator<Item = &'a Node> {
        let mut open = vec![bag];
        let mut last: Option<&Node> = None;
        std::iter::from_fn(move || {
            let children = last
                .into_iter()
                .flat_map(|node| self.tree.children(node.home.id()));
            open.extend(children.filter_map(|id| self.tree.nodes.get(&id)));
            last = open.pop();
            last
        })
    }
}

/// Whether a person has to choose between the values of a cell. The attributes that mark a bag as a list are not data.
pub(crate) fn is_data(cell: &Cell) -> bool {
    !matches!(cell, Cell::Attribute(name) if [marks::POSITION, marks::NUMBERS, OPENED].contains(&name.as_str()))
        && !is_lost_text(cell)
}

pub(crate) fn differ(writes: &[(Rank, Value)]) -> bool {
    writes
        .windows(2)
        .any(|pair| matches!(pair, [(_, a), (_, b)] if a != b))
}
