//! The structure of a document without its values: enough to turn the labels of a path into a JSON Pointer.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::io::Write;

use dhlrs_bag::Attributes;
use dhlrs_bag::formats::JsonDocumentWriter;
use dhlrs_bag::marks::{self, Rank, Shape};
use dhlrs_json::document::value_json;
use dhlrs_node_core::RowStream;
use dhlrs_path::Path;
use dhlrs_wire::ReadRow;
use tempfile::SpooledTempFile;

use crate::read::{Document, LIST_BYTES_MAX};
use crate::response::failure::Failure;
use crate::response::spool::{Room, Spool, Taken};
use crate::stream::lists::is_telling;

/// The maximum number of bags and list items in the outlines of one subscription. A larger list is sent whole.
const OUTLINE_NODES_MAX: usize = 200_000;
/// The estimated memory of a bag or a list item in an outline.
const OUTLINE_NODE_BYTES: usize = 160;

/// The number of bags and list items in outlines, whose memory is reserved.
#[derive(Debug)]
pub(super) struct NodeCount {
    /// More than [`OUTLINE_NODES_MAX`] if the room is full.
    nodes: usize,
    memory: Taken,
}

impl NodeCount {
    pub(super) fn new(room: &Room) -> Self {
        let memory = room.take();
        Self { nodes: 0, memory }
    }

    pub(super) fn add_one(&mut self) {
        let has_room = self.memory.grow(OUTLINE_NODE_BYTES).is_ok();
        self.nodes += if has_room { 1 } else { OUTLINE_NODES_MAX + 1 };
    }

    pub(super) fn add(&mut self, other: Self) {
        self.nodes += other.nodes;
        self.memory.absorb(other.memory);
    }

    pub(super) const fn is_too_large(&self) -> bool {
        self.nodes > OUTLINE_NODES_MAX
    }

    pub(super) const fn fits_beside(&self, other: &Self) -> bool {
        self.nodes + other.nodes <= OUTLINE_NODES_MAX
    }
}

#[derive(Debug)]
pub(super) struct Outline {
    /// The revision at which the bag node was read. The reader has all its changes up to this one.
    pub(super) revision: u64,
    pub(super) children: Children,
    /// The outlines of the children, by label. A plain value has none.
    pub(super) inner: BTreeMap<Box<str>, Box<Self>>,
}

#[derive(Debug)]
pub(super) enum Children {
    /// The number of members of an object whose labels are its keys.
    Members(u64),
    /// The items of a marked list, in order.
    Items(Vec<Item>),
    /// A change does not reveal the new JSON of this bag node: an attachment, a resolver, or another list-like bag.
    Opaque,
}

#[derive(Debug)]
pub(super) struct Item {
    rank: Rank,
    label: Box<str>,
}

/// A document with its outline, from one read.
pub(super) struct Outlined {
    pub(super) document: Document,
    /// `None`: the document is missing, a plain value or too large, or its path has a position.
    pub(super) outline: Option<Outline>,
    pub(super) nodes: NodeCount,
    /// The revision of the last change in the document. 0: the path names no bag node by its labels.
    pub(super) changed_at: u64,
}

impl Outline {
    fn new(row: &ReadRow, revision: u64) -> Option<Self> {
        let children = match (&row.value, Shape::of(&row.attributes)) {
            _ if row.resolver.is_some() => Children::Opaque,
            (Some(_), _) => row.attributes.get(marks::BLOB).map(|_| Children::Opaque)?,
            (None, Some(Shape::List)) => Children::Items(Vec::new()),
            (None, _) => Children::Members(0),
        };
        Some(Self {
            revision,
            children,
            inner: BTreeMap::new(),
        })
    }

    /// Returns whether the bag stays an object or a list if it gets a child with this label.
    pub(super) fn admits(&self, label: &str) -> bool {
        match self.children {
            Children::Members(_) => !is_telling(label),
            Children::Items(_) => marks::is_item(label),
            Children::Opaque => false,
        }
    }

    /// Returns the step of a JSON Pointer that leads to a child. `None`: the list lacks this item.
    pub(super) fn step(&self, label: &str) -> Option<String> {
        match &self.children {
            Children::Items(items) => index_of(items, label).map(|index| format!("/{index}")),
            _ => Some(format!("/{}", label.replace('~', "~0").replace('/', "~1"))),
        }
    }

    pub(super) fn insert(&mut self, label: &str, attributes: &Attributes) {
        match &mut self.children {
            Children::Members(members) => *members += 1,
            Children::Items(items) => {
                let item = Item::new(label, attributes);
                let index = items.partition_point(|other| other.compare(&item).is_lt());
                items.insert(index, item);
            }
            Children::Opaque => {}
        }
    }

    /// Removes a child from the order or the count, but keeps its outline.
    pub(super) fn remove(&mut self, label: &str) {
        match &mut self.children {
            Children::Members(members) => *members = members.saturating_sub(1),
            Children::Items(items) => {
                if let Some(index) = index_of(items, label) {
                    items.remove(index);
                }
            }
            Children::Opaque => {}
        }
    }
}

impl Item {
    fn new(label: &str, attributes: &Attributes) -> Self {
        Self {
            rank: Rank::of(label, attributes),
            label: label.into(),
        }
    }

    fn compare(&self, other: &Self) -> Ordering {
        let ranks = self.rank.cmp(&other.rank);
        ranks.then_with(|| marks::label_order(&self.label, &other.label))
    }
}

/// Most items have the rank of their label. The others need a scan.
fn index_of(items: &[Item], label: &str) -> Option<usize> {
    let unmoved = Item::new(label, &Attributes::new());
    let found = items.binary_search_by(|item| item.compare(&unmoved)).ok();
    found.or_else(|| items.iter().position(|item| *item.label == *label))
}

impl Outlined {
    /// `rows` are those of a read of `path`.
    pub(super) async fn read(
        mut rows: RowStream,
        path: &Path<'_>,
        mut json: Spool,
        room: &Room,
    ) -> Result<Self, Failure> {
        let revision = rows.revision();
        let mut builder = Builder {
            revision: revision.number,
            open: Vec::new(),
            nodes: NodeCount::new(room),
            changed_at: 0,
        };
        let top = rows.next().await?;
        if let Some(top) = &top {
            builder.push(top);
            if let Some(value) = &top.value {
                json.write_all(value_json(value, &top.attributes).as_bytes())?;
            } else {
                let spool = SpooledTempFile::new(LIST_BYTES_MAX);
                let mut writer = JsonDocumentWriter::new(&mut json, spool, None)
                    .of(&top.attributes)
                    .with_types();
                while let Some(row) = rows.next().await? {
                    builder.push(&row);
                    writer.row(&row.into_branch_row()?)?;
                }
                writer.finish(&top.attributes)?;
            }
        } else {
            json.write_all(b"null")?;
        }
        let is_there = top.is_some();
        let is_exact = top.is_some_and(|top| top.name == path.as_str());
        let outline = builder.close_to(0);
        Ok(Self {
            document: Document {
                json,
                revision,
                is_there,
            },
            outline: outline.filter(|_| is_exact && !builder.nodes.is_too_large()),
            nodes: builder.nodes,
            changed_at: if is_exact { builder.changed_at } else { 0 },
        })
    }
}

/// Builds an outline from rows in pre-order.
struct Builder {
    revision: u64,
    /// The ancestors of the next row, with their labels.
    open: Vec<(Box<str>, Outline)>,
    nodes: NodeCount,
    changed_at: u64,
}

impl Builder {
    fn push(&mut self, row: &ReadRow) {
        self.changed_at = self.changed_at.max(row.revision);
        if self.nodes.is_too_large() {
            self.open.clear();
            self.nodes.memory.release();
            return;
        }
        self.close_to(row.depth.into());
        let own = Outline::new(row, self.revision);
        let mut is_counted = own.is_some();
        if let Some((_, bag)) = self.open.last_mut() {
            if !bag.admits(&row.name) {
                bag.children = Children::Opaque;
            }
            if let Children::Items(items) = &mut bag.children {
                items.push(Item::new(&row.name, &row.attributes));
                is_counted = true;
            } else {
                bag.insert(&row.name, &row.attributes);
            }
        }
        if is_counted {
            self.nodes.add_one();
        }
        self.open
            .extend(own.map(|own| (row.name.as_str().into(), own)));
    }

    /// Returns the top, if it is closed.
    fn close_to(&mut self, depth: usize) -> Option<Outline> {
        while self.open.len() > depth {
            let (label, mut bag) = self.open.pop()?;
            match &mut bag.children {
                Children::Items(items) => items.sort_by(Item::compare),
                Children::Opaque => bag.inner.clear(),
                Children::Members(_) => {}
            }
            let Some((_, parent)) = self.open.last_mut() else {
                return Some(bag);
            };
            parent.inner.insert(label, Box::new(bag));
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_outlines_of_all_streams_share_one_room() {
        let room = Room::new(3 * OUTLINE_NODE_BYTES as u64);
        let counted = |nodes| {
            let mut count = NodeCount::new(&room);
            (0..nodes).for_each(|_| count.add_one());
            count
        };
        let mut kept = counted(1);
        kept.add(counted(1));
        assert!(counted(2).is_too_large());
        assert!(!counted(1).is_too_large());
        drop(kept);
        assert!(!counted(3).is_too_large());
    }
}
