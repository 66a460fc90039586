//! Builds a removed record from the events that are still in the tree.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::{Attributes, Branch, Content, Label, NodeId, Row, Value, marks};
use dhlrs_feed::Cell;
use dhlrs_policy::{Policies, Shares};

use crate::log::rank::Rank;
use crate::records::markers::Editors;
use crate::records::overruled::{Overruled, RemovedRecord};
use crate::records::removal::Removal;
use crate::tree::cells::is_original;
use crate::tree::node::Node;
use crate::tree::rivals::is_opened;
use crate::tree::shares::{share_label, sibling};

pub(super) struct Rebuilder<'a> {
    removal: &'a Removal<'a>,
    policies: &'a Policies,
    edits: BTreeSet<Rank>,
    /// The values of the edits that the record shows.
    shown: BTreeMap<Rank, Value>,
    /// The values of the edits that have lost to another edit, or that children hide.
    losers: BTreeMap<Rank, Value>,
    /// The edited fields of hidden values. The fields of a new record share one rank.
    losing_fields: BTreeMap<(Rank, NodeId), Value>,
    losing_files: Vec<Attributes>,
}

impl<'a> Rebuilder<'a> {
    pub(super) const fn new(
        removal: &'a Removal<'a>,
        policies: &'a Policies,
        edits: BTreeSet<Rank>,
    ) -> Self {
        Self {
            removal,
            policies,
            edits,
            shown: BTreeMap::new(),
            losers: BTreeMap::new(),
            losing_fields: BTreeMap::new(),
            losing_files: Vec::new(),
        }
    }

    /// `None`: nothing of the record is known.
    pub(super) fn build(mut self, editors: Editors) -> Option<Overruled> {
        let mut rows = self.rows().into_iter();
        let top = rows.next()?;
        let content = match top.value {
            Some(value) => Content::Value(value),
            None => Branch::from_rows(rows.map(|row| Row {
                depth: row.depth - 1,
                ..row
            }))
            .ok()?
            .into(),
        };
        let Removal { tree, record, .. } = self.removal;
        let has_losers = !self.losers.is_empty() || !self.losing_fields.is_empty();
        let mut values = self.losers;
        values.extend(self.removal.rank().map(|rank| (rank, Value::Null)));
        for author in editors.keys() {
            let edits = self.edits.iter().rev();
            let mut edits = edits.filter(|rank| rank.dot().feed.author == *author);
            let value = edits.clone().find_map(|rank| self.shown.get(rank));
            let is_listed = edits.clone().any(|rank| values.contains_key(rank));
            if let Some(latest) = edits.next().filter(|_| value.is_some() || !is_listed) {
                values
                    .entry(*latest)
                    .or_insert(value.cloned().unwrap_or_default());
            }
        }
        let fields = self.losing_fields.into_iter();
        let mut values = Vec::from_iter(values);
        values.extend(fields.map(|((rank, _), value)| (rank, value)));
        values.sort_by_key(|(rank, _)| *rank);
        let ancestors = tree.way_up(record.home.id()).skip(1);
        let mut around = ancestors.filter_map(|id| tree.nodes.get(&id));
        Some(Overruled {
            home: record.home.clone(),
            editors,
            values,
            record: RemovedRecord {
                content,
                attributes: top.attributes,
                has_losers,
                losing_files: self.losing_files,
                is_inner: around.any(|bag| tree.is_record(bag)),
            },
        })
    }

    /// Returns the rows in document order. The record itself has depth 0.
    fn rows(&mut self) -> Vec<Row> {
        let mut nodes = Vec::new();
        let mut open = vec![(0, self.removal.record)];
        while let Some((depth, node)) = open.pop() {
            nodes.push((depth, node));
            let children = self.removal.tree.nodes.children(node);
            let mut children =
                Vec::from_iter(children.filter(|child| share_label(&child.home).is_none()));
            self.drop_losers(node, &mut children);
            children.sort_by_key(|child| {
                let place = child.present_orders().iter().max_by_key(|given| given.rank);
                (place.map(|given| (&given.key, given.rank)), child.home.id())
            });
            open.extend(children.into_iter().rev().map(|child| (depth + 1, child)));
        }
        // A bag lives as long as one of its children does, so the children come first.
        let mut rows: Vec<Row> = Vec::new();
        let mut labels = BTreeSet::new();
        for (depth, node) in nodes.into_iter().rev() {
            let has_children = rows.last().is_some_and(|next| next.depth > depth);
            let Some(mut row) = self.row(node, depth, has_children) else {
                continue;
            };
            // The label `label~ID` of a displaced bag node cannot be written back.
            if !labels.insert((node.parent(), row.label.clone())) {
                let kept = &row.label[..row.label.floor_char_boundary(128)];
                row.label = Label::new(&format!("{kept}-{}", node.home.id())).unwrap_or(row.label);
            }
            rows.push(row);
        }
        rows.reverse();
        rows
    }

    /// Leaves out the children that a [rival](crate::tree::rivals) would hide.
    fn drop_losers(&mut self, bag: &Node, children: &mut Vec<&Node>) {
        let Removal { tree, record, .. } = self.removal;
        let is_shadowing = bag.may_have_rivals()
            && bag.home != record.home
            && tree.has_later_list(&self.removal.other_removes(bag), bag) == Some(true);
        let removal = self.removal;
        let bid = |node: &Node| tree.bid_despite(&removal.other_removes(node), node);
        let replacements = children
            .iter()
            .filter(|child| child.has_whole_incarnation() && bid(child).is_some());
        let mut winners = BTreeMap::from_iter(replacements.map(|child| (child.label(), None)));
        for child in children.iter() {
            if let Some(winner) = winners.get_mut(&child.label()) {
                // As in a cell, an overruled edit wins over a value that the remover had seen.
                let is_edit = bid(child).is_some_and(|rank| self.edits.contains(&rank));
                *winner = (*winner).max(Some((is_edit, bid(child), child.home.id())));
            }
        }
        children.retain(|child| {
            let winner = winners.get(&child.label()).copied().flatten();
            let has_lost = is_shadowing || winner.is_some_and(|(.., id)| id != child.home.id());
            if has_lost && let Some(edit) = bid(child).filter(|rank| self.edits.contains(rank)) {
                let value = child.cells.get(&Cell::Scalar).last();
                self.losers.insert(
                    edit,
                    value.map(|(_, value)| value.clone()).unwrap_or_default(),
                );
            }
            if has_lost && bid(child).is_some() {
                self.note_losing_fields(child);
            }
            !has_lost
        });
    }

    /// Lists the edits inside a hidden value, for which the record has no place.
    fn note_losing_fields(&mut self, hidden: &Node) {
        let Removal { tree, .. } = self.removal;
        let mut open = Vec::from_iter(tree.nodes.children(hidden));
        while let Some(node) = open.pop() {
            open.extend(tree.nodes.children(node));
            let is_share = share_label(&node.home).is_some();
            for (rank, value) in node.cells.get(&Cell::Scalar).iter() {
                if self.edits.contains(rank) && !value.is_null() && !is_share {
                    self.losing_fields
                        .insert((*rank, node.home.id()), value.clone());
                }
            }
        }
    }

    /// `None`: the bag node was removed from the record.
    fn row(&mut self, node: &Node, depth: u16, has_children: bool) -> Option<Row> {
        let mut row = Row::bag(depth, node.label()?);
        for (cell, _) in node.cells.attributes() {
            if let (Cell::Attribute(name), Some((_, value))) = (cell, self.winner(node, cell))
                && !value.is_null()
                && !is_opened(cell)
            {
                row.attributes.insert(name.clone(), value);
            }
        }
        self.note_losing_files(node);
        row.value = self.value(node);
        if has_children && row.value.take().is_some() {
            let hidden = node.cells.get(&Cell::Scalar).iter();
            self.losers
                .extend(hidden.filter_map(|(rank, _)| self.shown.remove_entry(rank)));
        }
        let removes = self.removal.other_removes(node);
        let mut assertions = node.origin.assertions().iter();
        let is_created = assertions.any(|rank| !removes.kills(&rank.dot()));
        (is_created || has_children || row.value.is_some() || !row.attributes.is_empty())
            .then_some(row)
    }

    /// Of each losing file, only the hash stays among the values.
    fn note_losing_files(&mut self, node: &Node) {
        let mut files: BTreeMap<_, (bool, Attributes)> = BTreeMap::new();
        for (cell, writes) in node.cells.attributes() {
            let Cell::Attribute(name) = cell else {
                continue;
            };
            for (rank, value) in writes
                .iter()
                .filter(|_| marks::FILE_ATTRIBUTES.contains(&name.as_str()))
            {
                let (has_lost, file) = files.entry(rank.dot().feed).or_default();
                file.insert(name.clone(), value.clone());
                // The hash has the first of these names.
                if name.as_str() == marks::BLOB {
                    *has_lost = self.losers.contains_key(rank);
                } else if *has_lost {
                    self.losers.remove(rank);
                }
            }
        }
        self.losing_files.extend(
            files
                .into_values()
                .filter_map(|(has_lost, file)| has_lost.then_some(file)),
        );
    }

    fn value(&mut self, node: &Node) -> Option<Value> {
        let mut writes = BTreeMap::new();
        for child in self.removal.tree.nodes.children(node) {
            if let Some(label) = share_label(&child.home)
                && let Some((rank, value)) = self.winner(child, &Cell::Scalar)
            {
                writes.insert(rank, (Some(label), value));
            }
        }
        let plain = self.winner(node, &Cell::Scalar);
        if writes.is_empty() {
            return plain.map(|(_, value)| value);
        }
        writes.extend(plain.map(|(rank, value)| (rank, (None, value))));
        let mut shares = Shares::default();
        for (rank, (label, value)) in &writes {
            shares.push(label.clone(), sibling(rank, value));
        }
        let merged = shares.show(self.policies)?.value;
        self.shown
            .extend(writes.into_keys().map(|rank| (rank, merged.clone())));
        Some(merged)
    }

    /// An overruled edit wins over a write that the remover had seen, and has given up.
    fn winner(&mut self, node: &Node, cell: &Cell) -> Option<(Rank, Value)> {
        let removes = self.removal.other_removes(node);
        let live = node.cells.get(cell).iter();
        let live = live.filter(|(rank, _)| !removes.kills_in(cell, &rank.dot()));
        let is_edit = |(rank, value): &&(Rank, Value)| {
            let is_conversion = is_original(&node.home, cell, value) && node.is_created_with(rank);
            self.edits.contains(rank) && !is_conversion
        };
        // Of equal keys, the last wins, as among the writes of a cell.
        let winner = live.clone().max_by_key(is_edit)?;
        let is_listed = |write: &&(Rank, Value)| {
            !write.1.is_null()
                && (is_edit(write) || write.1 == winner.1 && self.edits.contains(&write.0))
        };
        for (rank, value) in live.filter(is_listed) {
            let values = if *value == winner.1 {
                &mut self.shown
            } else {
                &mut self.losers
            };
            values.insert(*rank, value.clone());
        }
        Some(winner.clone())
    }
}
