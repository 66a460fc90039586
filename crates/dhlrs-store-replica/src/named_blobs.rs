//! The blobs that a replica references outside of its tree.

use std::collections::BTreeSet;

use dhlrs_bag::Name;
use dhlrs_bag::marks::BLOB;
use dhlrs_blob::BlobHash;
use dhlrs_feed::{Cell, Payload, TreeOp};
use dhlrs_reducer::{FieldRecords, KindView, Verdict};
use dhlrs_store_core::state::State;
use dhlrs_store_core::state::files::{hash_of, with_descendants};
use dhlrs_wire::{Refusal, RefusalKind};

use crate::replicated::Replicated;

impl Replicated {
    /// Adds the hashes in conflicts, drafts, waiting events and field records.
    pub fn add_named_blobs(
        &self,
        state: &mut State,
        named: &mut BTreeSet<BlobHash>,
    ) -> Result<(), Refusal> {
        let (replica, Ok(blob)) = (&self.replica, Name::new(BLOB)) else {
            return Ok(());
        };
        if replica.awaits_events() || self.is_returning() {
            let message = "the store is catching up with a peer, and changes that it has not received yet may refer \
                to attachments";
            return Err(Refusal::new(RefusalKind::Unavailable, message));
        }
        let (reducer, blob) = (&replica.reducer, Cell::Attribute(blob));
        named.extend(
            reducer
                .live_values(&blob)
                .filter_map(|value| hash_of(&value)),
        );

        named.extend(
            reducer
                .overruled_hashes()
                .iter()
                .filter_map(|(_, value)| hash_of(value)),
        );
        let mut views = state.config.views.iter_mut();
        let records = views.find(|view| view.name().as_str() == FieldRecords::VIEW);
        let records = records.and_then(|view| view.tree(reducer, None));
        let records = records.ok_or_else(|| {
            let message = "the records of the store cannot be read: restart the node";
            Refusal::new(RefusalKind::Unavailable, message)
        })?;
        named.extend(
            with_descendants(records.root()).filter_map(|node| hash_of(node.stored_value()?)),
        );

        let feeds = replica.feeds.set().frontier();
        let idle = feeds.flat_map(|(feed, _)| reducer.idle_events_of(&feed).collect::<Vec<_>>());
        let waiting = idle.filter(|stored| stored.verdict == Verdict::Waits);
        let drafts = replica.drafts.values().flat_map(|draft| &draft.events);
        for event in drafts.chain(waiting.map(|stored| stored.event)) {
            match &event.payload {
                Payload::Tree(TreeOp::Write { cell, value, .. }) if *cell == blob => {
                    named.extend(hash_of(value));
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
        Ok(())
    }
}

/// Returns the view of field records, which every replica has.
pub fn records_view() -> Option<KindView> {
    let name = Name::new(FieldRecords::VIEW).ok()?;
    Some(KindView::new(name, FieldRecords))
}
