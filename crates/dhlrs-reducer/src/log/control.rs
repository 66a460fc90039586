//! The control log in the reducer: which feeds are open, where they end, and where history is compacted.

use std::collections::BTreeMap;

use dhlrs_clock::{Dot, Stamp, VersionVector};
use dhlrs_feed::{Capability, ControlRecord, Dep, Epoch, FeedEnd, FeedId};
use serde::{Deserialize, Serialize};

use crate::log::delivery::Waits;

/// The result of the applied control records.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Control {
    /// The sequence number of the last applied record; 0 before the first one.
    pub(crate) number: u64,
    pub(crate) feeds: BTreeMap<FeedId, Opened>,
    /// The compaction points that may still be the newest one known to some author, in order. Future events may refer
    /// to any of them.
    pub(crate) marks: Vec<CompactionPoint>,
}

/// A feed that was opened.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Opened {
    /// The rights of the feed's author; `None` in a store without a root key, where every author may write everything.
    pub(crate) capability: Option<Capability>,
    /// The end of the feed; `None` while it is open.
    pub(crate) closed: Option<Closed>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Closed {
    /// The sequence number of the last event that remains valid, or 0 if no event does.
    pub(crate) seq: u64,
    /// How many events the branches of a forked feed share; `None`: the root-key node knows of no fork.
    pub(crate) fork: Option<u64>,
}

/// An applied compaction point.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct CompactionPoint {
    pub(crate) number: u64,
    pub(crate) frontier: VersionVector<FeedId>,
    /// The greatest timestamp of the covered events, ignoring invalid events.
    pub(crate) greatest: Stamp,
    /// Whether the compaction point covers new events other than acknowledgements.
    pub(crate) adds: bool,
}

impl Control {
    /// Applies an Open or a Close record. For a compaction point, only advances the record number, because compacting
    /// needs more than the control state.
    pub(crate) fn follow(&mut self, record: &ControlRecord) {
        self.number += 1;
        match record {
            ControlRecord::Open {
                author, capability, ..
            } => {
                let feed = FeedId::new(*author, Epoch::numbered(self.number));
                self.feeds.insert(
                    feed,
                    Opened {
                        capability: Some(capability.clone()),
                        closed: None,
                    },
                );
            }
            ControlRecord::Close {
                feed, end, fork, ..
            } => {
                let closed = Closed {
                    seq: end.map_or(0, |end: FeedEnd| end.seq),
                    fork: *fork,
                };
                self.feeds.entry(*feed).or_default().closed = Some(closed);
            }
            ControlRecord::Mark { .. } => {}
        }
    }

    /// The newest compaction point whose record number is at most `number`.
    pub(crate) fn mark_at(&self, number: u64) -> Option<&CompactionPoint> {
        self.marks.iter().rev().find(|mark| mark.number <= number)
    }

    /// The newest compaction point that listed new events other than acknowledgements.
    pub(crate) fn last_mark(&self) -> Option<&CompactionPoint> {
        self.marks.iter().rev().find(|mark| mark.adds)
    }

    /// The end of the feed; `None` if it was not closed.
    pub(crate) fn closed(&self, feed: &FeedId) -> Option<Closed> {
        self.feeds.get(feed).and_then(|opened| opened.closed)
    }

    /// Returns the sequence number up to which a dependency is effective, or the event that must be applied first.
    ///
    /// `reduced` is the last applied sequence number of the dependency's feed. `is_on_chain` is whether the dependency
    /// refers to the branch that this replica has applied.
    pub(crate) fn resolve(
        &self,
        dep: &Dep,
        reduced: u64,
        is_on_chain: impl Fn() -> bool,
    ) -> Result<u64, Waits> {
        let feed = dep.dot.feed;
        let reaches = |seq| match reduced >= seq {
            true => Ok(seq),
            false => Err(Waits::For(Dot::new(feed, seq))),
        };
        let seq = dep.dot.seq;
        match self.closed(&feed) {
            None => match reaches(seq)? {
                seq if is_on_chain() => Ok(seq),
                // Keep waiting: the feed may still switch to the dependency's branch, or be closed before the required
                // event.
                _ => Err(Waits::For(Dot::new(feed, u64::MAX))),
            },
            Some(Closed {
                seq: end,
                fork: Some(fork),
            }) if seq > fork => {
                // No replica keeps events after the end of a closed feed, so the dependency's branch cannot be
                // determined.
                if seq > end {
                    return Ok(fork.min(end));
                }
                reaches(seq).map(|seq| if is_on_chain() { seq } else { fork })
            }
            // If the event is on a losing branch, the root-key node did not know of the fork. The fork point is then
            // unknown, so the dependency covers no events.
            Some(closed) if seq <= closed.seq => {
                reaches(seq).map(|seq| if is_on_chain() { seq } else { 0 })
            }
            Some(closed) => reaches(closed.seq),
        }
    }
}
