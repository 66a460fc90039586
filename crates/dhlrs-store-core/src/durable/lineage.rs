//! The lineage of a store: where each of its earlier incarnations ended, and the revisions that it has of other stores.
//!
//! A store cannot know that its directory was replaced by an older copy. So each run labels its revisions with an
//! incarnation of its own, and a revision that the copy lacks never gets the same label again.

use std::collections::{BTreeMap, VecDeque};

use dhlrs_wire::{Incarnation, Revision};
use serde::{Deserialize, Serialize};

use crate::durable::cursor::ForwardId;

/// The maximum number of earlier incarnations that a store lists. A revision of an older incarnation counts as lost.
pub const INCARNATIONS_MAX: usize = 4_096;
/// The maximum number of incoming forwards whose revisions a store keeps.
const SOURCES_MAX: usize = 10_000;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lineage {
    /// The log's incarnation before its first restore. `None`: it was never restored.
    pub origin: Option<Incarnation>,
    /// The last revision of each earlier incarnation since the last restore, the oldest first.
    ended: VecDeque<Revision>,
    /// The incarnation that begins with the next change, and the number of the revision before that change. It is logged
    /// with that change. `None`: the next change continues the current incarnation.
    #[serde(skip)]
    pub successor: Option<(Incarnation, u64)>,
    /// For each incoming forward, the revision of its source up to which it has sent changes.
    sources: BTreeMap<ForwardId, Revision>,
    /// In a mirror, the store at its first address.
    pub mirrored_origin: MirroredOrigin,
}

/// Identifies the store that a mirror has copied.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum MirroredOrigin {
    /// The source has not answered yet, or only to 0.1.
    #[default]
    Unknown,
    /// The mirror follows any store.
    Any,
    /// The first incarnation of the source's log.
    Log(Incarnation),
}

impl Lineage {
    /// Ends an incarnation with this revision.
    pub fn end(&mut self, last: Revision) {
        self.successor = None;
        // A leader that has rolled back its first change ends the same incarnation again.
        self.ended
            .pop_back_if(|end| end.incarnation == last.incarnation);
        if self.ended.len() >= INCARNATIONS_MAX {
            self.ended.pop_front();
        }
        self.ended.push_back(last);
    }

    /// Forgets all incarnations up to `former`, because a backup was restored.
    pub fn restore(&mut self, former: Option<Incarnation>) {
        self.origin = self.origin.or(former);
        self.successor = None;
        self.ended.clear();
    }

    pub fn ended(&self) -> impl Iterator<Item = Revision> {
        self.ended.iter().copied()
    }

    /// Returns the number of the last revision of an earlier incarnation. `None`: it is not listed.
    pub(crate) fn end_of(&self, incarnation: Incarnation) -> Option<u64> {
        let mut ended = self.ended.iter();
        Some(ended.rfind(|end| end.incarnation == incarnation)?.number)
    }

    /// Returns the incarnation that has made, or will make, a revision. `None`: the current incarnation.
    pub(crate) fn maker_of(&self, number: u64) -> Option<Incarnation> {
        if let Some((successor, _)) = self.successor.filter(|(_, after)| number > *after) {
            return Some(successor);
        }
        let place = self.ended.partition_point(|end| end.number < number);
        Some(self.ended.get(place)?.incarnation)
    }

    pub fn received(&self, forward: &ForwardId) -> Option<Revision> {
        self.sources.get(forward).copied()
    }

    /// At the limit, forgets another forward. That forward is listed again with its next message.
    pub(crate) fn note_received(&mut self, forward: ForwardId, revision: Revision) {
        if self.sources.len() >= SOURCES_MAX && !self.sources.contains_key(&forward) {
            self.sources.pop_first();
        }
        self.sources.insert(forward, revision);
    }
}
