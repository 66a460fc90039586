//! The blobs that a store references, which must not be deleted.

use std::collections::BTreeSet;

use dhlrs_bag::marks::BLOB;
use dhlrs_bag::{BagNode, Name, Value};
use dhlrs_blob::{BlobHash, BlobId};
use dhlrs_feed::{Cell, Payload, TreeOp};
use dhlrs_reducer::{FieldRecords, Verdict};
use dhlrs_wire::{Refusal, RefusalKind};

use crate::machine::Store;

impl Store {
    /// Lets a `$file` attach a blob that has just arrived in full.
    pub fn note_upload(&mut self, blob: BlobId) {
        self.state.files.get_mut().note_upload(blob);
    }

    /// Forgets the recent uploads. Call this before unreferenced blobs are deleted.
    pub fn forget_uploads(&mut self) {
        self.state.files.get_mut().uploads.clear();
    }

    /// Returns the hashes referenced by any bag node, conflict, draft, waiting event or field record. Trees
    /// that are not on disk yet are included, because any of them may survive a crash. `O(bag nodes + events)`.
    ///
    /// # Errors
    ///
    /// [`Unavailable`](RefusalKind::Unavailable) if a part of the store cannot be read now.
    pub fn named_blobs(&mut self) -> Result<BTreeSet<BlobHash>, Refusal> {
        let is_returning = self.is_returning();
        let state = &mut self.state;
        if !state.is_open() {
            return Err(state.unavailable());
        }
        let mut roots = vec![state.published.tree.root()];
        let unsynced = state.tickets.unsynced.as_ref();
        roots.extend(unsynced.map(|unsynced| unsynced.after_tree.root()));
        if !state.tickets.is_idle() {
            roots.extend(state.tickets.tree_in_flight().map(|tree| tree.root()));
            roots.push(state.head.bag.root());
        }
        let nodes = roots.into_iter().flat_map(whole);
        let mut named: BTreeSet<BlobHash> = nodes
            .filter_map(|node| hash(node.attributes().get(BLOB)?))
            .collect();
        let (Some(replica), Ok(blob)) = (self.kind.replica(), Name::new(BLOB)) else {
            return Ok(named);
        };
        if replica.awaits_events() || is_returning {
            let message = "the store is catching up with a peer, and changes that it has not received yet may refer \
                to attachments";
            return Err(Refusal::new(RefusalKind::Unavailable, message));
        }
        let (reducer, blob) = (&replica.reducer, Cell::Attribute(blob));
        named.extend(reducer.live_values(&blob).filter_map(|value| hash(&value)));

        named.extend(
            reducer
                .overruled_hashes()
                .iter()
                .filter_map(|(_, value)| hash(value)),
        );
        let mut views = state.config.views.iter_mut();
        let records = views.find(|view| view.name().as_str() == FieldRecords::VIEW);
        let records = records.and_then(|view| view.tree(reducer, None));
        let records = records.ok_or_else(|| {
            let message = "the records of the store cannot be read: restart the node";
            Refusal::new(RefusalKind::Unavailable, message)
        })?;
        named.extend(whole(records.root()).filter_map(|node| hash(node.stored_value()?)));

        let feeds = replica.feeds.set().frontier();
        let idle = feeds.flat_map(|(feed, _)| reducer.idle_events_of(&feed).collect::<Vec<_>>());
        let waiting = idle.filter(|stored| stored.verdict == Verdict::Waits);
        let drafts = replica.drafts.values().flat_map(|draft| &draft.events);
        for event in drafts.chain(waiting.map(|stored| stored.event)) {
            match &event.payload {
                Payload::Tree(TreeOp::Write { cell, value, .. }) if *cell == blob => {
                    named.extend(hash(value));
                }
                // A field record references its attachment by a string in JSON.
                Payload::Other { bytes, .. } => {
                    let text = String::from_utf8_lossy(bytes);
                    let texts = text.split('"');
                    named.extend(texts.filter_map(|text| text.parse::<BlobHash>().ok()));
                }
                _ => {}
            }
        }
        Ok(named)
    }
}

fn whole(root: BagNode<'_>) -> impl Iterator<Item = BagNode<'_>> {
    std::iter::once(root).chain(root.stored_walk().map(|visited| visited.node))
}

fn hash(value: &Value) -> Option<BlobHash> {
    value.as_text()?.parse().ok()
}
