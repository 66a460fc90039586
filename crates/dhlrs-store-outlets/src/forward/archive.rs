//! The edits of a forward that keeps removed data. Records and the items of replaced lists arrive whole.
//!
//! The filter runs when a message is sent, so that a change of the mode applies to the backlog too. It adds no edit, so each
//! message stays within its limits.

use std::collections::BTreeMap;

use dhlrs_bag::{Attributes, BagNode, Content, Edit, GuardedEdit, Row, Snapshot, Value, marks};
use dhlrs_path::{Path, Pattern};
use dhlrs_store_core::config::Forward;
use dhlrs_store_core::config::outlets::ForwardMode;
use dhlrs_store_core::edits::cause::{self, named};
use dhlrs_store_core::edits::messages::{RowPaths, written_path};
use dhlrs_store_core::edits::placement::is_placement;
use dhlrs_wire::{ArchivedRecords, Extra, Intent, MESSAGE_BYTES_MAX, Request};

use crate::forward::sender::Sending;
use crate::forward::translate::{merge_bag, replace_bag};

/// Filters the messages of one revision. All paths are those of the target.
pub(super) struct ArchiveFilter<'a> {
    forward: &'a Forward,
    records: Option<&'a Pattern>,
    /// Whether each bag is followed by its whole content, as in a repair.
    has_whole_bags: bool,
    /// The last bag node whose removal was dropped. If it was replaced, its new content follows in one piece.
    removed: Option<Path<'static>>,
    /// The last record or item that was replaced.
    replaced: Option<Path<'static>>,
    /// The replaced bags that may be lists.
    lists: BTreeMap<Path<'static>, List>,
}

enum List {
    Marked,
    /// The bag has no mark, and its labels so far count from 0 to just below this number.
    Numbered(u64),
}

impl<'a> ArchiveFilter<'a> {
    pub(super) const fn new(forward: &'a Forward, records: Option<&'a Pattern>) -> Self {
        Self {
            forward,
            records,
            has_whole_bags: false,
            removed: None,
            replaced: None,
            lists: BTreeMap::new(),
        }
    }

    pub(super) const fn with_whole_bags(mut self) -> Self {
        self.has_whole_bags = true;
        self
    }

    pub(super) fn apply(&mut self, edits: &mut Vec<GuardedEdit>) {
        edits.retain_mut(|guarded| self.keeps(&mut guarded.edit));
    }

    /// Lets each record that the tree `before` lacks replace its archived namesake. Call it before the edits join the backlog.
    pub(super) fn replace_new_records(&self, edits: &mut [GuardedEdit], before: &Snapshot) {
        for GuardedEdit { edit, .. } in edits.iter_mut().filter(|_| self.records.is_some()) {
            if matches!(edit, Edit::Merge { .. })
                && let path = written_path(edit).into_owned()
                && self.depth_in_record(&path) == Some(0)
                && self
                    .forward
                    .path_at_source(&path)
                    .is_some_and(|here| before.stored_node(&here).is_none())
            {
                replace_bag(edit);
            }
        }
    }

    fn keeps(&mut self, edit: &mut Edit) -> bool {
        let path = written_path(edit).into_owned();
        if is_within(&path, &self.replaced) || self.depth_in_record(&path) > Some(0) {
            return true;
        }
        if matches!(edit, Edit::Remove { .. } | Edit::Clear { .. }) {
            self.removed = Some(path);
            return false;
        }
        // An archive replaces only its own records.
        if self.depth_in_record(&path).is_none() {
            merge_bag(edit);
        }
        let is_item = self.is_next_item(&path);
        match edit {
            Edit::Merge { branch, .. } if let [Row { attributes, .. }] = branch.rows() => {
                // Otherwise the edit may change the attributes of an existing bag.
                let is_replaced = is_within(&path, &self.removed);
                let is_whole = is_replaced || self.has_whole_bags;
                if is_item || is_whole && self.depth_in_record(&path) == Some(0) {
                    self.replaced = Some(path);
                    replace_bag(edit);
                } else if is_replaced
                    || is_whole && marks::Shape::of(attributes) == Some(marks::Shape::List)
                {
                    match marks::Shape::of(attributes) {
                        Some(marks::Shape::List) => self.lists.insert(path, List::Marked),
                        Some(marks::Shape::Object) => None,
                        None => self.lists.insert(path, List::Numbered(0)),
                    };
                }
                true
            }
            // A new Null, or an empty list in place of a bag, would remove data too.
            Edit::Set {
                content: Some(Content::Value(Value::Null)),
                attributes: Some(attributes),
                ..
            } => {
                *edit = Edit::SetAttributes {
                    path,
                    attributes: std::mem::take(attributes),
                };
                true
            }
            Edit::Set {
                content: Some(Content::Value(_)),
                ..
            } if self.holds_records(&path) => false,
            Edit::Set {
                content: Some(Content::Value(value)),
                ..
            } if value.as_list().is_some_and(<[Value]>::is_empty) => {
                !is_within(&path, &self.removed)
            }
            _ => true,
        }
    }

    /// Whether the archive may have records below this path, which a scalar would replace.
    fn holds_records(&self, path: &Path<'_>) -> bool {
        let (Some(records), Some(here)) = (self.records, self.forward.path_at_source(path)) else {
            return false;
        };
        here.query().is_none()
            && here.depth() < records.steps().count()
            && records.intersects_subtree(&here)
    }

    fn is_next_item(&mut self, path: &Path<'_>) -> bool {
        let label = path.step_texts().next_back().unwrap_or_default();
        match path
            .parent()
            .and_then(|bag| self.lists.get_mut(&bag.into_owned()))
        {
            Some(List::Marked) => marks::is_item(label),
            Some(List::Numbered(next)) if label == next.to_string() => {
                *next += 1;
                true
            }
            _ => false,
        }
    }

    /// Returns the number of steps from a record down to this path. `None`: the path is in no record.
    pub(super) fn depth_in_record(&self, path: &Path<'_>) -> Option<usize> {
        let records = self.records?;
        let here = self.forward.path_at_source(path)?;
        let depth = records.steps().count();
        here.depth()
            .checked_sub(depth)
            .filter(|_| records.matches_path(&here.head(depth)))
    }
}

impl Sending<'_> {
    /// Lets each message to an archive name its edits of records.
    pub(super) fn with_archived_records(&self, mut request: Request) -> Request {
        if self.running.outlet.mode == ForwardMode::Keep {
            match &mut request {
                Request::Write(intent) => self.name_records(intent),
                Request::Writes(intents) => {
                    intents.iter_mut().for_each(|own| self.name_records(own));
                }
                _ => {}
            }
        }
        request
    }

    fn name_records(&self, message: &mut Intent) {
        let running = &*self.running;
        let filter = ArchiveFilter::new(&running.forward, running.outlet.records.as_ref());
        let changes_record = |edit: &Edit| match filter.depth_in_record(&written_path(edit)) {
            Some(0) => match edit {
                Edit::SetAttributes { attributes, .. } => !attributes.is_empty(),
                _ => !is_placement(edit),
            },
            depth => depth.is_some(),
        };
        let all = &message.edits;
        let edits = Vec::from_iter((0..all.len()).filter(|at| changes_record(&all[*at].edit)));
        // The target must meet a new source before it has any of its changes.
        let gaps = &running.outlet.gaps;
        let has_past = gaps.target.is_some() && !gaps.awaits_first_copy();
        if edits.is_empty() && has_past {
            return;
        }
        let last = edits.last().map(|at| written_path(&all[*at].edit));
        let last = last.and_then(|path| {
            let depth = path.depth().checked_sub(filter.depth_in_record(&path)?)?;
            Some(path.head(depth).into_owned())
        });
        let record_depth = last.as_ref().map_or(0, Path::depth);
        let is_whole = |path: &Path<'static>| all.iter().any(|own| begins_record(&own.edit, path));
        let last_digest = last.filter(is_whole).and_then(|path| {
            let tree = &self.state.published.tree;
            let record = tree.stored_node(&filter.forward.path_at_source(&path)?)?;
            Some(digest_of_node(record, &path))
        });
        message
            .extras
            .push(Extra::Archived(Box::new(ArchivedRecords {
                sender: cause::sender_id(&running.copy_id),
                depth: running.forward.to.path().depth(),
                incarnation: self.state.head.incarnation(),
                has_past,
                record_depth,
                edits,
                last_digest,
            })));
    }
}

/// Whether an edit replaces this record, so that its whole content follows.
pub(crate) fn begins_record(edit: &Edit, record: &Path<'_>) -> bool {
    matches!(edit, Edit::Set { path, content: Some(_), attributes: Some(_), .. }
        if path.as_str() == record.as_str())
}

/// Returns the digest of a record that has this path at the target. The order of its children does not count.
pub(crate) fn digest_of_node(record: BagNode<'_>, path: &Path<'_>) -> u64 {
    let mut row_paths = RowPaths::new(path);
    let rows = record.rows();
    let below = rows.filter_map(|row| {
        Some(hash(
            row_paths.to(&row)?,
            row.value.as_ref(),
            &row.attributes,
        ))
    });
    below.fold(
        hash(path, record.stored_value(), record.attributes()),
        u64::wrapping_add,
    )
}

/// Returns the [digest](digest_of_node) of the record that the first of these edits write.
pub(crate) fn digest_of_edits(edits: &[GuardedEdit], record: &Path<'_>) -> u64 {
    let edits = edits.iter().map(|own| (&own.edit, written_path(&own.edit)));
    let own = edits.take_while(|(_, path)| path.starts_with(record));
    let hashes = own.filter_map(|(edit, path)| match edit {
        Edit::Set {
            content: Some(content),
            attributes: Some(attributes),
            ..
        } => match content {
            Content::Value(value) => Some(hash(&path, Some(value), attributes)),
            Content::Branch(_) => Some(hash(&path, None, attributes)),
        },
        Edit::Merge { branch, .. } => Some(hash(&path, None, &branch.rows().first()?.attributes)),
        _ => None,
    });
    hashes.fold(0, u64::wrapping_add)
}

fn hash(path: &Path<'_>, value: Option<&Value>, attributes: &Attributes) -> u64 {
    let bytes = dhlrs_codec::encode(&(path.as_str(), value, attributes), MESSAGE_BYTES_MAX);
    let hash = named("dhlrs archived node 1", bytes.unwrap_or_default());
    u64::from_be_bytes(hash.first_chunk().copied().unwrap_or_default())
}

fn is_within(path: &Path<'_>, top: &Option<Path<'static>>) -> bool {
    top.as_ref().is_some_and(|top| path.starts_with(top))
}
