//! The note that is added to a search of one shard when other shards also contain keys of the searched maps.

use std::collections::BTreeMap;

use dhlrs_bag::{BagNode, Tree};
use dhlrs_path::{Pattern, StoreName};
use dhlrs_store::RequestId;
use dhlrs_store::cluster_layout::MAPS;
use dhlrs_store::{Input, Output};
use dhlrs_wire::{Note, NoteKind, Reply, Request, SEARCH_FIELDS_MAX, Search};

use super::table::Table;

/// The notes of the searches that are not answered yet.
#[derive(Debug, Default)]
pub(super) struct ShardNotes(BTreeMap<RequestId, Note>);

impl ShardNotes {
    /// Inspects an input for the store `name`, and prepares a note if the input is a search that needs one.
    pub(super) fn prepare(&mut self, stores: &Table, name: &StoreName, input: &Input) {
        let (id, search) = match input {
            Input::Request {
                id,
                request: Request::Search(search),
                ..
            } => (id, &**search),
            Input::Request {
                id,
                request: Request::SearchAgain(live),
                ..
            } => (id, &live.search),
            Input::Cancel(id) => return drop(self.0.remove(id)),
            _ => return,
        };
        self.0
            .extend(note(stores, name, search).map(|note| (*id, note)));
    }

    /// Adds the prepared note to the answer of a search.
    pub(super) fn attach(&mut self, output: &mut Output) {
        if let Output::Answer { id, result } = output
            && let Some(note) = self.0.remove(id)
            && let Ok(Reply::Searched(searched)) = result
        {
            searched.notes.truncate(SEARCH_FIELDS_MAX - 1);
            searched.notes.push(note);
        }
    }
}

fn note(stores: &Table, name: &StoreName, search: &Search) -> Option<Note> {
    stores.get(name)?.role()?;
    let others = stores.iter().filter(|(other, store)| {
        *other != name && store.role().is_some() && has_keys(store.published(), &search.pattern)
    });
    let others = Vec::from_iter(others.map(|(other, _)| other.as_str())).join(", ");
    (!others.is_empty()).then(|| {
        let message = format!(
            "the store {name} is only one shard, and more keys are in {others}: query each shard"
        );
        Note::new(
            NoteKind::OtherShards,
            &search.pattern.literal_prefix(),
            message,
        )
    })
}

/// Whether a map that the pattern reaches has keys.
fn has_keys(tree: &Tree, pattern: &Pattern) -> bool {
    let is_reached = |bag: BagNode<'_>| !bag.is_empty() && pattern.intersects_subtree(&bag.path());
    let Some(maps) = tree.root().child(MAPS).filter(|maps| is_reached(*maps)) else {
        return false;
    };
    let prefix = pattern.literal_prefix();
    match prefix.depth() {
        2.. => tree.stored_node(&prefix.head(2)).is_some_and(is_reached),
        _ => maps.children().any(is_reached),
    }
}
