//! The target of a forward that keeps removed data: a new source's records do not replace those of an earlier source.
//!
//! The store logs its revision when it meets a source. A record with an older bag node comes from an earlier source, unless
//! the source has claimed it by writing an equal one.
//!
//! If the source compared instead, it would need the right to read, and a round trip for each new record. An attribute with
//! the owner would appear in exports and copies, and a list of the earlier records would grow with the archive.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::{Bag, BagNode, Edit, GuardedEdit, Label, marks};
use dhlrs_path::Path;
use dhlrs_store_core::durable::cursor::ForwardId;
use dhlrs_store_core::edits::cause::named;
use dhlrs_store_core::edits::messages::written_path;
use dhlrs_store_core::request::Caller;
use dhlrs_store_core::state::head::Head;
use dhlrs_wire::{Answer, ArchivedRecords, Extra, Intent, Refusal, RefusalKind, Reply};

use crate::forward::archive::{begins_record, digest_of_edits, digest_of_node};
use crate::forward::sources::{Source, is_open, source_id};

/// A source claims its record if that has more bag nodes, so that its next change needs no search for old ones.
const SEARCHED_NODES_MAX: usize = 256;

/// The records of earlier sources that are in the way of a message.
#[derive(Default)]
pub struct Obstacles {
    /// Each record that must move, with its new path.
    pub moves: Vec<(Path<'static>, Path<'static>)>,
    /// The records that the message must not write.
    pub refused: BTreeMap<Path<'static>, Refusal>,
}

/// Puts the count of moved records into the answer to a message, so that the source asks for them.
pub fn with_moves(head: &Head, intent: &Intent, mut answer: Answer) -> Answer {
    if let (Some((id, _)), Ok(Reply::Written(outcome))) = (archived(intent), &mut answer) {
        let moves = Source::of(head, &id).moves;
        outcome.moves = if is_open(&moves) { moves.count } else { 0 };
    }
    answer
}

/// Compares the records of a message with the archive. Edits that would replace an equal record lose their content.
pub fn find_obstacles(
    head: &Head,
    caller: &Caller,
    source: &mut Source,
    records: &ArchivedRecords,
    edits: &mut [GuardedEdit],
) -> Obstacles {
    let bag = &head.bag;
    let mut found = Obstacles::default();
    let mut seen = BTreeSet::new();
    // The paths that the message writes, once a sibling is needed, and the siblings.
    let mut taken = BTreeSet::<String>::new();
    let last = records.edits.last().and_then(|at| edits.get(*at));
    let last = last.map(|edit| record_of(edit, records));
    for &start in &records.edits {
        let Some(path) = edits.get(start).map(|edit| record_of(edit, records)) else {
            continue;
        };
        if !seen.insert(path.clone()) || source.has_claimed(&path) {
            continue;
        }
        let old = bag.stored_node(&path);
        let Some(old) = old.filter(|old| is_earlier(*old, source, bag)) else {
            let is_large = |own: BagNode<'_>| own.stored_walk().count() > SEARCHED_NODES_MAX;
            if old.is_some_and(is_large) || may_be_moved(bag, &path) {
                source.claim(&path);
            }
            continue;
        };
        if !begins_record(&edits[start].edit, &path) {
            let message =
                format!("an earlier source has archived `{path}`, so the whole record is needed");
            let refusal = Refusal::new(RefusalKind::PreconditionFailed, message);
            found.refused.insert(path, refusal);
            continue;
        }
        let digest = digest_of_node(old, &path);
        if digest == digest_of_edits(&edits[start..], &path)
            || last.as_ref() == Some(&path) && records.last_digest == Some(digest)
        {
            if let Edit::Set { content, .. } = &mut edits[start].edit {
                *content = None;
            }
            source.claim(&path);
            continue;
        }
        if taken.is_empty() {
            taken.extend(edits.iter().map(|own| written_path(&own.edit).to_string()));
        }
        // The sibling of a scope is outside the caller's rights.
        let is_free = |to: &Path<'_>| !taken.contains(to.as_str()) && !source.has_claimed(to);
        if let Some(to) = free_sibling(old, is_free).filter(|_| !caller.scopes.contains(&path)) {
            taken.insert(to.to_string());
            found.moves.push((path, to));
        } else {
            let refusal = unmovable(&path, &"rename or remove it");
            found.refused.insert(path, refusal);
        }
    }
    found
}

/// Returns the path of an edit, cut to the depth of a record.
pub fn record_of(edit: &GuardedEdit, records: &ArchivedRecords) -> Path<'static> {
    let path = written_path(&edit.edit);
    let depth = records.record_depth.min(path.depth());
    path.head(depth).into_owned()
}

pub fn unmovable(record: &Path<'_>, why: &dyn std::fmt::Display) -> Refusal {
    let message = format!(
        "cannot move `{record}`, which an earlier source has archived, to a sibling: {why}"
    );
    Refusal::new(RefusalKind::PreconditionFailed, message)
}

/// Returns the id of the source and the records of a message to an archive. `None`: the intent is no such message.
pub fn archived(intent: &Intent) -> Option<(ForwardId, &ArchivedRecords)> {
    let Extra::Archived(records) = intent.extras.last()? else {
        return None;
    };
    // The id comes from a path that the caller may write, so that no caller can pose as another site.
    let written = written_path(&intent.edits.first()?.edit);
    let top = written.head(records.depth.min(written.depth()));
    Some((source_id(records.sender, &top), &**records))
}

/// Whether a record has content from an earlier source. Later edits by people do not change that.
fn is_earlier(record: BagNode<'_>, source: &Source, bag: &Bag) -> bool {
    let is_old = |node: BagNode<'_>| node.revision() < source.first_revision;
    if record.stored_value().is_none() {
        let has_old_attributes = is_old(record) && record.attributes().iter().next().is_some();
        return has_old_attributes || record.stored_walk().any(|visited| is_old(visited.node));
    }
    // A value that was moved here has the revision of its move.
    is_old(record) || source.moves.count > 0 && may_be_moved(bag, &record.path())
}

/// Whether a path is the sibling `LABEL-2`, `LABEL-3` and so on of a stored bag node.
pub fn may_be_moved(bag: &Bag, path: &Path<'_>) -> bool {
    let original = || {
        let (text, number) = path.as_str().rsplit_once('-')?;
        let original = Path::parse(text).ok()?;
        let is_stored = bag.stored_node(&original).is_some();
        Some(marks::is_number(number) && is_stored)
    };
    original() == Some(true)
}

/// Returns the first free path of `LABEL-2`, `LABEL-3` and so on. `None`: that is no valid path.
fn free_sibling(record: BagNode<'_>, is_free: impl Fn(&Path<'_>) -> bool) -> Option<Path<'static>> {
    let parent = record.parent()?;
    let is_item = marks::is_marked_list(parent);
    for number in 2_u64.. {
        let mut label = format!("{}-{number}", record.label().as_str());
        // With any other label than a UUID, the list would become an object.
        if is_item {
            label = format!(
                "{:032x}",
                u128::from_be_bytes(named("dhlrs moved item 1", label))
            );
            for at in [8, 13, 18, 23] {
                label.insert(at, '-');
            }
        }
        let path = parent.path().child(&label).ok()?;
        if parent.child(&label).is_none() && is_free(&path) {
            return Label::new(label.as_str()).is_ok().then_some(path);
        }
    }
    None
}
